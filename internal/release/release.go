// Package release lists what each release of Leeward understands, so that old and new nodes work in one cluster.
//
// Gossip, state files, backups and the handover of an upgrade have format 1 in all releases. New data is therefore
// added in a way that older releases ignore, or is disguised as something that they pass on.
package release

import "fmt"

// Each feature has the number of its first release: 4 stands for 0.4. The quoted words are how
// docs/running/upgrading.md tells users about it. A disguise names the code that hides it from older nodes.
const (
	Streams = 2 // "has no dynamic records"
	Signing = 2 // "cannot sign"
	Losses  = 2 // "rules for loss"; no version is compared: see cluster.Member.TellsLosses

	Addresses    = 3 // "ignores drains of addresses"; disguises: steering.Place.Stored, incident.hiddenKind
	Borders      = 3 // "loss at an upstream's border"; disguise: cluster.bordersMarker
	Ledger       = 3 // "Only 100 zones can have pinned keys"
	OutsideAlias = 3 // "SERVFAIL for an ALIAS that leads outside"
	Requests     = 3 // "`leeward tokens` refuse changes"; format: update.secondFormat
	ZoneStreams  = 3 // "Followed zones reach and leave it unencrypted"

	DrainDegrees = 4 // "drains with `--share`, `--at` or `--over`"; disguise: steering.Override.Stored
	History      = 4 // "history has only the edits of its file"; disguise: a second zone, as for Notes
	Moves        = 4 // "`leeward zone convert`"
	Notes        = 4 // "cannot change comments or disabled records"; disguise: a second zone, see update.hasNotes
	Owners       = 4 // "tokens that customers create"; disguise: admin.ownerMark
	PrivateZones = 4 // "private zones"; disguise: dynamic.privateMark
	Servers      = 4 // "drains only the address that you name"
	Sources      = 4 // "sources"; format: update.thirdFormat

	Callbacks     = 5 // "accepts no connection to their gossip port"
	Deletions     = 5 // "a deleted zone stays deleted"
	StoredPrivacy = 5 // "stays private"
	StrictUndo    = 5 // "an undo compares NS, SOA and TTLs"

	Drills       = 6 // "`leeward drill`"; disguise: notification.Sender.skipDrills
	PageSettings = 6 // "`timeout=` or `redirects=`"
	Sync         = 6 // "`leeward sync`"

	Anchors     = 7 // "knows a drained uplink only by its name"; disguise: steering.Override.Stored
	ColoDrills  = 7 // "cannot drill a colo"
	Claims      = 7 // "does not learn of such a move"; disguise: cluster.claimsMarker
	ColoServers = 7 // "judges only whole uplinks"
	Relays      = 7 // "gossip is several times larger"
	Removals    = 7 // "gets no new gossip key"
)

// Lacks reports whether a version, such as "0.3.1", lacks a feature. An unknown version lacks none.
func Lacks(version string, feature int) bool {
	var minor int
	_, err := fmt.Sscanf(version, "0.%d.", &minor)
	return err == nil && minor < feature
}
