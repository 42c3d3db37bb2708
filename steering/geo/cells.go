package geo

import (
	"errors"
	"fmt"
	"strings"
	"unicode"

	"leeward/internal/util"
)

// readRow reads the cells of the next row. A cell in quotes may contain separators, doubled quotes and line breaks (RFC
// 4180).
func (t *table) readRow() error {
	blanks, ends := strings.Replace(" \t\r", string(t.separator), "", 1), string(t.separator)+"\n"
	if t.separator == ' ' {
		blanks, ends = " \t\r", " \t\r\n"
	}

	t.cells = t.cells[:0]
	t.lines++
	for {
		cell, err := t.readCell(blanks, ends)
		if err != nil {
			return err
		}
		t.cells = append(t.cells, strings.TrimSpace(cell))

		if t.rest == "" {
			return nil
		}
		end := t.rest[0]
		if t.rest = t.rest[1:]; end == '\n' {
			return nil
		}
	}
}

// readCell reads up to the end of a cell.
func (t *table) readCell(blanks, ends string) (string, error) {
	text := strings.TrimLeft(t.rest, blanks)
	if t.separator == ' ' && t.isComment(text) {
		ends = "\n"
	}

	if !strings.HasPrefix(text, `"`) {
		end := strings.IndexAny(text, ends)
		if end < 0 {
			end = len(text)
		}
		t.rest = text[end:]
		return text[:end], nil
	}

	end := 0
	for strings.HasPrefix(text[end:], `"`) { // a doubled quote closes the cell and opens it again
		length := strings.IndexByte(text[end+1:], '"')
		if length < 0 {
			return "", errors.New("a quote is not closed")
		}
		end += length + len(`""`)
	}

	t.lines += uint32(strings.Count(text[:end], "\n"))
	if t.rest = text[end:]; t.separator != ' ' {
		t.rest = strings.TrimLeft(t.rest, blanks)
	}
	if t.rest != "" && strings.IndexByte(ends, t.rest[0]) < 0 {
		return "", errors.New("text follows a closing quote: is another quote missing?")
	}
	return text[1 : end-1], nil
}

// cellAt returns a cell of the current row without its comment, or "".
func (t *table) cellAt(index int) string {
	if index >= len(t.cells) {
		return ""
	}
	return strings.TrimSpace(stripComment(t.cells[index], unicode.IsSpace))
}

// cell returns the cell of the current row in the column with the given role, or "".
func (t *table) cell(of role) string {
	for _, c := range t.columns {
		if c.role == of {
			return t.cellAt(c.index)
		}
	}
	return ""
}

// surplus returns the text of the current row's extra cells: those for which the heading has no column. A trailing
// comment is removed.
func (t *table) surplus() string {
	last := len(t.columns) - 1
	if len(t.cells) <= len(t.columns) || t.cellAt(last) != t.cells[last] {
		return ""
	}
	return strings.TrimSpace(stripComment(strings.Join(t.cells[last+1:], " "), unicode.IsSpace))
}

// refuseSurplus returns an error if the current row has more cells than the heading, because then its cells may be in
// the wrong columns.
func (t *table) refuseSurplus() error {
	if more := t.surplus(); more != "" {
		return fmt.Errorf("%q is in no column of the heading in line %d: put cells that contain %q in quotes",
			util.Cut(more), t.heading, t.separator)
	}
	return nil
}
