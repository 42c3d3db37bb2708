package output

import (
	"fmt"
	"io"
	"math"
	"strings"
	"unicode/utf8"

	"leeward/internal/util"
)

// Table writes rows in aligned columns. On a screen it wraps the last cell, or moves it to a new line if its longest word does not fit.
// If the first cell is too long for its column, the other cells begin on a new line.
type Table struct {
	out  io.Writer
	rows [][]Coloured
}

// NewTable returns a table with these column names.
func NewTable(out io.Writer, columns ...string) *Table {
	t := NewRows(out)
	head := util.Map(columns, func(name string) Coloured { return Coloured{strings.ToUpper(name), Bold} })
	t.rows = append(t.rows, head)
	return t
}

// NewRows returns a table without column names.
func NewRows(out io.Writer) *Table { return &Table{out: out} }

// BeginTable returns a table that follows an empty line.
func BeginTable(out io.Writer, columns ...string) *Table {
	fmt.Fprintln(out)
	return NewTable(out, columns...)
}

// Row adds a row. A cell is coloured text, or a value that is formatted as by fmt.Print.
func (t *Table) Row(cells ...any) {
	row := make([]Coloured, len(cells))
	for i, c := range cells {
		cell, ok := c.(Coloured)
		if !ok {
			cell.Text = fmt.Sprint(c)
		}
		cell.Text = strings.ReplaceAll(cell.Text, "\n", " ")
		row[i] = cell
	}
	t.rows = append(t.rows, row)
}

const (
	gap      = 2  // columns between two cells
	leastEnd = 24 // preferred minimum width of the last cell
	least    = 12 // minimum width of the first and the last cell
)

// End writes the table.
func (t *Table) End() {
	s, ok := t.out.(*Screen)
	if !ok {
		s = &Screen{Writer: t.out, Width: math.MaxInt32}
	}
	widths := t.widths(s.Width)
	for _, row := range t.rows {
		t.write(s, row, widths)
	}
}

// widths returns the width of each column except the last.
func (t *Table) widths(most int) []int {
	var widths []int
	last := 0
	for _, row := range t.rows {
		for i, c := range row[:len(row)-1] {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			if i > 0 {
				widths[i] = max(widths[i], utf8.RuneCountInString(c.Text))
			}
		}
		last = max(last, utf8.RuneCountInString(row[len(row)-1].Text))
	}
	if len(widths) == 0 {
		return widths
	}
	free := most - min(last, leastEnd) - gap
	for _, w := range widths[1:] {
		free -= w + gap
	}
	for _, row := range t.rows {
		if w := utf8.RuneCountInString(row[0].Text); len(row) > 1 && w <= max(free, least) {
			widths[0] = max(widths[0], w)
		}
	}
	return widths
}

// write writes a row.
func (t *Table) write(s *Screen, row []Coloured, widths []int) {
	var line strings.Builder
	at, start := 0, 0 // current column, and first column of the next cell
	for i, c := range row[:len(row)-1] {
		if c.Text != "" {
			line.WriteString(strings.Repeat(" ", max(0, start-at)) + s.colourText(c.Text, c.Colour))
			at = max(at, start) + utf8.RuneCountInString(c.Text)
		}
		if start += widths[i] + gap; i == 0 && at > widths[0] {
			fmt.Fprintln(s, line.String())
			line.Reset()
			at = 0
		}
	}
	last := row[len(row)-1]
	if word := longest(last.Text); at > 0 && start+word > s.Width {
		fmt.Fprintln(s, line.String())
		line.Reset()
		at, start = 0, max(0, s.Width-word)
	}
	for _, text := range wrap(last.Text, max(s.Width-start, least)) {
		if text != "" {
			line.WriteString(strings.Repeat(" ", max(0, start-at)) + s.colourText(text, last.Colour))
		}
		fmt.Fprintln(s, line.String())
		line.Reset()
		at = 0
	}
}
