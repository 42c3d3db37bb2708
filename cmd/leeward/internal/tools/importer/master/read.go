// Package master splits zone files (RFC 1035 section 5) into records, with their places and comments. It also accepts unknown record
// types, such as DYNA and LUA.
package master

import (
	"fmt"
	"strings"

	"github.com/miekg/dns"

	"leeward/cmd/leeward/internal/tools/importer"
)

// Record is an unparsed record.
type Record struct {
	At      importer.Place
	Owner   string // absolute
	TTL     string // as given; "": the default
	Default uint32 // TTL if none is given
	Type    string // in capitals
	Data    []Word
	Comment string // after the record, without the semicolon
	Cut     bool   // the semicolon follows a word without quotes directly, so it may be meant as data
	Origin  string // completes relative names
}

// Options configure Read.
type Options struct {
	Origin    string // completes relative names; "": the file must have $ORIGIN
	TTL       uint32 // TTL of records without one, until the file has $TTL
	Files     *importer.Files
	Marks     bool // accept @Z and @F, the origins of zone and file; included files begin at the origin of the zone (gdnsd)
	Generate  bool // accept $GENERATE (BIND)
	RepeatTTL bool // until the file has $TTL, records without a TTL have the last one given (RFC 1035 section 5.1)

	Comment func(importer.Place, string) error // is called for comment lines
	Record  func(Record) error
}

// reader reads one file.
type reader struct {
	Options
	zone         string // origin of the zone
	file         string // origin of the file
	origin       string
	ttl          uint32
	owner        string
	includedFrom []string // this file, and the files through which it was included
	generated    *int     // records that $GENERATE has made so far
}

// Read passes the records of a file, and of all files that it includes, to o.Record. Errors contain the file and the line.
func Read(text, file string, o Options) error {
	r := &reader{Options: o, zone: o.Origin, file: o.Origin, origin: o.Origin, ttl: o.TTL, includedFrom: []string{file}, generated: new(int)}
	if o.Marks {
		r.owner = r.zone
	}
	return split(text, file, r.line)
}

func (r *reader) line(l line) error {
	switch {
	case len(l.words) == 0:
		if r.Comment != nil {
			return r.Comment(l.at, string(l.comment))
		}
		return nil
	case !l.bare && strings.HasPrefix(l.words[0].Raw, "$"):
		return r.directive(l)
	}
	words := l.words
	if !l.bare {
		owner, err := r.name(words[0])
		if err != nil {
			return l.at.Errorf("%s: %w", words[0].Raw, err)
		}
		r.owner, words = owner, words[1:]
	}
	if r.owner == "" {
		return l.at.Errorf("the first record has no owner")
	}
	return r.record(l, words)
}

// record splits a record: [TTL] [class] type data, with TTL and class in any order.
func (r *reader) record(l line, words []Word) error {
	rec := Record{At: l.at, Owner: r.owner, Default: r.ttl, Comment: string(l.comment), Cut: l.cut, Origin: r.origin}
	for ; len(words) > 0; words = words[1:] {
		word := words[0]
		switch {
		case word.Quoted:
		case strings.EqualFold(word.Raw, "IN"):
			continue
		case rec.TTL == "" && isDigit(word.Raw[0]):
			rec.TTL = word.Raw
			continue
		}
		break
	}
	if len(words) == 0 {
		return l.at.Errorf("%s: no type", r.owner)
	}
	rec.Type = strings.ToUpper(words[0].Raw)
	if ttl, err := ParseTTL(rec.TTL); err == nil && r.RepeatTTL {
		r.ttl = ttl
	}

	for i, word := range words[1:] {
		if r.Marks && isName(rec.Type, i) {
			name, err := r.name(word)
			if err != nil {
				return l.at.Errorf("%s: %w", word.Raw, err)
			}
			word = Word{Raw: name}
		}
		rec.Data = append(rec.Data, word)
	}
	return r.Record(rec)
}

// isName reports whether a word of the data is a name, for the types that gdnsd knows.
func isName(rrtype string, word int) bool {
	switch rrtype {
	case "NS", "CNAME", "PTR":
		return word == 0
	case "SOA":
		return word < 2
	case "MX":
		return word == 1
	case "SRV":
		return word == 3
	case "NAPTR":
		return word == 5
	}
	return false
}

// name returns the absolute form of a name, with the escapes that zone files need.
func (r *reader) name(word Word) (string, error) {
	raw := word.Raw
	if word.Quoted {
		raw = raw[1 : len(raw)-1]
	}
	if r.Marks {
		for mark, origin := range map[string]string{"@Z": r.zone, "@F": r.file} {
			if raw == mark {
				raw = origin
			} else if below, ok := strings.CutSuffix(raw, "."+mark); ok {
				raw = joinNames(below, origin)
			}
		}
	}
	switch {
	case dns.IsFqdn(raw):
	case r.origin == "":
		return "", fmt.Errorf("relative name in an unknown zone: name the file NAME.zone, or use --origin NAME")
	case raw == "@":
		raw = r.origin
	default:
		raw = joinNames(raw, r.origin)
	}
	raw = importer.Escape(raw)
	if _, ok := dns.IsDomainName(raw); !ok {
		return "", fmt.Errorf("no domain name")
	}
	return raw, nil
}

func joinNames(name, origin string) string {
	if origin == "." {
		return name + "."
	}
	return name + "." + origin
}
