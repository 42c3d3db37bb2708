package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"go.yaml.in/yaml/v3"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/config"
	"leeward/zones"
	"leeward/zones/lint"
)

func isConfiguration(b block, pages map[string]string) bool {
	key, _, _ := strings.Cut(b.text, ":")
	return regexp.MustCompile("\n\\| `" + regexp.QuoteMeta(key) + "[.`]").MatchString(pages["reference/configuration.md"])
}

// checkConfiguration loads a block. It must give no warning, either.
func checkConfiguration(t *testing.T, b block, pages map[string]string) error {
	cfg, err := loadWithExample(t, b.text, pages)
	if err == nil && len(cfg.Warnings) > 0 {
		err = errors.New(strings.Join(cfg.Warnings, "\n"))
	}
	return err
}

// loadWithExample loads the complete example of the manual with further keys. It creates the secrets that they name,
// and completes a hash that ends in dots.
func loadWithExample(t *testing.T, keys string, pages map[string]string) (*config.Config, error) {
	example, err := findBlock(pages, "reference/configuration.md", "witnesses:")
	if err != nil {
		return nil, err
	}
	keys = regexp.MustCompile(`\b[0-9a-f]+\.\.\.`).ReplaceAllString(keys, strings.Repeat("ab", 32))
	base := strings.NewReplacer("name: ns1-ams", "name: ns2-ams", "cluster:\n", "cluster:\n  voters: [ns2-ams]\n")
	text, err := mergeYAML(base.Replace(example.text), keys)
	if err != nil {
		return nil, err
	}

	dir, files := t.TempDir(), map[string]string{"leeward.yaml": text}
	for _, m := range regexp.MustCompile(`(secret_|key_|url_|\{)file: ?([\w.-]+)`).FindAllStringSubmatch(text, -1) {
		if files[m[2]] = cluster.NewKey(); m[1] == "url_" {
			files[m[2]] = "https://example.net/"
		}
	}
	for i, m := range regexp.MustCompile(`([\w/]*K([\w.]+)\+013\+\d+)\.private`).FindAllStringSubmatch(text, -1) {
		key := &dns.DNSKEY{Flags: dns.ZONE + uint16(1-min(i, 1)), Protocol: 3, Algorithm: dns.ECDSAP256SHA256}
		key.Hdr = dns.RR_Header{Name: m[2], Rrtype: dns.TypeDNSKEY, Class: dns.ClassINET}
		private, err := key.Generate(256)
		if err != nil {
			return nil, err
		}
		files[m[1]+".key"], files[m[1]+".private"] = key.String()+"\n", key.PrivateKeyString(private)
	}

	for name, content := range files {
		file := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(content), 0o600)); err != nil {
			return nil, err
		}
	}
	return config.Load(config.Options{File: filepath.Join(dir, "leeward.yaml")})
}

// mergeYAML adds keys to a configuration, as a person would. Values and lists replace those that are there.
func mergeYAML(base, keys string) (string, error) {
	var to, from yaml.Node
	if err := errors.Join(yaml.Unmarshal([]byte(base), &to), yaml.Unmarshal([]byte(keys), &from)); err != nil {
		return "", err
	}
	mergeNodes(to.Content[0], from.Content[0])
	text, err := yaml.Marshal(&to)
	return string(text), err
}

func mergeNodes(to, from *yaml.Node) {
	if to.Kind != yaml.MappingNode || from.Kind != yaml.MappingNode {
		*to = *from
		return
	}

	to.Style = 0 // one key on a line, so that comments fit
	values := map[string]*yaml.Node{}
	for pair := range slices.Chunk(to.Content, 2) {
		values[pair[0].Value] = pair[1]
	}
	for pair := range slices.Chunk(from.Content, 2) {
		if value := values[pair[0].Value]; value != nil {
			mergeNodes(value, pair[1])
		} else {
			to.Content = append(to.Content, pair...)
		}
	}
}

