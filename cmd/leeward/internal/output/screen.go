// Package output writes text for people: wrapped lines, tables, times, and the status of a node.
package output

import (
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"unicode/utf8"

	"golang.org/x/term"

	"leeward/steering"
)

// Screen writes text for people. It wraps lines at its width, and uses colours only on terminals.
type Screen struct {
	io.Writer
	Width  int
	Height int // 0: not a terminal
	colour bool
	calm   bool // no name is down, so yellow replaces red
}

// PlainWidth is the width of output that is not a terminal.
const PlainWidth = 80

// NewScreen returns a screen for out. Its width comes from COLUMNS, from the terminal, or from the constant PlainWidth. NO_COLOR
// (https://no-color.org) and a dumb terminal turn colours off.
func NewScreen(out io.Writer) *Screen {
	s := &Screen{Writer: out, Width: PlainWidth}
	if file, ok := out.(*os.File); ok && term.IsTerminal(int(file.Fd())) {
		if width, height, err := term.GetSize(int(file.Fd())); err == nil && width > 0 {
			s.Width, s.Height = width, height
		}
		s.colour = os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
	}
	if columns, err := strconv.Atoi(os.Getenv("COLUMNS")); err == nil && columns > 0 {
		s.Width = columns
	}
	return s
}

// Colour is the parameter of a terminal's SGR sequence (ECMA-48).
type Colour string

// The colours of text.
const (
	Normal Colour = ""
	Bold   Colour = "1"
	Red    Colour = "31"
	Alarm  Colour = "1;31"
	Yellow Colour = "33"
	Green  Colour = "32"
	Violet Colour = "35"
)

// Coloured is a table cell with a colour.
type Coloured struct {
	Text   string
	Colour Colour
}

// colourText returns text with the escape sequences for its colour.
func (s *Screen) colourText(text string, c Colour) string {
	if !s.colour || c == Normal || text == "" {
		return text
	}
	if s.calm && c == Red {
		c = Yellow
	}
	return "\x1b[" + string(c) + "m" + text + "\x1b[0m"
}

// colourOf returns the colour of a verdict.
func colourOf(verdict steering.State) Colour {
	switch verdict {
	case steering.Down:
		return Red
	case steering.AtRisk:
		return Yellow
	case steering.Drained:
		return Violet
	case steering.Up:
		return Green
	}
	return Normal
}

// Heading writes a heading after an empty line.
func (s *Screen) Heading(text string) { fmt.Fprintf(s, "\n%s\n", s.colourText(text, Bold)) }

// Item writes text after a mark, wrapped and indented.
func (s *Screen) Item(mark, text string, c Colour) {
	for i, line := range wrap(text, s.Width-utf8.RuneCountInString(mark)) {
		if i > 0 {
			mark = strings.Repeat(" ", utf8.RuneCountInString(mark))
		}
		fmt.Fprintln(s, s.colourText(mark+line, c))
	}
}

// longest returns the length of the longest word in text.
func longest(text string) (length int) {
	for word := range strings.FieldsSeq(text) {
		length = max(length, utf8.RuneCountInString(word))
	}
	return length
}

// wrap breaks text at spaces into lines of at most width columns. Longer words get their own line.
func wrap(text string, width int) (lines []string) {
	if utf8.RuneCountInString(text) <= width {
		return []string{text}
	}
	line, used := "", 0
	for word := range strings.FieldsSeq(text) {
		long := utf8.RuneCountInString(word)
		if used > 0 && used+1+long > width {
			lines, line, used = append(lines, line), "", 0
		}
		if used > 0 {
			line, used = line+" ", used+1
		}
		line, used = line+word, used+long
	}
	return append(lines, line)
}

// Refresh replaces the page on a terminal. If the page is too long, Refresh omits the last lines, because the worst problems come
// first.
func Refresh(out io.Writer, height int, page string) error {
	if height == 0 {
		_, err := fmt.Fprintln(out, page)
		return err
	}
	lines := strings.Split(strings.TrimSuffix(page, "\n"), "\n")
	if more := len(lines) - (height - 1); more > 0 {
		lines = append(lines[:height-2], fmt.Sprintf("... %d more lines", more+1))
	}
	const home, clearLine, clearBelow = "\x1b[H", "\x1b[K\n", "\x1b[J"
	_, err := io.WriteString(out, home+strings.Join(lines, clearLine)+clearLine+clearBelow)
	return err
}
