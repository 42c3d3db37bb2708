package edit

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"leeward/cmd/leeward/internal/config"
)

// Mask hides the secrets in versions of a configuration. Equal secrets get the same number, so a difference still
// shows which has changed.
type Mask struct {
	mayShow func(path string) bool
	comment *regexp.Regexp // a comment that may have a former secret
	numbers map[string]int
}

// NewMask returns a mask that has seen no secret yet.
func NewMask() *Mask {
	signs := []string{
		`\b(?:` + strings.Join(config.SecretNames(), "|") + `)["']?:`, // a key
		`://`,          // a URL
		`["'][\w-]+: `, // a header
		`[\w/+=-]{24}`, // a token
	}
	return &Mask{
		mayShow: config.MayShow(),
		comment: regexp.MustCompile(`(?m)(?:^|[ \t])#.*(?:` + strings.Join(signs, "|") + `).*`),
		numbers: map[string]int{},
	}
}

// Hide returns a text without its secrets. It fails if the text is no YAML.
func (m *Mask) Hide(text string) (string, error) {
	y := NewYAML(text)
	if y.err != nil {
		return "", y.err
	}

	var shown strings.Builder
	at := 0
	for _, s := range m.secretsIn(y, "", y.root) {
		if s.from >= at {
			shown.WriteString(y.text[at:s.from] + m.label(y.text[s.from:s.to]))
			at = s.to
		}
	}
	shown.WriteString(y.text[at:])

	return m.comment.ReplaceAllStringFunc(shown.String(), func(comment string) string {
		return comment[:strings.IndexByte(comment, '#')] + "# " + m.label(comment)
	}), nil
}

func (m *Mask) label(secret string) string {
	if m.numbers[secret] == 0 {
		m.numbers[secret] = len(m.numbers) + 1
	}
	return fmt.Sprintf("(secret %d)", m.numbers[secret])
}

// secretsIn returns where the secrets below a node are, in the order of the text.
func (m *Mask) secretsIn(y *YAML, path string, n *yaml.Node) (list []span) {
	if n.Kind == yaml.ScalarNode && !isEmpty(n) && !m.mayShow(path) {
		return []span{{y.start(n), y.endOfScalar(n)}}
	}

	for _, c := range childrenOf(n) {
		list = append(list, m.secretsIn(y, strings.TrimPrefix(path+"."+c.step, "."), c.value)...)
	}
	return list
}

// endOfScalar is like end, also for a scalar with a tag, or of several lines. It may return a later offset.
func (y *YAML) endOfScalar(n *yaml.Node) int {
	start := y.start(n)
	isPlain := n.Style == 0 && strings.HasPrefix(y.text[start:], n.Value)
	if isPlain || slices.Contains([]yaml.Style{yaml.DoubleQuotedStyle, yaml.SingleQuotedStyle}, n.Style) {
		return y.end(n)
	}

	at := start
	for word := range strings.FieldsSeq(n.Value) {
		found := strings.Index(y.text[at:], word)
		if found < 0 {
			return len(y.text) - len("\n")
		}
		at += found + len(word)
	}
	return at
}
