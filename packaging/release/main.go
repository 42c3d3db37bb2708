// Command release builds the files of a release. For each system it writes a bill of materials, and an archive with the
// program, manual pages, completions, examples and licences. Linux also gets a Debian package and an rpm. One more
// archive has the manual as a site, for which mkdocs must be installed. SHA256SUMS has the checksums of all files.
//
//	go run ./packaging/release --out dist
//
// It builds a commit in a temporary clone. Builds are reproducible: the same commit and Go release always give the same bytes.
package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// target is an operating system and architecture.
type target struct{ os, arch string }

func (t target) String() string { return t.os + "-" + t.arch }

// targets returns the systems that releases support.
func targets() []target {
	return []target{
		{"linux", "amd64"}, {"linux", "arm64"},
		{"freebsd", "amd64"}, {"freebsd", "arm64"},
		{"darwin", "amd64"}, {"darwin", "arm64"},
	}
}

// options says which files to build.
type options struct {
	targets []target
	bom     bool
	site    bool
}

func main() {
	out := flag.String("out", "dist", "`directory` to create")
	commit := flag.String("commit", "HEAD", "commit to build")
	only := flag.String("only", "", "systems to build for, such as linux-amd64,linux-arm64 (default: all)")
	bom := flag.Bool("bom", true, "write bills of materials (downloads the tool for it)")
	site := flag.Bool("site", true, "write the manual as a site (needs mkdocs)")
	flag.Parse()
	if flag.NArg() > 0 {
		fmt.Fprintf(os.Stderr, "release: unexpected argument %q\n", flag.Arg(0))
		os.Exit(2)
	}
	chosen, err := choose(*only)
	if err == nil {
		err = release(*commit, *out, options{targets: chosen, bom: *bom, site: *site})
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

// choose returns the targets that a comma-separated list names, or all targets if the list is empty.
func choose(names string) ([]target, error) {
	if names == "" {
		return targets(), nil
	}
	var chosen []target
	for name := range strings.SplitSeq(names, ",") {
		at := slices.IndexFunc(targets(), func(t target) bool { return t.String() == name })
		if at < 0 {
			return nil, fmt.Errorf("unknown system %q (supported: %v)", name, targets())
		}
		chosen = append(chosen, targets()[at])
	}
	return chosen, nil
}

// release writes all files to a temporary directory, and renames it to out when it is complete.
func release(commit, out string, o options) error {
	if _, err := os.Stat(out); err == nil {
		return fmt.Errorf("%s exists: remove it, or choose another directory with --out", out)
	}
	out, err := filepath.Abs(out)
	if err != nil {
		return err
	}
	temporary, err := os.MkdirTemp(filepath.Dir(out), ".release-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temporary)
	progress("cloning %s", commit)
	src, err := checkOut(commit)
	if err != nil {
		return err
	}
	defer os.RemoveAll(src.dir)
	progress("building manual pages and completions")
	common, err := src.commonFiles()
	if err != nil {
		return err
	}
	if o.site {
		if err := src.releaseSite(temporary); err != nil {
			return err
		}
	}
	for _, t := range o.targets {
		if err := src.releaseTarget(temporary, t, common, o.bom); err != nil {
			return fmt.Errorf("%s: %w", t, err)
		}
	}
	if err := writeSums(temporary); err != nil {
		return err
	}
	if err := os.Chmod(temporary, 0o755); err != nil {
		return err
	}
	return os.Rename(temporary, out)
}

// releaseTarget writes the archive for one system, its packages, and its bill of materials.
func (s *source) releaseTarget(out string, t target, common []file, bom bool) error {
	progress("building for %s", t)
	program, err := s.build(t)
	if err != nil {
		return err
	}
	if err := mustBeStatic(program, t); err != nil {
		return err
	}
	licences, err := s.licences(program)
	if err != nil {
		return err
	}
	files := slices.Concat([]file{{name: "leeward", path: program, program: true}}, common, licences)
	name := fmt.Sprintf("leeward-%s-%s", s.version, t)
	archive := filepath.Join(out, name+".tar.gz")
	if err := writeArchive(archive, name, s.time, files); err != nil {
		return err
	}
	fmt.Println(filepath.Base(archive))
	if t.os == "linux" {
		if err := s.releasePackages(out, t, files); err != nil {
			return err
		}
	}
	if !bom {
		return nil
	}
	progress("writing the bill of materials for %s", t)
	return s.writeBOM(filepath.Join(out, name+".cdx.json"), program)
}

// progress reports a step of a long build. Standard output has only the names of archives.
func progress(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) }
