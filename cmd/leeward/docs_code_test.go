package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// TestDocumentedCode checks that the Go files and the names of Go code in the manual exist.
func TestDocumentedCode(t *testing.T) {
	pages, err := readManual()
	if err != nil {
		t.Fatal(err)
	}

	code := indexCode(t, os.DirFS("../.."))
	for name, text := range pages {
		for _, missing := range code.missingFrom(name, text) {
			t.Errorf("%s names %s, which the source does not have", name, missing)
		}
	}
}

func TestMissingCodeIsFound(t *testing.T) {
	code := indexCode(t, fstest.MapFS{
		"zones/set.go":      {Data: []byte("package zones; type Set struct{ byName int }; func (*Set) Changed() {}")},
		"zones/set_test.go": {Data: []byte("package zones; func TestSet() {}; func BenchmarkFind() {}")},

		"cmd/leeward/internal/node/run.go": {Data: []byte("package node; func loop() { var oldName int } // isOld")},
	})

	for _, c := range []struct{ page, text, want string }{
		{"guides/a.md", "`set.go`, `zones/set.go`, `~/node/run.go`, `TestSet -n 2`, `MemoryMax`", ""},
		{"guides/a.md", "`et.go`, `node/set.go`, `TestSe -n 2`, `zones.Get`", "et.go, node/set.go, TestSe, zones.Get"},
		{"guides/a.md", "go test -run 'Set$|Gone' -bench Find\n`go test -run xxx -bench Set`", "Gone, Set"},
		{"internals/a.md", "`Set`, `Set.byName`, `zones.Set.Changed`, `s.Changed(a)`, `zones.hold`, `GOGC`", ""},
		{"internals/a.md", "`isOld`, `oldName`, `node.Set`, `s.Add(a)`", "isOld, oldName, node.Set, Add"},
		{"internals/a.md", "`loop` in `~/node/run.go`, `Set` in `zones`, `race` in `.ci/run`", ""},
		{"internals/a.md", "`loop` in\n`set.go`, `Set` in `~/node`", "loop in set.go, Set in ~/node"},
	} {
		if got := strings.Join(code.missingFrom(c.page, c.text), ", "); got != c.want {
			t.Errorf("%s with %q: got %q, want %q", c.page, c.text, got, c.want)
		}
	}
}

// codeIndex has the names that each Go file declares, such as zones.Set.Changed, by the path of the file.
type codeIndex map[string][]string

func indexCode(t *testing.T, root fs.FS) codeIndex {
	t.Helper()
	code := codeIndex{}
	err := fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", "node_modules", "testdata"}, entry.Name()):
			return fs.SkipDir
		case path.Ext(name) != ".go":
			return nil
		}

		text, err := fs.ReadFile(root, name)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		code[name] = declaredNames(file.Name.Name, file)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return code
}

// declaredNames returns the names that a file or a type declares outside functions, each after its owner and a dot.
func declaredNames(owner string, node ast.Node) (names []string) {
	add := func(owner string, idents ...*ast.Ident) {
		for _, ident := range idents {
			names = append(names, owner+"."+ident.Name)
		}
	}

	ast.Inspect(node, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			add(ownerOfFunc(owner, n), n.Name)
		case *ast.TypeSpec:
			add(owner, n.Name)
			names = append(names, declaredNames(owner+"."+n.Name.Name, n.Type)...)
		case *ast.ValueSpec:
			add(owner, n.Names...)
		case *ast.Field:
			add(owner, n.Names...)
		default:
			return true
		}
		return false
	})
	return names
}

// ownerOfFunc returns the package of a function, or the package and the type of a method.
func ownerOfFunc(pkg string, f *ast.FuncDecl) string {
	if f.Recv != nil {
		for n := range ast.Preorder(f.Recv.List[0].Type) {
			if ident, ok := n.(*ast.Ident); ok {
				return pkg + "." + ident.Name
			}
		}
	}
	return pkg
}

