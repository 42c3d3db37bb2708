// Package delegation checks whether a zone can be delegated to its name servers, as registries do before they publish a
// delegation. Judge turns facts into findings. The package lists the queries that collect these facts, and package
// survey sends them.
package delegation
