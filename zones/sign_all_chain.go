package zones

import (
	"slices"

	"github.com/miekg/dns"
)

// variableNodes returns the nodes whose types depend on an ALIAS or on a policy. The keys are those of the NSEC or NSEC3 chain.
func (t *signedTransfer) variableNodes() map[string]*Node {
	list := map[string]*Node{}
	for l := range t.links() {
		if l.variable != nil {
			list[l.key] = l.variable
		}
	}
	return list
}

// typesOf returns the types of the records that the transfer has for a node.
func (t *signedTransfer) typesOf(n *Node) (types []uint16) {
	for _, s := range n.sets {
		if s.Type == TypeALIAS {
			types = append(types, t.addressTypes[s]...)
		} else {
			types = append(types, s.Type)
		}
	}
	return types
}

// exactProof returns the NSEC or NSEC3 of a node, with only those types that the transfer contains.
func (t *signedTransfer) exactProof(proof *RRset, n *Node) *RRset {
	types := t.typesOf(n)
	if len(types) > 0 || proof.Type == dns.TypeNSEC {
		types = n.withProofTypes(types, proof.Type)
	}

	rdata := proof.RData(0)
	exact := *proof
	exact.records = pack(appendRecord(nil, appendTypes(slices.Clone(rdata[:bitmapsOffset(proof.Type, rdata)]), types)))
	return &exact
}

// shortcuts has the links that a chain leaves out. It maps the next field that refers to such a link to the next field
// of that link.
type shortcuts map[string]string

// skippedLinks returns the links of names that do not exist in the transfer, because their ALIAS has no addresses. With
// NSEC3, such a name stays as an empty non-terminal if names below it have records.
func (t *signedTransfer) skippedLinks(variable map[string]*Node) shortcuts {
	d, gone := t.zone.denial, map[Name]bool{}
	for _, n := range variable {
		if len(t.typesOf(n)) > 0 {
			continue
		}
		name := n.sets[0].Owner.Lower()
		gone[name] = true
		for ; d.hashed != nil && name != t.zone.origin; name = name[1+int(name[0]):] {
			gone[name] = true
		}
	}
	if len(gone) == 0 || t.part != nil { // other servers get no differences of a zone with ALIAS
		return nil
	}

	for name, n := range t.zone.nodes.allNodes() {
		if d.hashed != nil && len(t.typesOf(n)) > 0 {
			for ; len(name) > len(t.zone.origin); name = name[1+int(name[0]):] {
				delete(gone, name)
			}
		}
	}

	skipped := shortcuts{}
	for name := range gone {
		proof := t.zone.covering([]byte(name))
		rdata := proof.RData(0)
		skipped[d.nextField(d.keyOfName(name), name)] = string(rdata[:bitmapsOffset(proof.Type, rdata)])
	}
	return skipped
}

// relink returns an NSEC or NSEC3 that refers to the next link that is not skipped. It returns nil if this link is
// skipped itself. self is the next field that refers to it.
func (s shortcuts) relink(self string, proof *RRset) *RRset {
	if s[self] != "" {
		return nil
	}

	rdata := proof.RData(0)
	end := bitmapsOffset(proof.Type, rdata)
	next := s[string(rdata[:end])]
	if next == "" {
		return proof
	}
	for s[next] != "" {
		next = s[next]
	}

	linked := *proof
	linked.records = pack(appendRecord(nil, append([]byte(next), rdata[end:]...)))
	return &linked
}
