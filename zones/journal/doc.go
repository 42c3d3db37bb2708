// Package journal saves zones on disk, each with its last changes. So after a restart the same versions are served, and
// secondaries can still fetch differences.
//
// Each zone has one file. It starts with the history of a version, followed by that version in full. Later changes are
// appended one by one. Every entry has a checksum. Versions and later changes also have the digest of the resulting
// content. A truncated end is ignored, and so is a file without a complete version.
//
// The package manages one directory. It knows nothing about zone files and primaries.
package journal
