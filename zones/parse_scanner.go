package zones

import (
	"strings"

	"leeward/zones/internal/rdata"
)

// scanner splits a zone file into entries, and entries into words (RFC 1035 section 5.1).
type scanner struct {
	file string // for errors
	text string // ends in \n
	at   int
	line int // current line, from 1
}

// entry is a directive or a record in a zone file.
type entry struct {
	line            int  // number of its first line
	inheritsOwner   bool // it starts with a blank, so it has the owner of the previous entry
	words           []rdata.Word
	text            string // from the start of its first line to the end of its last
	comment         string // the first comment that directly follows a word; if there is none, the first comment
	commentAttached bool   // the comment directly follows a word
	nonASCII        bool   // a word without quotes has a character that is not ASCII
	multiline       bool   // a quoted word spans several lines
}

// Effects of a byte in a word without quotes.
const (
	wordByte uint8 = iota
	wordEnd
	escapeByte
	nonASCIIByte
)

// byteClass maps each byte to its effect in a word without quotes.
var byteClass = func() (does [256]uint8) {
	for c := range does {
		switch {
		case strings.IndexByte(" \t\n;()\"", byte(c)) >= 0:
			does[c] = wordEnd
		case c == '\\':
			does[c] = escapeByte
		case c >= 0x80:
			does[c] = nonASCIIByte
		}
	}
	return does
}()

// next reads the next entry into e, and reuses the memory of e. At the end of the text it returns false. After an
// error, the next call continues with the next entry that has an owner.
func (s *scanner) next(e *entry) (more bool, err error) {
	*e = entry{words: e.words[:0]}
	from, depth, open := s.at, 0, scanner{}

	for s.at < len(s.text) {
		switch s.text[s.at] {
		case ' ', '\t':
			s.at++
		case '\n':
			s.at++
			s.line++
			switch {
			case depth > 0:
			case len(e.words) > 0:
				e.text = s.text[from : s.at-1]
				return true, nil
			default:
				from = s.at
			}
		case ';':
			s.comment(e)
		case '(':
			if depth == 0 {
				open = *s
			}
			depth++
			s.at++
		case ')':
			if depth == 0 {
				return true, s.skipFault(*s, ")", "closing parenthesis without an opening one")
			}
			depth--
			s.at++
		default:
			if len(e.words) == 0 {
				e.line, e.inheritsOwner = s.line, strings.Trim(s.text[from:s.at], "(") != ""
			}
			if err := s.readWord(e); err != nil {
				return true, err
			}
		}
	}

	if depth > 0 {
		return true, s.skipFault(open, "(", "not closed")
	}
	return false, nil
}

// comment skips a comment.
func (s *scanner) comment(e *entry) {
	end := s.at + strings.IndexByte(s.text[s.at:], '\n')
	cut := len(e.words) > 0 && byteClass[s.text[s.at-1]] != wordEnd
	if e.comment == "" || cut && !e.commentAttached {
		e.comment, e.commentAttached = s.text[s.at:end], cut
	}
	s.at = end
}

// readWord appends the next word to the entry.
func (s *scanner) readWord(e *entry) error {
	if s.text[s.at] == '"' {
		return s.readQuoted(e)
	}

	end := s.at
	for ; byteClass[s.text[end]] != wordEnd; end++ {
		switch byteClass[s.text[end]] {
		case escapeByte:
			if s.text[end+1] != '\n' {
				end++
			}
		case nonASCIIByte:
			e.nonASCII = true
		}
	}

	e.words = append(e.words, rdata.Word{Text: s.text[s.at:end], Line: s.line - e.line})
	s.at = end
	return nil
}

// readQuoted appends a quoted word, which may have several lines. It returns an error if other text directly follows a
// word of several lines. Then a quote is probably missing, and the records on these lines would be lost.
func (s *scanner) readQuoted(e *entry) error {
	end, lines := s.at+1, 0
	for ; end < len(s.text) && s.text[end] != '"'; end++ {
		if s.text[end] == '\\' {
			end++
		}
		if s.text[end] == '\n' {
			lines++
		}
	}

	if end >= len(s.text) || lines > 0 && (s.text[end+1] == '"' || byteClass[s.text[end+1]] != wordEnd) {
		return s.skipFault(*s, `"`, "not closed")
	}

	e.words = append(e.words, rdata.Word{Text: s.text[s.at+1 : end], Quoted: true, Line: s.line - e.line})
	e.multiline = e.multiline || lines > 0
	s.at, s.line = end+1, s.line+lines
	return nil
}

// skipFault returns an error about an opening token, and continues at the next line that starts with an owner.
func (s *scanner) skipFault(open scanner, token, reason string) error {
	*s = open
	for s.at < len(s.text) {
		s.at += 1 + strings.IndexByte(s.text[s.at:], '\n')
		s.line++
		if s.at < len(s.text) && strings.IndexByte(" \t\n;)", s.text[s.at]) < 0 {
			break
		}
	}

	return filePosition{s.file, open.line}.fault(token, reason)
}
