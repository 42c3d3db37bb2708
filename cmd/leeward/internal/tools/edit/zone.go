package edit

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/miekg/dns"

	"leeward/internal/util"
	"leeward/zones"
	"leeward/zones/textfile"
)

// Record is a record in the form in which commands compare it.
type Record struct {
	Name string // absolute, in lower case
	Type uint16
	TTL  uint32
	Data string // of A, AAAA, NS and CNAME in lower case; the joined strings of TXT; the primary server of SOA
}

// RecordOf converts a record.
func RecordOf(rr dns.RR) Record {
	h := rr.Header()
	r := Record{Name: strings.ToLower(h.Name), Type: h.Rrtype, TTL: h.Ttl}
	switch rr := rr.(type) {
	case *dns.A, *dns.AAAA, *dns.NS, *dns.CNAME:
		r.Data = strings.ToLower(dns.Field(rr, 1))
	case *dns.TXT:
		r.Data = usualSpelling(strings.Join(rr.Txt, ""))
	case *dns.SOA: // each edit changes its serial
		r.Data = strings.ToLower(rr.Ns)
	default:
		const headerFields = 4
		fields := strings.SplitN(rr.String(), "\t", headerFields+1)
		r.Data = fields[len(fields)-1]
	}
	return r
}

var escape = regexp.MustCompile(`(?s)\\(\d{3}|.)`)

// UnescapeTXT returns the octets that the Data of a TXT record stands for.
func UnescapeTXT(text string) string {
	return escape.ReplaceAllStringFunc(text, func(e string) string {
		if octet, err := strconv.ParseUint(e[1:], 10, 8); err == nil && len(e) == len(`\000`) {
			return string([]byte{byte(octet)})
		}
		return e[1:]
	})
}

