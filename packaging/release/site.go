package main

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// releaseSite writes the archive with the manual as a site.
func (s *source) releaseSite(out string) error {
	progress("building the site")
	files, err := buildSite(s.files(), filepath.Join(s.dir, "site"))
	if err != nil {
		return err
	}

	name := fmt.Sprintf("leeward-%s-manual", s.version)
	if err := writeArchive(filepath.Join(out, name+".tar.gz"), name, s.time, files); err != nil {
		return err
	}
	fmt.Println(name + ".tar.gz")
	return nil
}

// buildSite builds the manual of a repository into a directory, and returns the files to publish.
func buildSite(repository, dir string) ([]file, error) {
	if _, err := output(repository, "mkdocs", "build", "--strict", "--site-dir", dir); err != nil {
		return nil, err
	}

	// MkDocs copies the Go file that is among the pages. Its sitemap has no addresses, and the time of the build.
	files, err := filesBelow(dir, "")
	files = slices.DeleteFunc(files, func(f file) bool {
		return strings.HasSuffix(f.name, ".go") || strings.HasPrefix(f.name, "sitemap.")
	})
	for _, name := range []string{"LICENSE", "NOTICE"} {
		files = append(files, file{name: name, path: filepath.Join(repository, name)})
	}
	return files, err
}
