package pdnsapi

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/miekg/dns"

	"leeward/internal/util"
	"leeward/zones"
)

// ServerPath is the path of the only server.
const ServerPath = "/api/v1/servers/localhost"

var (
	escapedInID = regexp.MustCompile(`[^a-z0-9.-]`)
	escapeOfID  = regexp.MustCompile(`=[0-9A-Fa-f]{2}`)
	plainParam  = regexp.MustCompile(`( mandatory| alpn| port| ipv[46]hint)="([\w.:,/-]+)"`)
	usualName   = regexp.MustCompile(`^(\*\.)?[A-Za-z0-9_/.-]*$`)

	// external-dns marks *.example.com as its own with a TXT record at a-*.example.com.
	ownerOfWildcard = regexp.MustCompile(`^([\w.-]*-)\*\.`)
)

// idOf returns the ID of a zone, which can be a segment of a path: 0=2F25.2.0.192.in-addr.arpa.
func idOf(origin zones.Name) string {
	if origin == zones.Root {
		return "=2E"
	}
	return escapedInID.ReplaceAllStringFunc(origin.String(), func(c string) string { return fmt.Sprintf("=%02X", c) })
}

// ParseID returns the origin of the zone with an ID. The final dot is optional.
func ParseID(id string) (zones.Name, error) {
	origin, err := zones.ParseOrigin(escapeOfID.ReplaceAllStringFunc(id, func(escape string) string {
		octet, _ := strconv.ParseUint(escape[1:], 16, 8)
		return string([]byte{byte(octet)})
	}))
	if err != nil {
		return "", fmt.Errorf("invalid zone %.300q", id)
	}
	return origin.Lower(), nil
}

// parseName parses a name with a final dot, and returns it in lower case.
func parseName(text string) (zones.Name, error) {
	if len(text) > 1024 || !strings.HasSuffix(text, ".") {
		return "", fmt.Errorf("name %.300q must end in a dot, and have at most 255 octets", text)
	}

	name, err := zones.ParseName(text)
	return name.Lower(), err
}

// checkCharacters refuses a new name with characters that are probably a mistake, as PowerDNS does.
func checkCharacters(text string) error {
	if usualName.MatchString(text) {
		return nil
	}
	if ascii, err := zones.ALabels(text); err == nil && usualName.MatchString(ascii) {
		return fmt.Errorf("name %.300q is not in ASCII: write %s", text, ascii)
	}
	return fmt.Errorf("name %.300q may have only letters, digits, - _ and /, and * as its first label", text)
}

// contentOf returns the data of a record as PowerDNS writes it. Tools compare this with the text that they have sent.
func contentOf(r zones.Record) string {
	switch r.Type {
	case dns.TypeTXT, dns.TypeSPF:
		return quoteStrings([]byte(r.RData))
	case dns.TypeDS, dns.TypeCDS, dns.TypeSSHFP, dns.TypeTLSA, dns.TypeSMIMEA:
		return strings.ToLower(r.Data())
	case dns.TypeLOC:
		return strings.Join(util.Map(strings.Fields(r.Data()), wordOfLocation), " ")
	case dns.TypeSVCB, dns.TypeHTTPS:
		return plainParam.ReplaceAllString(r.Data(), "$1=$2")
	}
	return r.Data()
}

// wordOfLocation rewrites a word of a LOC record: metres have two decimals, and other numbers no leading zero.
func wordOfLocation(word string) string {
	number, isLength := strings.CutSuffix(word, "m")
	if metres, err := strconv.ParseFloat(number, 64); err == nil && isLength {
		return fmt.Sprintf("%.2fm", metres)
	}
	if len(word) == 2 && word[0] == '0' {
		return word[1:]
	}
	return word
}

// quoteStrings returns the strings of a TXT record in quotes. Unlike in a zone file, printable UTF-8 has no escapes.
func quoteStrings(data []byte) string {
	text := make([]byte, 0, len(data)+8)
	for ; len(data) > 0; data = data[1+int(data[0]):] {
		text = append(text, ` "`...)
		for rest := data[1 : 1+int(data[0])]; len(rest) > 0; {
			r, size := utf8.DecodeRune(rest)
			switch {
			case r == '"' || r == '\\':
				text = append(text, '\\', rest[0])
			case r != utf8.RuneError && unicode.IsPrint(r):
				text = append(text, rest[:size]...)
			default:
				text, size = fmt.Appendf(text, `\%03d`, rest[0]), 1
			}
			rest = rest[size:]
		}
		text = append(text, '"')
	}
	return strings.TrimPrefix(string(text), " ")
}
