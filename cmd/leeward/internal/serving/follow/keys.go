package follow

import (
	"fmt"

	"leeward/cluster"
	"leeward/internal/release"
	"leeward/internal/util"
	"leeward/steering"
	"leeward/zones/tsig"
)

// purpose is the label for deriving the transfer keys of nodes from the gossip key.
const purpose = "zones follow"

// generationOf returns the newest generation of keys that both a release and this node have, or 0 for the first. The
// name of a key tells its generation, and the node that asks with it gets no zone that it would serve wrongly. So each
// release that has added something to zones begins a generation, and gives it its number.
func generationOf(number int) int {
	for n := min(number, release.Latest); n >= release.ZoneStreams; n-- {
		if n == release.PrivateZones || steering.SettingsAddedIn(n) != nil {
			return n
		}
	}
	return 0
}

// Keys returns the keys for transfers between nodes, and the generation of each of the earlier ones. Without a gossip
// key, their secret is well known. This is safe, because gossip and transfers then use only loopback.
func (f *Follower) Keys() (all []*tsig.Key, earlier map[*tsig.Key]int) {
	generation := generationOf(release.Latest)
	all, earlier = f.keys(generation), map[*tsig.Key]int{}
	for generation > 0 {
		generation = generationOf(generation - 1)
		for _, key := range f.keys(generation) {
			all, earlier[key] = append(all, key), generation
		}
	}
	return all, earlier
}

// keys returns a key of a generation for each gossip key, the current one first.
func (f *Follower) keys(generation int) []*tsig.Key {
	suffix := ".follow.leeward.invalid."
	if generation > 0 {
		suffix = fmt.Sprintf(".follow%d.leeward.invalid.", generation)
	}

	secrets := f.opts.Cluster.Derive(purpose)
	if len(secrets) == 0 {
		secrets = [][]byte{make([]byte, 32)}
	}
	return util.Map(secrets, func(secret []byte) *tsig.Key {
		return &tsig.Key{
			Name:      nameOf(cluster.FingerprintOf(secret).String() + suffix),
			Algorithm: tsig.HMACSHA256,
			Secret:    secret,
		}
	})
}