// usualSpelling returns the text of a TXT record with only the escapes that it needs. A file and the API write the same
// text in different ways, such as é and \195\169.
func usualSpelling(text string) string {
	plain := UnescapeTXT(text)

	var usual strings.Builder
	for len(plain) > 0 {
		c, size := utf8.DecodeRuneInString(plain)
		isInvalid := c == utf8.RuneError && size == 1
		switch {
		case c == '"', c == '\\':
			usual.WriteString(`\` + plain[:size])
		case c < ' ', isInvalid:
			fmt.Fprintf(&usual, `\%03d`, plain[0])
		default:
			usual.WriteString(plain[:size])
		}
		plain = plain[size:]
	}
	return usual.String()
}

// Content returns the data as a zone file has them.
func (r Record) Content() string {
	if r.Type == dns.TypeTXT {
		return QuoteTXT(r.Data)
	}
	return r.Data
}

func (r Record) String() string {
	return fmt.Sprintf("%s %d IN %s %s", r.Name, r.TTL, zones.TypeName(r.Type), r.Content())
}

// QuoteTXT returns a text as the strings of a TXT record, each of which has at most 255 octets.
func QuoteTXT(text string) string {
	var parts []string
	for _, c := range character.FindAllString(text, -1) {
		if len(parts) == 0 || len(parts[len(parts)-1]+c) > 255 {
			parts = append(parts, "")
		}
		parts[len(parts)-1] += c
	}
	return strings.Join(util.Map(parts, func(part string) string { return `"` + part + `"` }), " ")
}

var character = regexp.MustCompile(`(?s)\\\d{3}|\\?.`)

// Change adds or removes a record, or changes its data.
type Change struct {
	From Record // zero: To is new
	To   Record // zero: From is removed
}

// Apply returns the records after some changes.
func Apply(records []Record, changes []Change) []Record {
	records = slices.Clone(records)
	for _, c := range changes {
		records = slices.DeleteFunc(records, func(r Record) bool { return r == c.From })
		if c.To != (Record{}) {
			records = util.AppendNew(records, c.To)
		}
	}
	return records
}

// ZoneFile is a parsed zone file, with the files that it includes.
type ZoneFile struct {
	Origin  zones.Name
	Path    string
	Records []Record
	Texts   map[string]string // of its files, by path; lines end in \n

	entries    []entry // with records, in the order of the file
	lastOrigin string  // at the end of the main file
}

type entry struct {
	zones.Entry
	record  Record
	origins int // number of $ORIGIN lines before it in its file
}

// ReadZone parses a zone file.
func ReadZone(origin zones.Name, path string) (*ZoneFile, error) {
	z := &ZoneFile{Origin: origin, Path: path, Texts: map[string]string{}, lastOrigin: origin.String()}
	origins := map[string]int{}
	_, err := zones.ParseDraft(zones.Source{Origin: origin, File: path}, func(e zones.Entry) {
		z.Texts[e.File] = ""
		if e.Record != nil {
			e.Text += "\n"
			z.entries = append(z.entries, entry{e, RecordOf(e.Record), origins[e.File]})
			z.Records = append(z.Records, RecordOf(e.Record))
		} else if len(e.Words) == 2 && strings.EqualFold(e.Words[0], "$ORIGIN") {
			origins[e.File]++
			if e.File == path {
				z.lastOrigin = strings.ToLower(e.Words[1])
			}
		}
	})
	if err != nil {
		return nil, err
	}

	for file := range z.Texts {
		data, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		z.Texts[file] = strings.TrimSuffix(textfile.Text(data), "\n") + "\n"
	}
	return z, nil
}

// Edit returns the new texts of the files, with a raised serial. A record with a new name goes to the end of the main
// file, below a comment.
func (z *ZoneFile) Edit(changes []Change, comment string) (map[string]string, error) {
	lines, appended, err := z.editedLines(changes)
	if err != nil {
		return nil, err
	}
	if appended != "" {
		lines[z.Path] = append(lines[z.Path], "\n; "+comment+"\n"+appended)
	}
	return joined(lines), nil
}

// Remove is like Edit, for changes that add nothing. A paragraph that loses all its records loses its heading, too.
func (z *ZoneFile) Remove(changes []Change) (map[string]string, error) {
	lines, _, err := z.editedLines(changes)
	if err != nil {
		return nil, err
	}
	for file, text := range z.Texts {
		clearHeadings(slices.Collect(strings.Lines(text)), lines[file])
	}
	return joined(lines), nil
}

// clearHeadings clears the comments between a blank line and records that have all been cleared.
func clearHeadings(before, after []string) {
	isBlank := func(i int) bool { return strings.TrimSpace(before[i]) == "" }
	isComment := func(i int) bool { return strings.HasPrefix(before[i], ";") }

	for blank := range before {
		if !isBlank(blank) {
			continue
		}
		first := blank + 1
		for first < len(before) && isComment(first) {
			first++
		}
		end := first
		for end < len(before) && after[end] == "" {
			end++
		}

		endsParagraph := end == len(before) || isBlank(end) || isComment(end)
		if end > first && endsParagraph {
			clear(after[blank:first])
		}
	}
}

func joined(lines map[string][]string) map[string]string {
	texts := map[string]string{}
	for file := range lines {
		texts[file] = strings.Join(lines[file], "")
	}
	return texts
}

// editedLines returns what becomes of each line of each file, and the lines for the end of the main file.
func (z *ZoneFile) editedLines(changes []Change) (lines map[string][]string, appended string, err error) {
	isSealed := func(r Record) bool { return r.Type == dns.TypeRRSIG || r.Type == dns.TypeZONEMD }
	if slices.ContainsFunc(z.Records, isSealed) {
		return nil, "", fmt.Errorf("%s has signatures or a ZONEMD, which an edit would break", z.Path)
	}

	rewritten := util.Map(z.entries, func(e entry) string { return e.raiseSerial() })
	for _, c := range changes {
		if c.From != (Record{}) {
			z.change(rewritten, c)
		} else if at := z.lastOfSet(c.To); at >= 0 {
			rewritten[at] += z.entries[at].sibling(c.To)
		} else {
			appended += z.line(c.To)
		}
	}
	if err := z.checkIncluded(rewritten); err != nil {
		return nil, "", err
	}
	z.keepOwners(rewritten)

	lines, err = z.withEntries(rewritten)
	return lines, appended, err
}

func (z *ZoneFile) change(rewritten []string, c Change) {
	for i, e := range z.entries {
		switch {
		case e.record != c.From:
		case c.From.Type == dns.TypeSOA: // the raised serial comes later in the text, and stays
			const primaryFromEnd = 7
			words, _ := e.layout()
			s := words[len(words)-primaryFromEnd]
			rewritten[i] = rewritten[i][:s.from] + c.To.Data + rewritten[i][s.to:]
		default:
			rewritten[i] = e.with(c.To) + strings.TrimPrefix(rewritten[i], e.Text) // siblings stay
		}
	}
}

// lastOfSet returns the index of the last entry with the name and type of a record, or -1.
func (z *ZoneFile) lastOfSet(r Record) int {
	for i, e := range slices.Backward(z.entries) {
		if e.record.Name == r.Name && e.record.Type == r.Type && r.Type != dns.TypeTXT {
			return i
		}
	}
	return -1
}

// line returns a record for the end of the main file.
func (z *ZoneFile) line(r Record) string {
	owner := r.Name
	if dns.IsFqdn(z.lastOrigin) {
		owner = strings.TrimSuffix(owner, "."+z.lastOrigin)
	}
	return fmt.Sprintf("%-10s %2d IN %-5s %s\n", owner, r.TTL, zones.TypeName(r.Type), r.Content())
}

// isRemoved reports whether at most the comments of an entry are left.
func isRemoved(rewritten string) bool { return rewritten == "" || rewritten[0] == ';' }

// keepOwners gives an owner to each entry that has inherited it from a removed one in the same file.
func (z *ZoneFile) keepOwners(rewritten []string) {
	orphaned := map[string]entry{} // the removed entry that had the owner, by file
	for i, e := range z.entries {
		if isRemoved(rewritten[i]) {
			if !e.Bare {
				orphaned[e.File] = e
			}
			continue
		}

		if removed, ok := orphaned[e.File]; ok && e.Bare {
			owner := removed.Words[0]
			if removed.origins != e.origins { // a relative name would now mean another one
				owner = e.record.Name
			}

			blanks := len(rewritten[i]) - len(strings.TrimLeft(rewritten[i], " "))
			rewritten[i] = owner + rewritten[i][max(min(len(owner), blanks-1), 0):]
		}
		delete(orphaned, e.File)
	}
}

// checkIncluded returns an error if an included file would inherit another owner. The name cannot be written into
// that file, because other zones may include it under other names.
func (z *ZoneFile) checkIncluded(rewritten []string) error {
	before, after := map[string]string{}, map[string]string{} // the last owner, by file
	for i, e := range z.entries {
		if !e.Bare {
			before[e.File] = e.record.Name
		}
		if isRemoved(rewritten[i]) {
			continue
		}

		after[e.File] = e.record.Name
		if before[e.File] != "" {
			continue
		}
		for file, owner := range before {
			if owner == e.record.Name && after[file] != owner {
				return fmt.Errorf("%s:%d: the record takes its name from one that would be removed: write the name",
					e.File, e.Line)
			}
		}
	}
	return nil
}

// withEntries returns the lines of the files, with a new text for each entry.
func (z *ZoneFile) withEntries(rewritten []string) (map[string][]string, error) {
	lines := map[string][]string{}
	for file, text := range z.Texts {
		lines[file] = slices.Collect(strings.Lines(text))
	}

	for i, e := range z.entries {
		if rewritten[i] == e.Text {
			continue
		}
		own := lines[e.File][e.Line-1:]
		own = own[:min(strings.Count(e.Text, "\n"), len(own))]
		if strings.Join(own, "") != e.Text {
			return nil, fmt.Errorf("%s:%d: the record is generated or included twice", e.File, e.Line)
		}
		clear(own)
		own[0] = rewritten[i]
	}
	return lines, nil
}

// span is a part of the text of an entry.
type span struct{ from, to int }

// layout returns where the words and the comments of an entry are. A word includes its quotes.
func (e entry) layout() (words, comments []span) {
	for at := 0; at < len(e.Text); {
		size := 1
		switch c := e.Text[at]; {
		case c == ';':
			size = strings.IndexByte(e.Text[at:]+"\n", '\n')
			comments = append(comments, span{at, at + size})
		case !strings.ContainsRune(" \t\n()", rune(c)) && len(words) < len(e.Words):
			size = len(e.Words[len(words)])
			if e.Quoted[len(words)] {
				size += len(`""`)
			}
			words = append(words, span{at, min(at+size, len(e.Text))})
		}
		at += size
	}
	return words, comments
}

// withWord returns the text with another word. Words count from the last, which is 1.
func (e entry) withWord(fromEnd int, word string) string {
	words, _ := e.layout()
	s := words[len(words)-fromEnd]
	return e.Text[:s.from] + word + e.Text[s.to:]
}

// raiseSerial returns the text, with the next serial if it has an SOA record. Secondaries fetch only a higher serial.
func (e entry) raiseSerial() string {
	soa, ok := e.Record.(*dns.SOA)
	if !ok {
		return e.Text
	}
	const serialFromEnd = 5
	return e.withWord(serialFromEnd, strconv.FormatUint(uint64(soa.Serial+1), 10))
}

// sibling returns a line for another record of the same RRset.
func (e entry) sibling(r Record) string {
	words, _ := e.layout()
	if lead := e.Text[:words[len(words)-1].from]; !strings.ContainsAny(lead, "(\n") {
		return lead + r.Content() + "\n"
	}
	return r.String() + "\n"
}

// with returns the text with other data. For a zero record, only the comments stay.
func (e entry) with(r Record) (text string) {
	if r.Type == dns.TypeTXT {
		return e.withTXT(r.Data)
	}
	if r != (Record{}) {
		return e.withWord(1, r.Content())
	}

	_, comments := e.layout()
	for _, c := range comments {
		text += e.Text[c.from:c.to] + "\n"
	}
	return text
}

// withTXT rewrites only the strings that change, so that a policy of several lines keeps them.
func (e entry) withTXT(data string) string {
	strs := util.Map(e.Record.(*dns.TXT).Txt, usualSpelling)
	first, last := 0, len(strs)-1
	for first < last && strings.HasPrefix(data, strs[first]) {
		data = data[len(strs[first]):]
		first++
	}
	for first < last && strings.HasSuffix(data, strs[last]) {
		data = data[:len(data)-len(strs[last])]
		last--
	}

	words, _ := e.layout()
	words = words[max(len(words)-len(strs), 0):]
	text := e.Text
	for i := min(last, len(words)-1); i >= first; i-- {
		with := ""
		if i == first {
			with = QuoteTXT(data)
		}
		text = text[:words[i].from] + with + text[words[i].to:]
	}
	return text
}
