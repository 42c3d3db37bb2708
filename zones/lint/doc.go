// Package lint checks zone files for mistakes that a parser accepts: records that other servers refuse, that resolvers
// cannot use, or that are probably not intended.
//
// Start at Check in lint.go. It runs the lints of the other files, and finding.go collects their results:
//
//	syntax.go         the spelling of entries
//	delegations.go    the apex, zone cuts and glue
//	targets.go        the names to which records point
//	records.go        the data of single RRsets
//	steer.go          the addresses of steered RRsets
//	policies.go       _steer records
//	dnssec.go         signatures, and the NSEC or NSEC3 chain
package lint
