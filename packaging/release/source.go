package main

import (
	"bytes"
	"debug/buildinfo"
	"debug/elf"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"
)

// source is a clone of the repository at one commit.
type source struct {
	dir     string // temporary directory with the clone in src, and built files beside it
	version string
	time    time.Time // time of the commit
}

func (s *source) files() string { return filepath.Join(s.dir, "src") }

// checkOut clones the repository of the working directory, because a clone has no uncommitted files. The compiler also records the
// commit of a clone, but not that of a linked worktree.
func checkOut(commit string) (*source, error) {
	dir, err := os.MkdirTemp("", "leeward-release-")
	if err != nil {
		return nil, err
	}
	s := &source{dir: dir}
	if err := s.fill(commit); err != nil {
		os.RemoveAll(dir)
		return nil, err
	}
	return s, nil
}

func (s *source) fill(commit string) error {
	revision, err := output("", "git", "rev-parse", "--verify", commit+"^{commit}")
	if err != nil {
		return err
	}
	repository, err := output("", "git", "rev-parse", "--path-format=absolute", "--git-common-dir")
	if err != nil {
		return err
	}
	if _, err := output("", "git", "clone", "--quiet", "--shared", "--no-checkout", repository, s.files()); err != nil {
		return err
	}
	if _, err := output(s.files(), "git", "checkout", "--quiet", "--detach", revision); err != nil {
		return err
	}
	seconds, err := output(s.files(), "git", "show", "--no-patch", "--format=%ct", revision)
	if err != nil {
		return err
	}
	unix, err := strconv.ParseInt(seconds, 10, 64)
	if err != nil {
		return err
	}
	s.time = time.Unix(unix, 0).UTC()
	return nil
}

// build builds the program for a system, independent of paths, time and environment of this machine.
func (s *source) build(t target) (string, error) {
	program := filepath.Join(s.dir, t.String(), "leeward")
	cmd := exec.Command("go", "build", "-trimpath", "-buildvcs=true", "-ldflags=-s -w", "-o", program, "./cmd/leeward")
	cmd.Dir = s.files()
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+t.os, "GOARCH="+t.arch, "GOAMD64=v1", "GOARM64=v8.0",
		"GOFLAGS=", "GOEXPERIMENT=", "GOWORK=off", "GOTOOLCHAIN=local", "GOFIPS140=off")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build: %w\n%s", err, out)
	}
	return program, nil
}

// mustBeStatic returns an error if a program for Linux or FreeBSD needs a loader or a library. On macOS, all programs need the system
// library.
func mustBeStatic(program string, t target) error {
	if t.os == "darwin" {
		return nil
	}
	f, err := elf.Open(program)
	if err != nil {
		return err
	}
	defer f.Close()
	if libraries, err := f.ImportedLibraries(); err == nil && len(libraries) > 0 {
		return fmt.Errorf("not static: it needs %v", libraries)
	}
	for _, p := range f.Progs {
		if p.Type == elf.PT_INTERP {
			return fmt.Errorf("not static: it needs a loader")
		}
	}
	return nil
}

// commonFiles returns the files that are the same for all systems: manual pages and completions, which the program writes, and
// files of the repository. It also sets s.version to the version that the program reports.
func (s *source) commonFiles() ([]file, error) {
	program, err := s.build(target{runtime.GOOS, runtime.GOARCH})
	if err != nil {
		return nil, err
	}
	reply, err := output("", program, "version", "--json")
	if err != nil {
		return nil, err
	}
	var build struct{ Version, Commit string }
	if err := json.Unmarshal([]byte(reply), &build); err != nil || build.Commit == "" {
		return nil, fmt.Errorf("the program does not know its commit: %s", reply)
	}
	s.version = build.Version
	if _, err := output("", program, "manual", filepath.Join(s.dir, "made", "man")); err != nil {
		return nil, err
	}
	for shell, name := range map[string]string{"bash": "leeward", "zsh": "_leeward", "fish": "leeward.fish"} {
		script, err := output("", program, "completion", shell)
		if err != nil {
			return nil, err
		}
		path := filepath.Join(s.dir, "made", "completions", shell, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return nil, err
		}
		if err := os.WriteFile(path, []byte(script+"\n"), 0o644); err != nil {
			return nil, err
		}
	}
	files, err := filesBelow(filepath.Join(s.dir, "made"), "")
	if err != nil {
		return nil, err
	}
	pages, _ := fs.Glob(os.DirFS(s.files()), "*.md") // only a bad pattern is an error
	for _, name := range append(pages, "LICENSE", "NOTICE") {
		files = append(files, file{name: name, path: filepath.Join(s.files(), name)})
	}
	for _, name := range []string{"prometheus/leeward.rules.yml", "grafana/leeward.json"} {
		files = append(files, file{name: name, path: filepath.Join(s.files(), "packaging", name)})
	}
	for _, dir := range []string{"docs", "examples", "packaging/systemd", "packaging/etc"} {
		more, err := filesBelow(filepath.Join(s.files(), dir), filepath.Base(dir)+"/")
		if err != nil {
			return nil, err
		}
		for _, f := range more {
			ext := filepath.Ext(f.name) // Go files only embed the documentation
			if ext != ".go" && ext != ".gitignore" {
				files = append(files, f)
			}
		}
	}
	return files, nil
}

