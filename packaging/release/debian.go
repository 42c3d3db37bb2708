package main

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

const copyrightHead = `Leeward, an authoritative DNS server
Copyright 2026 The Leeward authors

Licensed under the Apache License, Version 2.0. On Debian systems its text is in
/usr/share/common-licenses/Apache-2.0.

%s
The program contains these modules, each under its own licence.
`

// debianFiles returns the files that Debian's policy requires besides those of an archive.
func (s *source) debianFiles(files []file) ([]file, error) {
	licences, err := s.copyright(files)
	if err != nil {
		return nil, err
	}
	copyright := filepath.Join(s.dir, "copyright")
	if err := os.WriteFile(copyright, []byte(licences), 0o644); err != nil {
		return nil, err
	}

	return []file{
		{name: "copyright", path: copyright},
		{name: "lintian-overrides", path: filepath.Join(s.files(), "packaging", "debian", "lintian-overrides")},
	}, nil
}

// copyright returns the licences of Leeward and of all modules in an archive as one text.
func (s *source) copyright(files []file) (string, error) {
	notice, err := os.ReadFile(filepath.Join(s.files(), "NOTICE"))
	if err != nil {
		return "", err
	}
	_, credits, _ := strings.Cut(string(notice), "\n\n") // the head repeats the first paragraph

	var out strings.Builder
	fmt.Fprintf(&out, copyrightHead, credits)
	for _, f := range slices.SortedFunc(slices.Values(files), byName) {
		name, ok := strings.CutPrefix(f.name, "licences/")
		if !ok {
			continue
		}
		text, err := os.ReadFile(f.path)
		if err != nil {
			return "", err
		}
		fmt.Fprintf(&out, "\n%s\n%s\n\n%s", strings.Repeat("-", 79), path.Dir(name), shortLicence(string(text)))
	}
	return out.String(), nil
}

// shortLicence replaces a licence that every Debian system has by its path.
func shortLicence(text string) string {
	if strings.Contains(text, "Apache License") && strings.Contains(text, "TERMS AND CONDITIONS") {
		return "Licensed under the Apache License, Version 2.0: /usr/share/common-licenses/Apache-2.0.\n"
	}

	isWhole := strings.Count(text, "\n") > 100
	if !isWhole || !strings.Contains(strings.ToLower(text), "mozilla public license") {
		return text
	}

	var owners strings.Builder
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "Copyright") {
			owners.WriteString(line)
		}
	}
	return owners.String() +
		"Licensed under the Mozilla Public License, Version 2.0: /usr/share/common-licenses/MPL-2.0.\n"
}
