package master

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/miekg/dns"

	"leeward/cmd/leeward/internal/tools/importer"
	"leeward/internal/util"
)

// maxGenerated limits the records of $GENERATE in a zone.
const maxGenerated = 1 << 18

// directive executes $TTL, $ORIGIN, $INCLUDE and $GENERATE.
func (r *reader) directive(l line) error {
	known := []string{"$TTL", "$ORIGIN", "$INCLUDE"}
	if r.Generate {
		known = append(known, "$GENERATE")
	}
	what := strings.ToUpper(l.words[0].Raw)
	args := l.words[1:]
	switch {
	case !slices.Contains(known, what):
		return l.at.Errorf("%s: unknown directive%s", l.words[0].Raw, util.Hint(what, known))
	case len(args) == 0:
		return l.at.Errorf("%s: no value", what)
	case len(args) > 2 && what != "$GENERATE":
		return l.at.Errorf("%s: too many values: a record needs a line of its own", what)
	}
	switch what {
	case "$TTL":
		ttl, err := ParseTTL(args[0].Raw)
		if err != nil {
			return l.at.Errorf("$TTL: %w", err)
		}
		r.ttl, r.RepeatTTL = ttl, false
	case "$ORIGIN":
		origin, err := r.name(args[0])
		if err != nil {
			return l.at.Errorf("$ORIGIN %s: %w", args[0].Raw, err)
		}
		r.origin = origin
	case "$INCLUDE":
		return r.include(l.at, args)
	case "$GENERATE":
		return r.generate(l, args)
	}
	return nil
}

// include reads another file. Afterwards origin, TTL and owner are as before.
func (r *reader) include(at importer.Place, args []Word) error {
	path := args[0].Text()
	if !filepath.IsAbs(path) {
		path = filepath.Join(filepath.Dir(at.File), path)
	}
	if slices.Contains(r.includedFrom, filepath.Clean(path)) || len(r.includedFrom) > importer.MaxNested {
		return at.Errorf("$INCLUDE %s: it includes itself", args[0].Raw)
	}
	if r.Files == nil {
		return at.Errorf("$INCLUDE %s: no file can be included here", args[0].Raw)
	}
	text, err := r.Files.Read(path)
	if err != nil {
		return at.Errorf("$INCLUDE %s: %w", args[0].Raw, err)
	}
	inner := *r
	inner.includedFrom = append(slices.Clip(r.includedFrom), filepath.Clean(path))
	if len(args) > 1 {
		if inner.origin, err = r.name(args[1]); err != nil {
			return at.Errorf("$INCLUDE %s %s: %w", args[0].Raw, args[1].Raw, err)
		}
	}
	if inner.file = inner.origin; r.Marks {
		inner.owner = r.zone
	}
	return split(text, path, inner.line)
}

// generate adds the records of $GENERATE.
func (r *reader) generate(l line, args []Word) error {
	if r.origin == "" {
		return l.at.Errorf("$GENERATE: unknown zone: name the file NAME.zone, or use --origin NAME")
	}
	text := "$GENERATE"
	for _, a := range args {
		text += " " + a.Raw
	}
	parser := dns.NewZoneParser(strings.NewReader(text+"\n"), r.origin, "")
	hasTTL := len(args) > 2 && isDigit(args[2].Raw[0])
	for rr, ok := parser.Next(); ok; rr, ok = parser.Next() {
		h := rr.Header()
		var words []Word
		err := split(strings.TrimPrefix(rr.String(), h.String()), l.at.File, func(data line) error {
			words = append(words, data.words...)
			return nil
		})
		if err != nil || len(words) == 0 {
			return l.at.Errorf("$GENERATE: %s", rr)
		}
		if *r.generated++; *r.generated > maxGenerated {
			return l.at.Errorf("$GENERATE: more than %d records in one zone", maxGenerated)
		}
		rec := Record{At: l.at, Owner: h.Name, Default: r.ttl, Type: dns.Type(h.Rrtype).String(), Data: words, Origin: r.origin}
		if hasTTL {
			rec.TTL = fmt.Sprint(h.Ttl)
		}
		if err := r.Record(rec); err != nil {
			return err
		}
	}
	if err := parser.Err(); err != nil {
		return l.at.Errorf("$GENERATE: %s", reason(err))
	}
	return nil
}

// ParseTTL parses a TTL: seconds, or numbers with units as in BIND ("1h30m"). Like gdnsd, it keeps the low 32 bits.
func ParseTTL(text string) (uint32, error) {
	units := map[byte]uint64{'s': 1, 'm': 60, 'h': 3600, 'd': 86400, 'w': 604800, 'y': 365 * 86400}
	total, rest := uint64(0), strings.ToLower(text)
	for rest != "" {
		digits := len(rest) - len(strings.TrimLeft(rest, "0123456789"))
		n, err := strconv.ParseUint(rest[:digits], 10, 64)
		if err != nil {
			return 0, fmt.Errorf("%q is not a TTL", text)
		}
		unit := uint64(1)
		if rest = rest[digits:]; rest != "" {
			if unit = units[rest[0]]; unit == 0 {
				return 0, fmt.Errorf("%q is not a TTL", text)
			}
			rest = rest[1:]
		}
		total += n * unit
	}
	if text == "" {
		return 0, fmt.Errorf("no TTL")
	}
	return uint32(total), nil
}
