// Package lint checks zone files for mistakes that a parser accepts: records that other servers refuse, that resolvers
// cannot use, or that are probably not intended.
//
// Start at Check in lint.go. It runs the lints of the other files, and collects their results:
//
//	syntax.go         the spelling of entries
//	delegations.go    the apex, zone cuts and glue
//	records.go        the data of single RRsets, and the names to which they point
//	steer.go          the addresses of steered RRsets, and _steer records
//	dnssec.go         signatures, and the NSEC or NSEC3 chain
package lint
