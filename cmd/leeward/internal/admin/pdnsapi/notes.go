package pdnsapi

import (
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"

	"leeward/zones"
	"leeward/zones/update"
)

// What the API has beyond DNS is kept in the notes of an RRset:
//
//	kind         each text is
//	Comments     a Comment as JSON
//	Disabled     the position of a record in its RRset, its TTL and its content, with a blank between them
//	Spellings    the content of a record that contentOf would write with other quotes or escapes, or in another case

// split divides the parsed records of an RRset into those to serve, and notes that replace its earlier ones. Without a
// list of comments, these stay as long as the RRset has records.
func (s *RRset) split(key zones.Record, all []zones.Record) (enabled []zones.Record, notes []update.Note) {
	var disabled, spellings []string
	for i, r := range all {
		content, sent := contentOf(r), s.Records[i].Content
		kept := strings.Contains(sent, `"`) || strings.EqualFold(sent, content)
		if sent != content && kept && len(sent) <= update.MaxNoteText {
			content, spellings = sent, append(spellings, sent)
		}

		if s.Records[i].Disabled {
			disabled = append(disabled, fmt.Sprint(i, " ", r.TTL, " ", content))
		} else {
			enabled = append(enabled, r)
		}
	}

	add := func(kind update.NoteKind, texts []string) {
		notes = append(notes, update.Note{Owner: key.Owner, Type: key.Type, Kind: kind, Texts: texts})
	}
	if s.Records != nil {
		add(update.Disabled, disabled)
		add(update.Spellings, spellings)
	}
	if s.Comments != nil || len(all) == 0 {
		add(update.Comments, s.commentTexts(time.Now()))
	}
	return enabled, notes
}

// commentTexts returns the comments for a note. PowerDNS-Admin sends an empty comment for each record without one.
func (s *RRset) commentTexts(now time.Time) (texts []string) {
	if !slices.ContainsFunc(s.Comments, func(c Comment) bool { return c.Content != "" }) {
		return nil
	}

	for _, c := range s.Comments {
		if at, err := c.ModifiedAt.Int64(); err != nil || at == 0 {
			c.ModifiedAt = json.Number(fmt.Sprint(now.Unix()))
		}
		text, _ := json.Marshal(c) // it has only strings and a valid number
		texts = append(texts, string(text))
	}
	return texts
}

// spellings has the contents of records as they were sent. The records have no TTL, and a lower-case owner.
type spellings map[zones.Record]string

func spellingsIn(notes iter.Seq[update.Note]) spellings {
	sent := spellings{}
	for n := range notes {
		if n.Kind != update.Spellings {
			continue
		}
		for _, text := range n.Texts {
			if data, err := zones.ParseData(n.Type, text); err == nil {
				sent[zones.Record{Owner: n.Owner, Type: n.Type, RData: data}] = text
			}
		}
	}
	return sent
}

func (s spellings) contentOf(r zones.Record) string {
	if text, found := s[zones.Record{Owner: r.Owner.Lower(), Type: r.Type, RData: r.RData}]; found {
		return text
	}
	return contentOf(r)
}

// notes returns the notes of all RRsets.
func (z *Zone) notes() iter.Seq[update.Note] { return z.notesAt("") }

// notesAt returns the notes of a lower-case name. Sources have none.
func (z *Zone) notesAt(owner zones.Name) iter.Seq[update.Note] {
	if z.source != "" {
		return slices.Values([]update.Note{})
	}
	return z.view.zones.State().Notes(z.origin, owner)
}

// set is an RRset of a zone with its notes. Either may be missing.
type set struct {
	owner   zones.Name
	typ     uint16
	records []zones.Record
	notes   []update.Note
	source  string // only on a page
}

func (s *set) texts(kind update.NoteKind) []string {
	if i := slices.IndexFunc(s.notes, func(n update.Note) bool { return n.Kind == kind }); i >= 0 {
		return s.notes[i].Texts
	}
	return nil
}

// isEmpty reports whether the set has nothing to show. Spellings stay after a dynamic update has removed their records.
func (s *set) isEmpty() bool {
	return len(s.records)+len(s.texts(update.Comments))+len(s.texts(update.Disabled)) == 0
}

// rrset returns the set as clients have sent it.
func (s *set) rrset() RRset {
	out := RRset{Name: s.owner.String(), Type: zones.TypeName(s.typ), TTL: "0"}
	out.Comments, out.Records = []Comment{}, []Record{}
	for _, text := range s.texts(update.Comments) {
		var c Comment
		if json.Unmarshal([]byte(text), &c) == nil {
			out.Comments = append(out.Comments, c)
		}
	}

	sent := spellingsIn(slices.Values(s.notes))
	for _, r := range s.records {
		out.Records = append(out.Records, Record{Content: sent.contentOf(r)})
	}

	for _, text := range s.texts(update.Disabled) {
		position, rest, _ := strings.Cut(text, " ")
		ttl, content, _ := strings.Cut(rest, " ")
		at, _ := strconv.Atoi(position)
		if !slices.Contains(out.Records, Record{Content: content}) { // a dynamic update may have added it since
			out.Records = slices.Insert(out.Records, min(at, len(out.Records)), Record{Content: content, Disabled: true})
			out.TTL = json.Number(ttl)
		}
	}
	if len(s.records) > 0 {
		out.TTL = json.Number(fmt.Sprint(s.records[0].TTL))
	}
	return out
}
