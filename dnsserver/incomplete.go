package dnsserver

import (
	"github.com/miekg/dns"

	"leeward/zones"
)

const lacksRecords = "this server is still waiting for its dynamic records"

// mayLack reports whether a zone may lack dynamic records. Zones that are hidden, or signed in their files, cannot have any.
func (v *View) mayLack(zone *zones.Zone) bool {
	return v.Incomplete && !zone.Hidden() && (!zone.Signed() || zone.Signer() != nil)
}

// denies reports whether the result of a lookup says that records do not exist. A wildcard says so about the name itself, and resolvers
// use an NSEC to deny other names and types (RFC 8198).
func denies(found *zones.Result, qtype uint16) bool {
	return found.Kind == zones.NXDomain || found.Kind == zones.NoData || found.Wildcard ||
		found.Kind == zones.Answer && qtype == dns.TypeNSEC
}

// failIncomplete makes the response an error. It removes the CNAMEs that led to the name, which would look like a denial.
func (a *responder) failIncomplete() (rcode int) {
	a.reply.undo(answerSection, mark{size: headerSize + len(a.query.question)})
	a.reply.flags &^= flagAA
	a.reason = extendedError{extendedNotReady, lacksRecords}
	return rcodeServFail
}
