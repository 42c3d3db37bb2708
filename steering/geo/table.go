package geo

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"unicode"
)

// table reads a file with a heading, row by row.
type table struct {
	file      string
	separator byte // between cells; a space stands for any number of spaces and tabs
	columns   []column
	heading   uint32 // line number of the heading
	missing   []need // required columns that the heading lacks

	rest  string // text after the current row
	lines uint32 // number of lines before rest
	cells []string
}

const (
	maxTitles  = 100     // lines above a heading
	maxHeading = 1 << 14 // octets of a heading or title
)

// findTable looks for a heading that has a column for each of the needs, and returns the table below it. The search
// ends at the first entry. If no line has all columns, it returns the table below the last line that comes close, or
// nil.
func findTable(text, file string, needs []need, isEntry func(line string) bool) (near *table) {
	text = strings.TrimPrefix(text, "\ufeff")
	separators := ";\t,| "

	for above := uint32(0); text != "" && above < maxTitles; above++ {
		line, rest, _ := strings.Cut(text, "\n")
		if declared, ok := declaredSeparator(line); ok {
			separators = string(declared)
		}
		if len(line) > maxHeading || isEntry(line) ||
			slices.ContainsFunc(strings.FieldsFunc(line, isAnySeparator), isPrefix) {
			break
		}

		for _, separator := range []byte(separators) {
			t := &table{file: file, separator: separator, heading: above + 1, rest: text, lines: above}
			if !t.readHeading(line) {
				continue
			}

			t.missing = slices.DeleteFunc(slices.Clone(needs), func(n need) bool { return t.has(n.roles...) })
			mayBeTitle := separator == ' ' && t.has(unnamed) // such as "Latency by prefix and colo"
			switch {
			case len(t.missing) == 0 && !mayBeTitle:
				return t
			case len(t.missing) == 0, len(t.missing) == 1 && !mayBeTitle && (near == nil || len(near.missing) > 0):
				near = t
			}
		}

		text = rest
	}

	return near
}

// declaredSeparator parses a line such as "sep=;", which tells Excel the separator.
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

// readHeading reads the next row as the heading, and reports whether it can be one. A heading may begin with #, as the
// name of a column of row numbers.
func (t *table) readHeading(line string) bool {
	numbered := t.separator != ' ' && strings.HasPrefix(line, "#"+string(t.separator))
	if t.isComment(line) && !numbered || t.readRow() != nil {
		return false
	}

	if t.separator == ' ' {
		if strings.ContainsAny(stripComment(line, unicode.IsSpace), ",;|") {
			return false // the line has another separator, so spaces do not separate its columns
		}
		t.cells = slices.DeleteFunc(t.cells, func(cell string) bool { return cell == "" || t.isComment(cell) })
	}

	t.columns = columnsOf(t.cells, columnNames())
	return true
}

// has reports whether a column has one of the roles.
func (t *table) has(roles ...role) bool {
	return slices.ContainsFunc(t.columns, func(c column) bool { return slices.Contains(roles, c.role) })
}

func (t *table) isComment(line string) bool {
	line = strings.TrimLeft(line, " ")
	return strings.HasPrefix(line, "#") || strings.HasPrefix(line, ";") && t.separator != ';'
}

// eachRow calls do for each row that has content in a column with a role. It adds the file name and line number to
// errors.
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

// parseFile calls byName if the heading has all required columns, and otherwise byPosition. If byName fails but
// byPosition succeeds, the result of byPosition is used.
func parseFile[T any](t *table, byName, byPosition func() (T, error)) (T, error) {
	if t == nil {
		return byPosition()
	}

	if len(t.missing) > 0 {
		parsed, err := byPosition()
		if err != nil {
			err = fmt.Errorf("%w (the heading in line %d has no column %s)", err, t.heading, t.missing[0].name)
		}
		return parsed, err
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
