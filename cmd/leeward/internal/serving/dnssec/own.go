package dnssec

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"leeward/zones"
	"leeward/zones/signing"
)

// keysInFiles returns the keys of the rule with their uses at a time.
func (r *Rule) keysInFiles(zone *zones.Zone, now time.Time) signing.Keys {
	usable := slices.DeleteFunc(slices.Clone(r.Keys), func(key *signing.Key) bool { return excludes(zone, key.DNSKEY()) })
	keys := signing.Use(usable, now)
	if keys.Zone == nil {
		keys = signing.Use(r.Keys, now) // Sign then reports which key the file lacks
	}
	keys.CDS = r.CDS
	return keys
}

// rolloverInFiles returns the rollover of a zone with keys in files. If the zone had derived keys before, only their
// steps still count, because they are part of the serial.
func (s *Signer) rolloverInFiles(origin zones.Name) Rollover {
	r, known := s.States.get(origin.String())
	if !known || r.hasKey() {
		return Rollover{Zone: origin.String(), Stage: Stable, Steps: r.Steps}
	}
	return r
}

// checkOffline refuses a step to derived keys that an offline key-signing key has not signed.
func checkOffline(zone *zones.Zone, rule *Rule, next Rollover, back bool) error {
	if len(offlineSignatures(zone)) == 0 {
		return nil
	}

	keys, _ := next.keys(string(zone.Origin()), rule) // a key without its secret is nil, and the status reports it
	for _, key := range keys.Published {
		if key != nil && (key == keys.Zone || !back) && excludes(zone, key.DNSKEY()) {
			return fmt.Errorf("the DNSKEY records of %s are signed offline: first add this key, and sign them again\n%s",
				zone.Origin().Bare(), recordText(zone.Origin(), dns.TypeDNSKEY, key.DNSKEY()))
		}
	}
	return nil
}

// excludes reports whether the DNSKEY RRset of a zone is signed elsewhere, and lacks a key.
func excludes(zone *zones.Zone, dnskey []byte) bool {
	set := zone.SetAt(zone.Origin(), dns.TypeDNSKEY)
	return set != nil && set.SignedElsewhere() && !set.Contains(dnskey)
}

// KeyDate is the last date of a key file that has passed for a zone. It raises the serial until its day ends, so the
// node remembers it even if the key is removed from the configuration.
type KeyDate struct {
	Zone string    `json:"zone"`
	Date time.Time `json:"date"`
}

// calendar watches the dates of key files. The lock of the Signer guards it.
type calendar struct {
	now     time.Time                // the time for which keys are used
	next    time.Time                // the first date after now; zero: none
	last    map[zones.Name]time.Time // only dates of today
	unsaved bool
}

func newCalendar(saved []KeyDate) calendar {
	c := calendar{last: map[zones.Name]time.Time{}}
	for _, d := range saved {
		if name, err := zones.ParseName(d.Zone); err == nil {
			c.last[name] = d.Date
		}
	}
	return c
}

// advanceDates moves the calendar to the present, and drops the signed versions of zones for which a date has passed.
// It reports whether there are any. The caller has the lock.
func (s *Signer) advanceDates() (changed bool) {
	c := &s.calendar
	before, now := c.now, s.Now()
	if dayOf(now) != s.day {
		now = time.Unix(int64(s.day+1)*24*60*60-1, 0) // the serial can count later dates only after renew
	}
	c.now, c.next = now, time.Time{}
	maps.DeleteFunc(c.last, func(_ zones.Name, date time.Time) bool { return dayOf(date) < s.day })

	due := map[zones.Name]bool{}
	for name, rule := range s.named {
		last, next := signing.Dates(rule.Keys, now)
		if !next.IsZero() && (c.next.IsZero() || next.Before(c.next)) {
			c.next = next
		}
		if last.After(c.last[name]) && dayOf(last) == s.day {
			c.last[name], c.unsaved = last, true
		}
		if _, first := signing.Dates(rule.Keys, before); !first.Equal(next) {
			due[name] = true
		}
	}

	if len(due) > 0 {
		maps.DeleteFunc(s.versions, func(zone, _ *zones.Zone) bool { return due[zone.Origin()] })
		s.changes++
	}
	return len(due) > 0
}

// nextDate returns a channel that receives when the next date of a key file passes. It is nil if there is none.
func (s *Signer) nextDate() <-chan time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.calendar.next.IsZero() {
		return nil
	}
	return time.After(s.calendar.next.Sub(s.Now()))
}

// storeDates saves the dates that raise serials today, if they have changed. Only Run calls it.
func (s *Signer) storeDates() {
	var list []KeyDate
	s.mu.Lock()
	if s.calendar.unsaved {
		for name, date := range s.calendar.last {
			list = append(list, KeyDate{Zone: name.String(), Date: date})
		}
	}
	s.calendar.unsaved = false
	s.mu.Unlock()
	if len(list) == 0 {
		return
	}

	slices.SortFunc(list, func(a, b KeyDate) int { return strings.Compare(a.Zone, b.Zone) })
	if err := s.SaveDates(list); err != nil {
		s.Logger.Error("cannot save the dates of keys: a serial may fall if a key is removed today", "error", err)
	}
}
