package transfer

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"time"

	"leeward/zones"
)

// Status is the state of one fetched zone.
type Status struct {
	Origin      zones.Name
	Catalog     zones.Name // the catalog that lists the zone; "": the configuration lists it
	IsCatalog   bool
	Members     int            // number of zones in a catalog
	State       State          // how queries are answered
	Serial      uint32         // of the newest version, even if it has expired; 0: none
	Records     int            // number of records in that version
	Steered     int            // number of steered RRsets in that version
	Primary     netip.AddrPort // the primary that answered last; invalid: none has answered since the start
	Checked     time.Time      // when that primary answered; zero: never
	Transferred time.Time      // when the version was fetched, or loaded from disk; zero: never
	Due         time.Time      // time of the next refresh
	Expires     time.Time      // of the latest version; a full period from now if it never does; zero: no version
	Error       string         // why the last refresh failed; "": it succeeded
	Warnings    []string       // other problems, such as a conflict, or a primary that fails while another answers
}

// State tells how queries for a zone are answered.
type State string

// The states of a fetched zone.
const (
	Serving State = "serving"
	Never   State = "never transferred"
	Expired State = "expired"
)

// Status returns the state of each zone, sorted by origin.
func (s *Secondaries) Status() []Status { return s.statusOf(func(*secondary) bool { return true }) }

// Expired returns the state of each expired zone, sorted by origin.
func (s *Secondaries) Expired() []Status {
	return s.statusOf(func(z *secondary) bool { return z.expired })
}

func (s *Secondaries) statusOf(chosen func(*secondary) bool) []Status {
	s.mu.Lock()
	defer s.mu.Unlock()

	var texts []string
	byText := map[string]*secondary{}
	for origin, z := range s.zones {
		if !z.removed && chosen(z) {
			text := origin.String()
			texts, byText[text] = append(texts, text), z
		}
	}

	slices.Sort(texts)
	all := make([]Status, len(texts))
	for i, text := range texts {
		all[i] = byText[text].status()
	}
	return all
}

func (z *secondary) status() Status {
	st := Status{
		Origin:      z.config.Origin,
		Catalog:     z.config.catalog,
		IsCatalog:   z.config.Catalog,
		Members:     len(z.members),
		State:       Never,
		Primary:     z.primary.Addr,
		Checked:     z.lastChecked,
		Transferred: z.loaded,
		Due:         z.nextRefresh,
		Expires:     z.expiresAt(),
		Warnings:    slices.Clone(z.conflicts),
	}

	if z.latest != nil {
		st.Serial, st.Records, st.Steered, st.State = z.latest.Serial(), z.latest.Records(), z.latest.Steered(), Serving
		st.Warnings = append(st.Warnings, z.latest.AliasWarnings()...)
		if z.config.lasts() {
			st.Expires = time.Now().Add(timersOf(z.latest).expire)
		}
		if z.expired {
			st.State = Expired
		}
	}

	if z.err != nil {
		st.Error = z.err.Error()
	}
	if problems := errors.Join(z.partialErr, z.catalogErr, z.saveErr); problems != nil {
		st.Warnings = append(strings.Split(problems.Error(), "\n"), st.Warnings...)
	}
	return st
}