// missingFrom returns the code that a page names, and that does not exist. Pages for users also quote the names of
// other programs, such as MemoryMax, so the last two rows apply only to the internals.
//
//	the page has                   which must be
//	`zones/store.go`               the end of the path of a file
//	`TestWorlds`, `zones.Store`    declared
//	-run Worlds, -bench Judge      a part of the name of a test, or of a benchmark
//	`answerNow`, `f.Add(kind)`     declared
//	`loop` in `daemon/run.go`      declared in that file or package
func (c codeIndex) missingFrom(page, text string) []string {
	isInternal := path.Dir(page) == "internals"
	missing := slices.Concat(c.missingFiles(text), c.missingNames(text, isInternal), c.missingTests(text))
	if isInternal {
		missing = append(missing, c.misplacedNames(text)...)
	}
	return missing
}

func (c codeIndex) missingFiles(text string) (missing []string) {
	for _, m := range regexp.MustCompile("`([~\\w/-]+\\.go)`").FindAllStringSubmatch(text, -1) {
		if len(c.at(m[1])) == 0 {
			missing = append(missing, m[1])
		}
	}
	return missing
}

func (c codeIndex) missingNames(text string, isInternal bool) (missing []string) {
	// A name may follow a variable of one letter, and may have arguments or flags.
	quoted := regexp.MustCompile("`(?:[a-z]?\\.)?([\\w.]*[A-Z][a-z][\\w.]*)(?:`|\\(| -)")
	for _, m := range quoted.FindAllStringSubmatch(text, -1) {
		name := m[1]
		pkg, _, _ := strings.Cut(name, ".")
		isTest := strings.HasPrefix(name, "Test") || strings.HasPrefix(name, "Benchmark")
		isOurs := isInternal || isTest || len(c.at(pkg)) > 0
		if isOurs && !c.declares(name) {
			missing = append(missing, name)
		}
	}
	return missing
}

func (c codeIndex) missingTests(text string) (missing []string) {
	prefixes := map[string]string{"run": "Test", "bench": "Benchmark"}
	for _, m := range regexp.MustCompile(` -(run|bench) '?(\^?[A-Z][\w|^$]*)`).FindAllStringSubmatch(text, -1) {
		for pattern := range strings.SplitSeq(m[2], "|") {
			selects := regexp.MustCompile(pattern).MatchString
			isSelected := func(declared string) bool {
				_, name, _ := strings.Cut(declared, ".")
				return strings.HasPrefix(name, prefixes[m[1]]) && selects(name)
			}
			if !c.has(isSelected) {
				missing = append(missing, pattern)
			}
		}
	}
	return missing
}

func (c codeIndex) misplacedNames(text string) (missing []string) {
	for _, m := range regexp.MustCompile("`([\\w.]+)`\\sin\\s`([^`]+)`").FindAllStringSubmatch(text, -1) {
		if files := c.at(m[2]); len(files) > 0 && !files.declares(m[1]) {
			missing = append(missing, m[1]+" in "+m[2])
		}
	}
	return missing
}

// at returns the files whose path or directory has a given end. As in the manual, ~ is cmd/leeward/internal.
func (c codeIndex) at(end string) codeIndex {
	end = "/" + strings.Replace(end, "~", "cmd/leeward/internal", 1)
	found := codeIndex{}
	for file, names := range c {
		if strings.HasSuffix("/"+file, end) || strings.HasSuffix("/"+path.Dir(file), end) {
			found[file] = names
		}
	}
	return found
}

// declares reports whether a name exists. It may lack its package and its type.
func (c codeIndex) declares(name string) bool {
	end := "." + name
	return c.has(func(declared string) bool { return declared == name || strings.HasSuffix(declared, end) })
}

func (c codeIndex) has(matches func(declared string) bool) bool {
	for _, names := range c {
		if slices.ContainsFunc(names, matches) {
			return true
		}
	}
	return false
}
