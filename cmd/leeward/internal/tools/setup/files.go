package setup

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/zlib"
	"encoding/base64"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/term"

	"leeward/cmd/leeward/internal/config"
	"leeward/cmd/leeward/internal/node/share"
	"leeward/cmd/leeward/internal/state"
	"leeward/cmd/leeward/internal/tools/change"
	"leeward/internal/util"
)

const (
	configName = "leeward.yaml"
	keyName    = "gossip.key"
)

// IsConfigDirectory reports whether dir has the configuration of the installed server.
func IsConfigDirectory(dir string) bool {
	abs, err := filepath.Abs(dir)
	return err == nil && abs == filepath.Dir(config.InstalledFile)
}

// file is a file in the directory of the configuration. The names of its fields are part of the secret line.
type file struct {
	Name, Text string
	Mode       fs.FileMode
}

func (f file) isZone() bool { return filepath.Ext(f.Name) == ".zone" }

const public, secret fs.FileMode = 0o644, 0o640

// createAll creates all files in a directory, or none. After a kill, each is whole, and the first exists only if all do.
func createAll(dir string, files []file) (err error) {
	var existing []string
	for _, f := range files {
		if _, err := os.Lstat(filepath.Join(dir, f.Name)); err == nil && f.Name != state.NewFile {
			existing = append(existing, filepath.Join(dir, f.Name))
		}
	}
	if len(existing) > 0 {
		return change.Refuse("nothing was written, because init never overwrites a file: %s\n"+
			"Choose another directory with --out, or use --install", strings.Join(existing, ", "))
	}

	var made []string
	for _, f := range slices.Backward(files) {
		path := filepath.Join(dir, f.Name)
		if made, err = change.MakeDirectory(made, filepath.Dir(path)); err == nil {
			err = util.ReplaceFile(path, util.UniqueName, f.fill)
		}
		if err != nil {
			for _, path := range slices.Backward(made) {
				err = errors.Join(err, os.Remove(path))
			}
			return fmt.Errorf("nothing was written: %w", err)
		}
		made = append(made, path)
	}
	return nil
}

func (f file) fill(to *os.File) error {
	_, err := to.WriteString(f.Text)
	return errors.Join(err, f.permit(to.Name()))
}

// readShared returns the configuration in dir, followed by the files there that it names, except zones.
func readShared(dir string) ([]file, error) {
	names, files := []string{configName}, []file{}
	for i := 0; i < len(names); i++ {
		path := filepath.Join(dir, names[i])
		info, err := os.Stat(path)
		if i > 0 && (err != nil || !info.Mode().IsRegular() || !filepath.IsLocal(names[i]) || filepath.Ext(path) == ".zone") {
			continue
		}
		text, unread := os.ReadFile(path)
		if err := cmp.Or(err, unread); err != nil {
			return nil, err
		}

		if files = append(files, file{names[i], string(text), info.Mode()}); i == 0 {
			for _, word := range regexp.MustCompile(`#.*|[^\s"',{}\[\]]+`).FindAllString(string(text), -1) {
				word = filepath.Clean(strings.TrimPrefix(word, dir+"/"))
				names = util.AppendNew(names, word, config.NextKeyFile(word))
				pair := strings.TrimSuffix(strings.TrimSuffix(word, ".key"), ".private") // a DNSSEC key has two files
				if _, err := os.Stat(filepath.Join(dir, pair+".private")); err == nil {
					names = util.AppendNew(names, pair+".private", pair+".key")
				}
			}
		}
	}
	return files, nil
}

// The secret line has no zones: they would be out of date when a host needs them again.
const (
	linePrefix = "leeward-join:"
	mostInLine = 1 << 20 // octets, packed or not
	lineLife   = 24 * time.Hour
)

// dated appends the time at which the files were current.
func dated(files []file, at time.Time) []file {
	return append(files, file{Name: "date", Text: at.UTC().Format(time.DateTime)})
}

// withoutDate returns the files of a line, and whether they are older than a line may be.
func withoutDate(files []file) (_ []file, isOld bool) {
	last := len(files) - 1
	at, err := time.Parse(time.DateTime, files[last].Text)
	return files[:last], err != nil || time.Since(at) > lineLife
}

// Line returns the secret line with the present files of a host.
func Line(h change.Host) (string, error) { return Installer{Host: h}.line(time.Now()) }

func (h Installer) line(date time.Time) (string, error) {
	files, err := readShared(h.directory())
	if err == nil {
		_, err = h.load(h.directory())
	}
	if err != nil {
		return "", err
	}

	files[0].Text = share.WithoutHostOnly(files[0].Text)
	line := pack(dated(files, date))
	if len(line) >= mostInLine || unpack(line) == nil {
		return "", errors.New("the files are too large for a line: copy them, and run there: leeward join --copied")
	}
	return line, nil
}

func pack(files []file) string {
	var packed bytes.Buffer
	w, _ := zlib.NewWriterLevel(&packed, zlib.BestCompression) // the level is valid
	_ = gob.NewEncoder(w).Encode(files)                        // a buffer does not fail
	w.Close()
	return linePrefix + base64.RawURLEncoding.EncodeToString(packed.Bytes())
}

// unpack returns the files of the line in a text, or nil. The checksum of zlib shows whether it is whole.
func unpack(text string) (files []file) {
	pastes := strings.Split(strings.Join(strings.Fields(text), ""), linePrefix)
	text = pastes[len(pastes)-1] // a double click selects no prefix
	packed, _ := base64.RawURLEncoding.DecodeString(regexp.MustCompile(`^[\w-]*`).FindString(text))
	r, err := zlib.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil
	}

	plain, err := io.ReadAll(io.LimitReader(r, mostInLine))
	if err != nil || gob.NewDecoder(bytes.NewReader(plain)).Decode(&files) != nil || len(files) < 2 ||
		files[0].Name != configName || slices.ContainsFunc(files, func(f file) bool { return !filepath.IsLocal(f.Name) }) {
		return nil
	}
	return files
}

// readLine reads the secret line, which may be wrapped. A terminal is read raw: else it would cut a line at 4096 octets.
func readLine(in *os.File, prompt io.Writer) ([]file, error) {
	before, err := term.MakeRaw(int(in.Fd()))
	if err == nil {
		defer term.Restore(int(in.Fd()), before)
		fmt.Fprint(prompt, "Paste the secret line, which is not shown. Then press Enter until it is checked.\r\n")
	}

	var text []byte
	for r, ended := bufio.NewReader(io.LimitReader(in, mostInLine)), false; !ended; {
		c, err := r.ReadByte()
		const ctrlC, ctrlD = 3, 4
		if c == ctrlC {
			break
		}

		// What follows an early end would go to the shell. One empty line is no end: terminals paste CRLF as two CRs.
		isBreak := c == '\r' || c == '\n'
		isEmpty := isBreak && bytes.HasSuffix(text, []byte{c, c})
		if ended = err != nil || c == ctrlD || before != nil && isEmpty; ended || isBreak {
			if files := unpack(string(text)); files != nil {
				fmt.Fprint(prompt, "The line is complete.\r\n")
				return files, nil
			}
		}
		text = append(text, c)
	}
	return nil, change.Refuse("the secret line is missing, cut or changed. %s", printAgain)
}

const printAgain = "To get the line, run this on the other host: leeward join --print"