// filesBelow returns all files below a directory, with a prefix for their names in the archive.
func filesBelow(dir, prefix string) ([]file, error) {
	var files []file
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		name, err := filepath.Rel(dir, path)
		files = append(files, file{name: prefix + filepath.ToSlash(name), path: path})
		return err
	})
	return files, err
}

// licences returns the licence files of all modules in a program, which must be distributed with it.
func (s *source) licences(program string) ([]file, error) {
	info, err := buildinfo.ReadFile(program)
	if err != nil {
		return nil, err
	}
	var files []file
	for _, m := range info.Deps {
		dir, err := output(s.files(), "go", "list", "-m", "-f", "{{.Dir}}", m.Path)
		if err != nil {
			return nil, err
		}
		found := 0
		for _, pattern := range []string{"LICENSE*", "LICENCE*", "COPYING*", "NOTICE*", "PATENTS"} {
			paths, _ := filepath.Glob(filepath.Join(dir, pattern)) // the pattern is valid
			for _, path := range paths {
				files = append(files, file{name: "licences/" + m.Path + "/" + filepath.Base(path), path: path})
			}
			found += len(paths)
		}
		if found == 0 {
			return nil, fmt.Errorf("module %s has no licence file in its top directory", m.Path)
		}
	}
	golang, err := output(s.files(), "go", "env", "GOROOT")
	return append(files, file{name: "licences/go/LICENSE", path: filepath.Join(golang, "LICENSE")}), err
}

// output runs a program and returns its output without the last line break.
func output(dir, name string, args ...string) (string, error) {
	cmd := exec.Command(name, args...)
	cmd.Dir = dir
	out, err := cmd.Output()
	if exit, ok := err.(*exec.ExitError); ok {
		return "", fmt.Errorf("%s %s: %w\n%s", name, args[0], err, exit.Stderr)
	}
	return strings.TrimRight(string(out), "\n"), err
}

// runTool builds a Go program, which is given as PACKAGE@VERSION, runs it in a directory, and returns its output.
func runTool(dir, tool string, args ...string) ([]byte, error) {
	cmd := exec.Command("go", append([]string{"run", "-trimpath", tool}, args...)...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "GOFLAGS=", "CGO_ENABLED=0")
	var stderr strings.Builder
	cmd.Stderr = &stderr

	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s", tool, err, stderr.String())
	}
	return out, nil
}

// bomTool writes software bills of materials (SBOM) in the CycloneDX format. It is not in go.mod because of its many dependencies.
const bomTool = "github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod@v1.10.0"

// writeBOM writes the bill of materials of a program: its modules with versions, checksums and licences. To be reproducible, it has no
// serial number and no time.
func (s *source) writeBOM(path, program string) error {
	out, err := runTool(s.dir, bomTool, "bin", "-json", "-output-version", "1.6", "-noserial", "-notimestamp", "-std",
		"-licenses", "-assert-licenses", "-version", s.version, program)
	if err != nil {
		return fmt.Errorf("bill of materials: %w", err)
	}
	bom, err := withoutTool(out)
	if err != nil {
		return fmt.Errorf("bill of materials: %w", err)
	}
	return os.WriteFile(path, bom, 0o644)
}

// withoutTool removes the checksums of the tool from a bill of materials, because they depend on the machine.
func withoutTool(text []byte) ([]byte, error) {
	var bom map[string]any
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&bom); err != nil {
		return nil, err
	}
	metadata, _ := bom["metadata"].(map[string]any)
	tools, _ := metadata["tools"].([]any)
	if len(tools) != 1 {
		return nil, fmt.Errorf("%d tools in metadata.tools, expected 1", len(tools))
	}
	tool, ok := tools[0].(map[string]any)
	if !ok {
		return nil, fmt.Errorf("unexpected value in metadata.tools: %v", tools[0])
	}
	delete(tool, "hashes")
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	err := encoder.Encode(bom)
	return out.Bytes(), err
}
