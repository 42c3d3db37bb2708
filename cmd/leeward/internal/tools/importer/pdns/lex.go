package pdns

import (
	"fmt"
	"strings"
)

// token is a token of Lua.
type token struct {
	kind tokenKind
	text string // the token itself, or the content of a string
}

type tokenKind uint8

const (
	end tokenKind = iota
	name
	number
	text
	sign
)

func (t token) String() string {
	if t.kind == end {
		return "the end"
	}
	return fmt.Sprintf("%q", t.text)
}

// signs are the operators and punctuation of Lua, the longer ones first.
var signs = []string{"==", "~=", "<=", ">=", "..", "(", ")", "{", "}", "[", "]", ",", ";", "=", ".", ":", "+", "-", "*",
	"/", "%", "#", "<", ">", "^"}

// lex takes Lua apart into tokens.
func lex(code string) (all []token, err error) {
	for code != "" {
		c := code[0]
		size := 1
		switch {
		case c == ' ' || c == '\t' || c == '\n' || c == '\r':
		case strings.HasPrefix(code, "--"):
			if size, err = commentSize(code); err != nil {
				return nil, err
			}
		case c == '\'' || c == '"':
			var t string
			if t, size, err = quotedString(code); err != nil {
				return nil, err
			}
			all = append(all, token{text, t})
		case isLetter(c):
			size = len(code) - len(strings.TrimLeftFunc(code, func(r rune) bool { return r < 0x80 && (isLetter(byte(r)) || isDigit(byte(r))) }))
			all = append(all, token{name, code[:size]})
		case isDigit(c):
			size = len(code) - len(strings.TrimLeft(code, "0123456789."))
			all = append(all, token{number, code[:size]})
		default:
			s := signOf(code)
			if s == "" {
				return nil, fmt.Errorf("unexpected %q", code[:1])
			}
			size = len(s)
			all = append(all, token{sign, s})
		}
		code = code[size:]
	}
	return all, nil
}

// commentSize returns the size of the comment at the start of code. It ends with the line, unless it is in long
// brackets such as --[[ ]] or --[=[ ]=].
func commentSize(code string) (int, error) {
	inner, long := strings.CutPrefix(code, "--[")
	level := inner[:len(inner)-len(strings.TrimLeft(inner, "="))]
	if !long || !strings.HasPrefix(inner[len(level):], "[") {
		line, _, _ := strings.Cut(code, "\n")
		return len(line), nil
	}

	_, rest, closed := strings.Cut(code, "]"+level+"]")
	if !closed {
		return 0, fmt.Errorf("unclosed comment")
	}
	return len(code) - len(rest), nil
}

func isLetter(c byte) bool { return c == '_' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' }
func isDigit(c byte) bool  { return '0' <= c && c <= '9' }

func signOf(code string) string {
	for _, s := range signs {
		if strings.HasPrefix(code, s) {
			return s
		}
	}
	return ""
}

// quotedString returns the string at the start of code, and its size with the quotes.
func quotedString(code string) (string, int, error) {
	var b strings.Builder
	for i := 1; i < len(code); i++ {
		switch {
		case code[i] == code[0]:
			return b.String(), i + 1, nil
		case code[i] == '\\' && i+1 < len(code):
			if i++; !strings.Contains(`\'"`, code[i:i+1]) {
				return "", 0, fmt.Errorf("escape %s in a string", code[i-1:i+1])
			}
		}
		b.WriteByte(code[i])
	}
	return "", 0, fmt.Errorf("unclosed quote %s", code[:1])
}
