package plan

import (
	"fmt"
	"net/netip"

	"leeward/internal/nameserver"
	"leeward/internal/util"
)

// Secondary is another name server, which transfers the zone from all nodes. It has the address of the resolver in its
// network.
type Secondary struct {
	Name    string
	Eyeball Eyeball

	// Program asks for the serial every few seconds, because faults drop NOTIFY messages.
	Program func(World) nameserver.Program
}

// Secondaries returns BIND and Knot.
func Secondaries() []Secondary {
	return []Secondary{{"bind", europe, World.bind}, {"knot", america, World.knot}}
}

// Addr returns the address on which the secondary answers.
func (s Secondary) Addr() netip.Addr { return s.Eyeball.Host(ResolverHost) }

func (w World) bind() nameserver.Program {
	zone := w.zoneFromNodes(fmt.Sprintf("allow-notify { %s; }", colosPrefix))
	zone.File = "secondary.zone"
	return nameserver.BIND(nameserver.Config{
		Options: []string{"notify no", "allow-transfer { any; }", "max-journal-size 1m",
			"min-refresh-time 1", "max-refresh-time 3", "min-retry-time 1", "max-retry-time 1",
			"max-transfer-time-in 1", "max-transfer-idle-in 1"},
		Zones: []nameserver.Zone{zone},
	})
}

func (w World) knot() nameserver.Program {
	zone := w.zoneFromNodes("acl: all", "zonefile-sync: -1", "journal-content: none",
		"refresh-max-interval: 3", "retry-max-interval: 1")
	return nameserver.Knot(nameserver.Config{
		Sections: "log:\n  - target: stderr\n    any: info\n" +
			"acl:\n  - id: all\n    address: 0.0.0.0/0\n    action: [notify, transfer]",
		Zones: []nameserver.Zone{zone},
	})
}

// SignedDynamic returns the settings of nodes that sign the zone, accept all updates of it, and notify the secondaries.
// All vote.
func (w World) SignedDynamic() map[string]Settings {
	secondaries := util.Map(Secondaries(), Secondary.Addr)
	zones := fmt.Sprintf("directory: zones, signing: [{secret_file: %s}], transfer: [{prefixes: [0.0.0.0/0]}], "+
		"notify: [{addresses: [%s]}], keys: [{name: %s, secret: %q}], dynamic: [{key: %[3]s}]",
		SigningKey, list(secondaries), UpdateKey, UpdateSecret)

	all := map[string]Settings{}
	for _, colo := range w.Names() {
		all[colo] = Settings{Voters: w.Names(), Zones: zones}
	}
	return all
}

// SigningKey is the file with the secret from which nodes derive the keys of zones.
const SigningKey = "signing.key"

// CutStreamsInto drops the connections that other nodes open to those behind uplinks. Connections that these open work,
// and so does gossip over UDP.
func CutStreamsInto(uplinks ...Uplink) Fault {
	return into(uplinks, fmt.Sprintf("tcp dport %d %s", gossipPort, drop))
}
