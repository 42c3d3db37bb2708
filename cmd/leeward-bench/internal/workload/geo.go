package workload

import (
	"encoding/binary"
	"fmt"
	"math"
	mathbits "math/bits"
	"math/rand/v2"
	"net"
	"os"

	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"
)

// Database writes a city database in MaxMind's format with about this number of IPv4 networks. As in real databases, each owner of
// address space has a home city. Most of the owner's networks are in this city or its country, and a few are anywhere.
func Database(path string, networks int) error {
	tree, err := mmdbwriter.New(mmdbwriter.Options{DatabaseType: "GeoLite2-City", IPVersion: 4, RecordSize: 28,
		IncludeReservedNetworks: true})
	if err != nil {
		return err
	}
	r := rand.New(rand.NewPCG(7, 8))
	cities := cities(r)
	home, end := 0, uint64(0) // home city of the current owner, and the end of the owner's addresses
	for at := uint64(0); at < 1<<32; {
		if at >= end {
			home, end = r.IntN(len(cities)), at+1<<(14+r.IntN(7))
		}
		bits := length(r, at, networks)
		var ip [4]byte
		binary.BigEndian.PutUint32(ip[:], uint32(at))
		network := &net.IPNet{IP: ip[:], Mask: net.CIDRMask(bits, 32)}
		if err := tree.Insert(network, cities[cityNear(r, home)]); err != nil {
			return fmt.Errorf("network %s: %w", network, err)
		}
		at += 1 << (32 - bits)
	}
	return writeTree(path, tree)
}

// TinyDatabase writes a database with one network of each family. So a node needs no built-in map, and starts at once.
func TinyDatabase(path string) error {
	const built = 1 // not the present time, because all nodes need the same file
	tree, err := mmdbwriter.New(mmdbwriter.Options{DatabaseType: "GeoLite2-Country", BuildEpoch: built})
	if err != nil {
		return err
	}

	record := mmdbtype.Map{"country": mmdbtype.Map{"iso_code": mmdbtype.String("NL")}}
	for _, prefix := range []string{"1.0.0.0/8", "2a00::/12"} {
		_, network, err := net.ParseCIDR(prefix)
		if err != nil {
			return err
		}
		if err := tree.Insert(network, record); err != nil {
			return fmt.Errorf("network %s: %w", network, err)
		}
	}
	return writeTree(path, tree)
}

func writeTree(path string, tree *mmdbwriter.Tree) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = tree.WriteTo(f)
	return err
}

const (
	countries = 200
	each      = 1000 // cities per country
)

// cities returns the database records of all cities, country by country.
func cities(r *rand.Rand) []mmdbtype.Map {
	continents := []string{"AF", "AS", "EU", "NA", "OC", "SA"}
	var list []mmdbtype.Map
	for c := range countries {
		lat, lon := r.Float64()*110-50, r.Float64()*340-170
		country := mmdbtype.Map{"iso_code": mmdbtype.String([]byte{'A' + byte(c/26), 'A' + byte(c%26)})}
		continent := mmdbtype.Map{"code": mmdbtype.String(continents[c%len(continents)])}
		for range each {
			list = append(list, mmdbtype.Map{"country": country, "continent": continent, "location": mmdbtype.Map{
				"latitude": degrees(lat+r.NormFloat64()*3, 90), "longitude": degrees(lon+r.NormFloat64()*3, 180)}})
		}
	}
	return list
}

// degrees rounds a coordinate to four decimals and limits it to ±limit.
func degrees(d, limit float64) mmdbtype.Float64 {
	return mmdbtype.Float64(math.Round(1e4*min(max(d, -limit), limit)) / 1e4)
}

// cityNear returns a random city for a network. home is the home city of the network's owner.
func cityNear(r *rand.Rand, home int) int {
	switch n := r.IntN(100); {
	case n < 60:
		return home
	case n < 97: // in the same country
		return home/each*each + r.IntN(each)
	}
	return r.IntN(countries * each)
}

// length returns a random prefix length for the network at an address. The lengths are chosen so that the database gets about the given
// number of networks.
func length(r *rand.Rand, at uint64, networks int) int {
	const merged = 1.3 // make more networks than wanted, because adjacent ones in the same city are merged
	mean := math.Log2(merged * float64(networks))
	bits := min(max(int(mean+r.NormFloat64()*2), 8), 30)
	return max(bits, 32-mathbits.TrailingZeros64(at|1<<32))
}