func isZoneText(b block) bool {
	return b.language == "" && regexp.MustCompile(`^\S+ +(\d+ +)?IN +[A-Z]+ `).MatchString(b.text)
}

// checkZoneText checks a block as a part of a zone, in the network of the complete example.
func checkZoneText(t *testing.T, b block, pages map[string]string) error {
	const head = "$TTL 300\n@ SOA ns1.example.net. hostmaster 1 2h 1h 2w 5m\n@ NS ns1.example.net.\n@ NS ns2.example.net.\n"
	file := filepath.Join(t.TempDir(), "zone")
	cfg, err := loadWithExample(t, "{}", pages)
	if err := errors.Join(err, os.WriteFile(file, []byte(head+b.text), 0o600)); err != nil {
		return err
	}

	source := zones.Source{Origin: "\x07example\x03com\x00", File: file, Network: cfg.Network}
	_, findings, err := lint.Check(source, time.Now(), lint.Beside{})
	for _, f := range findings {
		if f.Severity == lint.Error || f.Lint == "steer-place" || f.Lint == "steer-outside" { // others are about what the block omits
			err = errors.Join(err, errors.New(strings.Join(f.Lines(), "\n")))
		}
	}
	return err
}

// TestDocumentedCalls checks each call of leeward in the manual, also in the text and in blocks that no test can run.
func TestDocumentedCalls(t *testing.T) {
	pages, err := readManual()
	if err != nil {
		t.Fatal(err)
	}

	const before = `(?m)(?:^|[(;|&'] *|\b(?:if|until|then|do|sudo|-exec) |go run \./cmd/|/usr/bin/)`
	inBlock := regexp.MustCompile(before + `leeward((?: +(?:"[^"\n]*"|[^\s"'();|&<>#]+))+)`)
	inText := regexp.MustCompile("`leeward ([^`|;&<>]+)")
	calls := 0
	for name, text := range pages {
		for _, b := range blocksOf(name, text) {
			for _, m := range inBlock.FindAllStringSubmatch(strings.ReplaceAll(b.text, "\\\n", " "), -1) {
				if calls++; checkCall(m[1], true) != nil {
					t.Errorf("%s: leeward%s: %v", b, m[1], checkCall(m[1], true))
				}
			}
		}
		for _, m := range inText.FindAllStringSubmatch(text, -1) {
			if err := checkCall(m[1], false); err != nil {
				t.Errorf("%s: leeward %s: %v", name, m[1], err)
			}
		}
	}

	if calls < 50 {
		t.Errorf("only %d calls in the blocks", calls)
	}
	for _, wrong := range []string{"statos", "zone rolback a", "drain colo:a --because x", "status now", "drain a --for soon"} {
		if checkCall(wrong, true) == nil {
			t.Errorf("leeward %s is accepted", wrong)
		}
	}
}

// checkCall checks the command and the flags of a call. If it is complete, it also checks values and arguments.
func checkCall(call string, complete bool) error {
	cmd, args, err := rootCommand().Find(regexp.MustCompile(`"[^"]*"|\S+`).FindAllString(call, -1))
	if err != nil {
		return err
	}

	cmd.InitDefaultHelpFlag()
	if complete {
		return errors.Join(cmd.ParseFlags(args), cmd.ValidateArgs(cmd.Flags().Args()))
	}

	if len(args) > 0 && cmd.HasSubCommands() && isSmallWord(args[0]) {
		if err := cmd.ValidateArgs(args[:1]); err != nil {
			return err
		}
	}
	for _, arg := range args {
		name, isFlag := strings.CutPrefix(strings.Trim(arg, "[]"), "--")
		if name, _, _ = strings.Cut(name, "="); isFlag && name != "" && cmd.Flag(name) == nil {
			return fmt.Errorf("%s has no flag --%s", cmd.CommandPath(), name)
		}
	}
	return nil
}

// isSmallWord reports whether a word can be a command, unlike a placeholder or a flag.
func isSmallWord(word string) bool { return 'a' <= word[0] && word[0] <= 'z' }
