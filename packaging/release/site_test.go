package main

import (
	"net/url"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"leeward/dnsserver/interop/testenv"
)

// siteFiles builds the site, and returns its directory and the content of its files.
func siteFiles(t *testing.T) (dir string, content map[string]string) {
	testenv.Tool(t, "mkdocs")
	dir, content = t.TempDir(), map[string]string{}
	files, err := buildSite("../..", dir)
	if err != nil {
		t.Fatal(err)
	}

	for _, f := range files {
		text, err := os.ReadFile(f.path)
		if err != nil {
			t.Fatal(err)
		}
		content[f.name] = string(text)
	}
	return dir, content
}

// The pages load only files of the site, and their links lead to files and anchors that exist.
func TestSiteLinks(t *testing.T) {
	_, content := siteFiles(t)
	link := regexp.MustCompile(`<(\w+) [^>]*(?:href|src|action)="([^"#]*)#?([^"]*)"`)
	for name, text := range content {
		if path.Ext(name) != ".html" {
			continue
		}

		for _, m := range link.FindAllStringSubmatch(text, -1) {
			tag, to, anchor := m[1], path.Join(path.Dir(name), m[2]), m[3]
			if tag == "a" && strings.HasPrefix(m[2], "https://") {
				continue
			}
			if m[2] == "" {
				to = name
			}
			if target, ok := content[to]; !ok || anchor != "" && !strings.Contains(target, ` id="`+anchor+`"`) {
				t.Errorf("%s: %s leads to nothing in the site", name, m[0])
			}
		}
	}
}

// A browser that opens the site as local files finds the answer to a question among the first three results.
func TestSiteSearch(t *testing.T) {
	testenv.Long(t)
	chromium := testenv.Tool(t, "chromium")
	dir, _ := siteFiles(t)

	for question, want := range map[string]string{
		"how do I check a page that needs a password?":     "guides/checks.html#a-page-that-needs-a-password",
		"no other node is heard, though the configuration": "running/troubleshooting.html#nodes-are-missing",
		"dns.limit.burst": "reference/configuration.html#node-dns",
	} {
		address := "file://" + filepath.Join(dir, "search.html") + "?q=" + url.QueryEscape(question)
		shown, err := exec.Command(chromium, "--headless", "--no-sandbox", "--user-data-dir="+t.TempDir(),
			"--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND", "--dump-dom", address).Output()
		if err != nil {
			t.Fatal(err)
		}

		_, results, _ := strings.Cut(string(shown), `<ol id="results">`)
		results, _, _ = strings.Cut(results, "</ol>")
		first := strings.Join(regexp.MustCompile(`href="[^"]*"`).FindAllString(results, 3), " ")
		if !strings.Contains(first, want) {
			t.Errorf("%q finds %s, want %s", question, first, want)
		}
	}
}
