package importer

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"leeward/internal/util"
	"leeward/steering"
	"leeward/zones"
	"leeward/zones/lint"
)

// maxRounds limits how often a zone is checked. A check names only the first places of each error.
const maxRounds = 200

// refusedSuffix ends the name of a zone file that has errors, so that it is not loaded.
const refusedSuffix = ".refused"

// zoneFiles returns the files of all zones, and notes about the records that leeward check refuses. These are comments
// in the files. A zone that cannot do without them is skipped, and its file gets a name that is not loaded.
func (s *Site) zoneFiles(m conversion) (files []File, refused []Note) {
	var skipped []File
	for _, z := range s.Zones {
		lines, name := s.zoneLines(z, m), ZonePath(z.Origin)
		z.Places = util.Map(lines, func(l line) Place { return l.at })
		c := zoneCheck{zone: z, net: m.net, lines: slices.Clone(lines)}
		if err := c.run(); err != nil {
			s.Skip(fmt.Errorf("%w; the zone is in %s", err, name+refusedSuffix))
			delete(s.origins, wireName(z.Origin))
			skipped = append(skipped, File{name + refusedSuffix, joinLines(lines)})
			continue
		}
		files, refused = append(files, File{name, joinLines(c.lines)}), append(refused, c.notes...)
	}

	s.Zones = slices.DeleteFunc(s.Zones, func(z *Zone) bool { return !s.origins[wireName(z.Origin)] })
	return append(files, skipped...), refused
}

// ZonePath returns the relative path of the file of a zone.
func ZonePath(origin string) string { return zonesDir + "/" + zoneFile(origin) }

// zoneCheck turns the records of a zone that leeward check refuses into comments.
type zoneCheck struct {
	zone  *Zone
	net   *steering.Network
	lines []line
	notes []Note
}

// run checks the zone until it has no errors.
func (c *zoneCheck) run() error {
	signed := slices.ContainsFunc(c.lines, func(l line) bool {
		_, is := l.record.(*dns.RRSIG)
		return is
	})

	for range maxRounds {
		places, err := c.faults()
		if err != nil || len(places) == 0 {
			return err
		}

		before := len(c.notes)
		for _, p := range places {
			if !signed { // each change would break signatures
				c.leaveOut(p)
			}
		}
		if len(c.notes) == before {
			return c.failure(places[0])
		}
	}
	return c.failure(lint.Place{What: "too many errors"})
}

// faults returns the places of errors.
func (c *zoneCheck) faults() (places []lint.Place, err error) {
	source := zones.Source{Origin: wireName(c.zone.Origin), File: "zone", Text: joinLines(c.lines), Network: c.net}
	_, findings, err := lint.Check(source, time.Now(), lint.Beside{})
	if err != nil {
		if findings = lint.Refusal(err); len(findings) == 0 {
			return nil, c.zone.At.Errorf("%w", err)
		}
	}

	for _, f := range findings {
		if f.Severity == lint.Error {
			places = append(places, f.Places...)
		}
	}
	return places, nil
}

// recordAt returns the line of an error, nil if the error is not about a record.
func (c *zoneCheck) recordAt(p lint.Place) *line {
	if p.Line < 1 || p.Line > len(c.lines) || c.lines[p.Line-1].record == nil {
		return nil
	}
	return &c.lines[p.Line-1]
}

// leaveOut turns the record with an error into a comment.
func (c *zoneCheck) leaveOut(p lint.Place) {
	l := c.recordAt(p)
	if l == nil {
		return
	}

	c.notes = append(c.notes, Note{
		At:      l.at,
		What:    comment(strings.Join(strings.Fields(l.text), " ")) + ": " + p.What,
		Instead: fmt.Sprintf("correct it in %s:%d, where it is a comment now", ZonePath(c.zone.Origin), p.Line),
	})
	l.text, l.record = "; refused: "+comment(l.text), nil
}

// failure returns the error of a zone that has to be skipped. It begins with the first record that was left out.
func (c *zoneCheck) failure(p lint.Place) error {
	if len(c.notes) > 0 {
		return c.notes[0].At.Errorf("%s (and without it: %s)", c.notes[0].What, p.What)
	}
	if l := c.recordAt(p); l != nil {
		return l.at.Errorf("%s: %s", c.zone.Relative(l.record.Header().Name), p.What)
	}
	return c.zone.At.Errorf("%s", p.What)
}
