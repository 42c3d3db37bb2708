// Package follow lets nodes serve the zones of other nodes in their cluster (zones.follow). It also finds zones that differ between
// nodes.
package follow

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math"
	"strings"
	"time"

	"leeward/internal/util"
	"leeward/zones"
	"leeward/zones/transfer"
)

// Each node publishes a list of its zones: a hidden catalog zone with the version of each zone. Followers transfer the list, and then
// the zones in it. The list omits zones that the node follows itself, so that nodes can follow each other. Every heartbeat has the
// serial of the list, which is called its edition.

// Zones are the zones of a node.
type Zones struct {
	Set   *zones.Set    // all zones that are served, except files from before a move
	Files []*zones.Zone // the zones that come from files
	List  *zones.Zone   // the list for followers; nil without a cluster

	Homes map[zones.Name]string // for zones that were moved, the only node whose file counts
}

// counts reports whether the file of a node counts for a zone.
func (z *Zones) counts(node string, origin zones.Name) bool {
	return z.Homes[origin] == "" || z.Homes[origin] == node
}

// ListName returns the name of a node's list, which is not in the DNS. It contains a hash, because the name of a node may not be a
// valid label.
func ListName(node string) zones.Name {
	sum := sha256.Sum256([]byte(node))
	return nameOf(hex.EncodeToString(sum[:8]) + ".editions.leeward.invalid.")
}

func nameOf(text string) zones.Name {
	name, err := zones.ParseName(text)
	if err != nil {
		panic(err) // cannot happen: the text consists of hexadecimal digits and fixed labels
	}
	return name.Lower()
}

// ListNames returns the names of the lists of several nodes.
func ListNames(nodes ...string) []zones.Name {
	return util.Map(nodes, ListName)
}

// ListSerial returns the serial of a new list. The previous list may be nil. The lower half of the serial is a hash of the zones in
// files, so that heartbeats show which nodes have the same files. The upper half starts with the time, and grows with every change. If
// the serial does not increase, for example after a restart, followers transfer the whole list.
func ListSerial(files []*zones.Zone, before *zones.Zone, now time.Time) uint32 {
	count := uint32(now.UnixMilli()) // differs after a quick restart, too
	if before != nil {
		count = before.Serial()>>16 + 1
	}
	return count<<16 | uint32(fileHash(files))
}

// fileHash returns a hash of the content of zones, without their serials. It is never 0. The probability that different files have the
// same hash is 1 in 65,535.
func fileHash(files []*zones.Zone) uint16 {
	var sum uint64
	for _, z := range files {
		if z.Unready() == "" {
			sum += z.Digest()[0]
		}
	}
	return uint16(sum%math.MaxUint16) + 1
}

// Entries returns the entries of a list. Zones that are not ready have no version, so followers keep their own.
func Entries(all []*zones.Zone, fromPrimary bool) []transfer.Listed {
	listed := make([]transfer.Listed, 0, len(all))
	for _, z := range all {
		l := transfer.Listed{Origin: z.Origin()}
		if v := versionOf(z); !v.sameContent(version{}) {
			v.fromPrimary = fromPrimary
			l.Version = v.String()
		}
		listed = append(listed, l)
	}
	return listed
}

// version identifies the content of a zone. The serial alone does not, because an edit may leave it unchanged.
type version struct {
	serial      uint32
	digest      string
	fromPrimary bool // the zone comes from a primary; set only for versions in lists
}

// sameContent reports whether two versions have the same content.
func (v version) sameContent(o version) bool { return v.serial == o.serial && v.digest == o.digest }

// versionOf returns the version of a zone. For nil, or a zone without content, it returns the zero value.
func versionOf(z *zones.Zone) version {
	if z == nil || z.Unready() != "" {
		return version{}
	}
	return version{serial: z.Serial(), digest: z.Digest().String()[:32]}
}

func (v version) String() string {
	text := fmt.Sprintf("%d %s", v.serial, v.digest)
	if v.fromPrimary {
		text += transfer.Fetched
	}
	return text
}

// parseVersion parses the result of String. For other text it returns the zero value.
func parseVersion(text string) (v version) {
	text, v.fromPrimary = strings.CutSuffix(text, transfer.Fetched)
	if n, err := fmt.Sscanf(text, "%d %s", &v.serial, &v.digest); n != 2 || err != nil {
		return version{}
	}
	return v
}
