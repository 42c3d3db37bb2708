package transfer

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"leeward/internal/util"
	"leeward/zones"
)

// readTimes reads the refresh times once. The caller has the lock.
func (s *Secondaries) readTimes() {
	if s.timesRead {
		return
	}
	s.timesRead = true

	var err error
	if s.times, err = readTimesFile(s.config.Clocks); err != nil {
		s.config.Log.Warn(err.Error(), "file", s.config.Clocks)
	}
	if s.times == nil {
		s.times = map[zones.Name]refreshTimes{}
	}
}

// restore loads the saved data of a zone.
//
//	saved data    refresh times                          result
//	no            any                                    never transferred yet
//	yes           of this zone                           served until it expires
//	yes           of another catalog (see startsOver)    the saved data is deleted
//	yes           none                                   served as if a primary had just answered, and fetched whole
//
// The caller has the lock.
func (s *Secondaries) restore(z *secondary) {
	now := time.Now()
	c, known := s.times[z.config.Origin]
	label, err := hex.DecodeString(c.Label)
	if known && (err != nil || startsOver(c.config(s.catalogOf(z.config.Origin), string(label)), z.config)) {
		s.dropSaved(z.config.Origin)
		known = false
	}

	if z.config.Catalog {
		z.members = s.savedMembers(z.config.Origin)
	}

	if s.config.Keeper != nil {
		kept, err := s.config.Keeper.Load(z.config.Origin, s.network)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.config.Log.Warn("the saved copy of a zone is damaged", "zone", z.config.Origin.Bare(), "error", err,
				"left", kept != nil)
		}
		z.latest = kept
	}

	if z.latest != nil {
		z.latest = z.latest.WithHidden(z.config.Hidden)
		z.wholeNext, z.loaded, z.lastChecked, z.expires = !known, now, c.Checked, c.Expires
		if !known {
			z.lastChecked, z.expires = now, now.Add(timersOf(z.latest).expire)
		}
		s.readMembers(z)
	}

	delete(s.times, z.config.Origin)
	z.updateServed(now)
}

// savedMembers returns the members that a catalog had when the refresh times were written. They apply until there is a
// version of the catalog. The caller has the lock.
func (s *Secondaries) savedMembers(catalog zones.Name) (members []Member) {
	for origin, c := range s.times {
		if label, err := hex.DecodeString(c.Label); err == nil && c.Catalog == catalog.String() {
			members = append(members, Member{Origin: origin, Label: string(label), disk: c.Disk})
		}
	}
	return members
}

// readMembers reads the members of the current version of a catalog. The caller has the lock.
func (s *Secondaries) readMembers(z *secondary) {
	if !z.config.Catalog {
		return
	}

	members, err := Members(z.latest)
	if z.catalogErr = err; err != nil {
		s.config.Log.Error(fmt.Sprintf("catalog %s: %v: its last valid members stay in service",
			z.config.Origin.Bare(), err), "serial", z.latest.Serial())
		return
	}
	if z.config.Node {
		members = withLost(z.latest, members, z.members)
	}
	z.members = members
}

// refreshTimes contains the data of a zone that must be saved besides its content.
type refreshTimes struct {
	Checked time.Time `json:"checked"` // when a primary last answered
	Expires time.Time `json:"expires"`
	Catalog string    `json:"catalog,omitempty"` // the catalog that lists the zone; "": the configuration lists it
	Label   string    `json:"label,omitempty"`   // in the catalog, in hexadecimal
	Node    bool      `json:"node,omitempty"`    // the catalog belongs to a node
	Disk    string    `json:"disk,omitempty"`    // see Member
}

// config returns the configuration under which the saved zone was fetched, with only the fields that startsOver
// compares.
func (c refreshTimes) config(catalog zones.Name, label string) zoneConfig {
	return zoneConfig{Secondary: Secondary{Node: c.Node}, catalog: catalog, label: label}
}

// readTimesFile reads the refresh times of all zones. If the file does not exist, there are none.
func readTimesFile(file string) (map[zones.Name]refreshTimes, error) {
	if file == "" {
		return nil, nil
	}

	data, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}

	var written map[string]refreshTimes
	if err == nil {
		err = json.Unmarshal(data, &written)
	}
	if err != nil {
		return nil, fmt.Errorf("refresh times are lost: %w", err)
	}

	clocks := make(map[zones.Name]refreshTimes, len(written))
	for text, c := range written {
		if origin, err := zones.ParseName(text); err == nil {
			clocks[origin.Lower()] = c
		}
	}
	return clocks, nil
}

// writeTimesFile replaces the file, so that it is complete at any time.
func writeTimesFile(file string, clocks map[zones.Name]refreshTimes) error {
	written := make(map[string]refreshTimes, len(clocks))
	for origin, c := range clocks {
		written[origin.String()] = c
	}

	data, err := json.Marshal(written)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return err
	}
	return util.WriteFile(file, data)
}
