package importer

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/miekg/dns"

	"leeward/zones"
)

// Name converts a domain name without escapes to the format of zone files. ok is false if a label is empty or too long.
func Name(text string) (name string, ok bool) {
	name = Escape(strings.ReplaceAll(text, `\`, `\092`))
	_, ok = dns.IsDomainName(name)
	return name, ok
}

// Escape escapes all characters of a name that some name server refuses or misreads in a zone file. It keeps escapes.
func Escape(name string) string {
	var b strings.Builder
	for i := 0; i < len(name); i++ {
		switch c := name[i]; {
		case c == '\\' && i+1 < len(name) && ' ' <= name[i+1] && name[i+1] < 0x7f:
			b.WriteString(name[i : i+2])
			i++
		case c == '\\' && i+1 < len(name): // the next octet gets its own escape
		case isAlphanumeric(c) || strings.IndexByte("-_*/.", c) >= 0:
			b.WriteByte(c)
		default:
			fmt.Fprintf(&b, `\%03d`, c)
		}
	}
	return b.String()
}

func isAlphanumeric(c byte) bool {
	return '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
}

// dataWord matches a word of record data, with its escapes and quoted parts.
var dataWord = regexp.MustCompile(`(?:\\.|"(?:\\.|[^"\\])*"|[^ \t"\\])+`)

// escapeNames escapes the names in record data that miekg/dns has printed. Only names end in a dot.
func escapeNames(data string) string {
	return dataWord.ReplaceAllStringFunc(data, func(word string) string {
		if strings.HasSuffix(word, ".") {
			return Escape(word)
		}
		return word
	})
}

// wireName returns a name in a form that does not depend on case and escapes. It returns "" for an invalid name.
func wireName(name string) zones.Name {
	wire, err := zones.ParseName(Escape(name))
	if err != nil {
		return ""
	}
	return wire.Lower()
}

// Contains reports whether a name is at or below the origin of the zone.
func (z *Zone) Contains(name string) bool { return wireName(name).Within(wireName(z.Origin)) }

// zoneOf returns the origin of the site's zone that has a name, "" if there is none.
func (s *Site) zoneOf(name zones.Name) zones.Name {
	for name = name.Lower(); name != "" && !s.origins[name]; {
		name = name[1+int(name[0]):]
	}
	return name
}

// zoneFile returns the name of a zone's file. It ends in .zone only if the zone can be loaded from a directory.
func zoneFile(origin string) string {
	name := strings.TrimSuffix(origin, ".")
	file := strings.Map(func(r rune) rune {
		if r < 0x80 && (isAlphanumeric(byte(r)) || strings.ContainsRune("-_.", r)) {
			return r
		}
		return '-'
	}, Escape(name))

	switch {
	case name == "":
		return "root"
	case file == name:
		return name + ".zone"
	case strings.HasSuffix(file, ".zone"):
		return file + ".txt"
	}
	return file
}
