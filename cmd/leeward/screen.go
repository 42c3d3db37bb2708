package main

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

// screen writes text for people. It wraps lines at its width, and uses colours only on terminals.
type screen struct {
	io.Writer
	width  int
	height int // 0: not a terminal
	colour bool
	calm   bool // no name is down, so yellow replaces red
}

// plainWidth is the width of output that is not a terminal.
const plainWidth = 80

// newScreen returns a screen for out. Its width comes from COLUMNS, from the terminal, or from the constant plainWidth. NO_COLOR
// (https://no-color.org) and a dumb terminal turn colours off.
func newScreen(out io.Writer) *screen {
	s := &screen{Writer: out, width: plainWidth}
	if file, ok := out.(*os.File); ok && term.IsTerminal(int(file.Fd())) {
		if width, height, err := term.GetSize(int(file.Fd())); err == nil && width > 0 {
			s.width, s.height = width, height
		}
		s.colour = os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
	}
	if columns, err := strconv.Atoi(os.Getenv("COLUMNS")); err == nil && columns > 0 {
		s.width = columns
	}
	return s
}

// colour is the parameter of a terminal's SGR sequence (ECMA-48).
type colour string

const (
	normal colour = ""
	bold   colour = "1"
	red    colour = "31"
	alarm  colour = "1;31"
	yellow colour = "33"
	green  colour = "32"
	violet colour = "35"
)

type coloured struct {
	text   string
	colour colour
}

// colourText returns text with the escape sequences for its colour.
func (s *screen) colourText(text string, c colour) string {
	if !s.colour || c == normal || text == "" {
		return text
	}
	if s.calm && c == red {
		c = yellow
	}
	return "\x1b[" + string(c) + "m" + text + "\x1b[0m"
}

// colourOf returns the colour of a verdict.
func colourOf(verdict steering.State) colour {
	switch verdict {
	case steering.Down:
		return red
	case steering.AtRisk:
		return yellow
	case steering.Drained:
		return violet
	case steering.Up:
		return green
	}
	return normal
}

// heading writes a heading after an empty line.
func (s *screen) heading(text string) { fmt.Fprintf(s, "\n%s\n", s.colourText(text, bold)) }

// item writes text after a mark, wrapped and indented.
func (s *screen) item(mark, text string, c colour) {
	for i, line := range wrap(text, s.width-utf8.RuneCountInString(mark)) {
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
