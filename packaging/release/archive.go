package main

import (
	"archive/tar"
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// file is a file to put into an archive.
type file struct {
	name    string // in the archive, relative to its top directory
	path    string
	program bool
}

func byName(a, b file) int { return strings.Compare(a.name, b.name) }

// writeArchive writes a reproducible tar.gz archive: its bytes depend only on the names and contents of the files, and on the given
// time.
func writeArchive(path, dir string, at time.Time, files []file) error {
	out, err := os.Create(path)
	if err != nil {
		return err
	}
	defer out.Close()
	zip, err := gzip.NewWriterLevel(out, gzip.BestCompression)
	if err != nil {
		return err
	}
	archive := tar.NewWriter(zip)
	files = slices.SortedFunc(slices.Values(files), byName)
	added := map[string]bool{}
	for _, f := range files {
		if err := addDirectories(archive, dir+"/"+f.name, at, added); err != nil {
			return err
		}
		if err := addFile(archive, dir+"/"+f.name, f, at); err != nil {
			return err
		}
	}
	return cmp.Or(archive.Close(), zip.Close(), out.Close())
}

// addDirectories adds the parent directories of a name, unless the archive already has them.
func addDirectories(archive *tar.Writer, name string, at time.Time, added map[string]bool) error {
	for i, c := range name {
		if c != '/' || added[name[:i]] {
			continue
		}
		added[name[:i]] = true
		header := entry(name[:i]+"/", 0o755, at)
		header.Typeflag = tar.TypeDir
		if err := archive.WriteHeader(header); err != nil {
			return err
		}
	}
	return nil
}

func addFile(archive *tar.Writer, name string, f file, at time.Time) error {
	content, err := os.ReadFile(f.path)
	if err != nil {
		return err
	}
	mode := int64(0o644)
	if f.program {
		mode = 0o755
	}
	header := entry(name, mode, at)
	header.Size = int64(len(content))
	if err := archive.WriteHeader(header); err != nil {
		return err
	}
	_, err = archive.Write(content)
	return err
}

// entry returns a header without information on this machine, in the format that every tar can read.
func entry(name string, mode int64, at time.Time) *tar.Header {
	return &tar.Header{Name: name, Mode: mode, ModTime: at, Uname: "root", Gname: "root", Format: tar.FormatUSTAR}
}

// writeSums writes the checksums of all files in a directory to SHA256SUMS, for sha256sum --check.
func writeSums(dir string) error {
	paths, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil {
		return err
	}
	var sums strings.Builder
	for _, path := range paths { // sorted
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		fmt.Fprintf(&sums, "%x  %s\n", sha256.Sum256(content), filepath.Base(path))
	}
	return os.WriteFile(filepath.Join(dir, "SHA256SUMS"), []byte(sums.String()), 0o644)
}
