package geo

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"unicode"

	"leeward/steering"
)

// table reads a file with a heading, row by row.
type table struct {
	file      string
	separator byte // between cells; a blank stands for any number of blanks and tabs
	columns   []column
	heading   uint32 // its line

	rest  string // text after the present row
	lines uint32 // number of lines before rest
	cells []string
}

// maxTitles limits the lines above a heading.
const maxTitles = 100

// findTable returns the table below the first line that names a column for each of the needs. It returns nil if an
// entry comes first.
func findTable(text, file string, needs [][]role, isEntry func(line string) bool) *table {
	text = strings.TrimPrefix(text, "\ufeff")
	separators := ";\t,| "
	for above := uint32(0); text != "" && above < maxTitles; above++ {
		line, rest, _ := strings.Cut(text, "\n")
		if declared, ok := declaredSeparator(line); ok {
			separators = string(declared)
		}
		if isEntry(line) || slices.ContainsFunc(strings.FieldsFunc(line, isAnySeparator), isPrefix) {
			return nil
		}

		for _, separator := range []byte(separators) {
			t := &table{file: file, separator: separator, heading: above + 1, rest: text, lines: above}
			if t.readHeading(line) && t.has(needs) {
				return t
			}
		}
		text = rest
	}
	return nil
}

// declaredSeparator reads a line such as sep=; which Excel understands.
func declaredSeparator(line string) (byte, bool) {
	line = strings.Trim(line, "\"\r\n")
	const key = "sep="
	if len(line) != len(key)+1 || !strings.EqualFold(line[:len(key)], key) {
		return 0, false
	}
	return line[len(key)], true
}

func isAnySeparator(c rune) bool { return unicode.IsSpace(c) || strings.ContainsRune(`,;|"`, c) }

func isPrefix(word string) bool {
	_, err := netip.ParsePrefix(word)
	return err == nil
}

// readHeading takes the next row as the heading, and reports whether it can be one. A column of row numbers may have
// the name #.
func (t *table) readHeading(line string) bool {
	numbered := t.separator != ' ' && strings.HasPrefix(line, "#"+string(t.separator))
	if t.isComment(line) && !numbered || t.readRow() != nil || len(t.cells) > maxColumns {
		return false
	}

	if t.separator == ' ' {
		if strings.ContainsAny(stripComment(line, unicode.IsSpace), ",;|") {
			return false // these separate the cells, and the words in a cell are no columns
		}
		t.cells = slices.DeleteFunc(t.cells, func(cell string) bool { return cell == "" || t.isComment(cell) })
	}
	t.columns = columnsOf(t.cells)
	return true
}

func (t *table) has(needs [][]role) bool {
	return !slices.ContainsFunc(needs, func(oneOf []role) bool {
		return !slices.ContainsFunc(t.columns, func(c column) bool { return slices.Contains(oneOf, c.role) })
	})
}

func (t *table) isComment(line string) bool {
	line = strings.TrimLeft(line, " ")
	return strings.HasPrefix(line, "#") || strings.HasPrefix(line, ";") && t.separator != ';'
}

// eachRow calls do() for each row that has something in a column with a role. Errors get the file name and line number.
func (t *table) eachRow(do func(line uint32) error) error {
	if err := checkColumns(t.columns); err != nil {
		return lineError(t.file, t.heading, err)
	}

	filled := func(c column) bool { return c.role != unnamed && c.role != remark && t.cellAt(c.index) != "" }
	for t.rest != "" {
		line := t.lines + 1
		if t.isComment(t.rest) {
			_, t.rest, _ = strings.Cut(t.rest, "\n")
			t.lines++
			continue
		}

		err := t.readRow()
		if err == nil && slices.ContainsFunc(t.columns, filled) {
			err = do(line)
		}
		if err != nil {
			return lineError(t.file, line, err)
		}
	}
	return nil
}

// readRow reads the cells of the next row. A cell in quotes may have separators, doubled quotes and several lines
// (RFC 4180).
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
	comment := t.separator == ' ' && t.isComment(text)
	if comment {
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

// cellAt returns a cell of the present row without its comment, or "".
func (t *table) cellAt(index int) string {
	if index >= len(t.cells) {
		return ""
	}
	return strings.TrimSpace(stripComment(t.cells[index], unicode.IsSpace))
}

// cell returns the cell of the present row in the column with a role, or "".
func (t *table) cell(of role) string {
	for _, c := range t.columns {
		if c.role == of {
			return t.cellAt(c.index)
		}
	}
	return ""
}

// surplus returns the cells of the present row to the right of the heading, up to a comment.
func (t *table) surplus() string {
	last := len(t.columns) - 1
	if len(t.cells) <= len(t.columns) || t.cellAt(last) != t.cells[last] {
		return ""
	}
	return strings.TrimSpace(stripComment(strings.Join(t.cells[last+1:], " "), unicode.IsSpace))
}

// refuseSurplus returns an error if the present row has more cells than the heading, because then its cells may be in
// the wrong columns.
func (t *table) refuseSurplus() error {
	if more := t.surplus(); more != "" {
		return fmt.Errorf("%q is in no column of the heading in line %d: put cells that contain %q in quotes",
			steering.Cut(more), t.heading, t.separator)
	}
	return nil
}

// parseFile parses a file by the names of its columns if it has a table, and otherwise by their positions. Positions
// also count if the rows do not fit the heading, but are all valid without it.
func parseFile[T any](t *table, byName, byPosition func() (T, error)) (T, error) {
	if t == nil {
		return byPosition()
	}

	parsed, err := byName()
	if err == nil {
		return parsed, nil
	}
	if plain, other := byPosition(); other == nil {
		return plain, nil
	}
	return parsed, err
}
