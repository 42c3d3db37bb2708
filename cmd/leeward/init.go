package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/admin"
	"leeward/cmd/leeward/internal/config"
)

func initCommand() *cobra.Command {
	var dir, notify, domain, from string
	cmd := &cobra.Command{
		Use:   "init DOMAIN ADDRESS...",
		Short: "Write the files for a name or a domain with failover between your servers",
		Long: `Write a configuration, a zone and a gossip key for servers that are both web servers and name servers. Then print
the next commands, a token for the console, which records to enter where, and how to go back.

A name such as www.example.com moves alone: the domain and its mail stay at your DNS hoster. A registered domain such
as example.com moves whole. The Public Suffix List tells the two apart. If it is wrong for you, give --domain: the zone
at your hoster, or DOMAIN again to move it whole.

With --from, a whole domain keeps the records in your hoster's export. The domain itself and www get the addresses of
your servers. Each change is printed.

Give one ADDRESS for each server. Clients get the first server whose web site works. Join the IPv4 and IPv6 addresses of
one server with a comma. If a server is behind NAT, add its private address in the same way.

With --notify, Leeward tells you of outages by mail, on your phone or in a chat: see docs/reference/notifications.md.

On a terminal, init asks for missing arguments, and then also where to notify you. If one of the files exists, it
writes nothing.`,
		Example: `  leeward init www.example.com 192.0.2.10 198.51.100.20                               keep the DNS hoster
  leeward init example.com 192.0.2.10 198.51.100.20 --from export.txt                 move a domain that is in use
  leeward init example.com 192.0.2.10,2001:db8:1::10 198.51.100.20,2001:db8:2::20     with IPv6
  leeward init example.com 192.0.2.10,10.0.0.5 198.51.100.20 --out dns                the first is behind NAT`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				if _, err := parseDomain(args[0]); err != nil {
					return usageError{err}
				}
			}
			if len(args) < 2 && term.IsTerminal(int(os.Stdin.Fd())) {
				in := bufio.NewScanner(os.Stdin)
				if args = askMissing(in, cmd.ErrOrStderr(), args); len(args) > 1 && notify == "" {
					notify = askReceiver(in, cmd.ErrOrStderr())
				}
			}
			if err := argCount(2, anyNumber)(cmd, args); err != nil {
				return err
			}
			s, err := parseSetup(args[0], domain, args[1:])
			if err != nil {
				return usageError{err}
			}

			if err := config.CheckReceiver(notify); notify != "" && err != nil {
				return usageError{fmt.Errorf("--notify %w", err)}
			}
			s.notify = notify
			if from != "" {
				if s.export, err = s.readExport(from); err != nil {
					return usageError{err}
				}
			}
			s.token, s.tokenHash = admin.NewToken()

			files := []newFile{
				{name: "leeward.yaml", text: s.configuration()},
				{name: "gossip.key", text: cluster.NewKey() + "\n", secret: true},
			}
			files = append(files, s.zoneFiles()...)
			if notify != "" {
				files = append(files, newFile{name: notifyFile, text: notify + "\n", secret: true})
			}
			if err := createAll(dir, files); err != nil {
				return err
			}

			for _, f := range files {
				fmt.Fprintf(cmd.OutOrStdout(), "wrote %s\n", filepath.Join(dir, f.name))
			}
			if s.export != nil {
				for _, change := range s.export.Changes {
					fmt.Fprintln(cmd.OutOrStdout(), change)
				}
			}
			s.printSteps(cmd.OutOrStdout(), dir, hostAddresses())
			warn(cmd.ErrOrStderr(), s.warnings())
			return nil
		},
	}
	cmd.Flags().StringVar(&dir, "out", ".", "`DIRECTORY` to write into")
	cmd.Flags().StringVar(&domain, "domain", "", "the `ZONE` that has DOMAIN today (default: the registered domain)")
	cmd.Flags().StringVar(&from, "from", "", "`FILE` that your DNS hoster has exported, with the records of the domain")
	cmd.Flags().StringVar(&notify, "notify", "", "`URL` to notify of outages, such as ntfy://ntfy.sh/TOPIC")
	return cmd
}

// askMissing asks for the addresses, and for the domain if args is empty. It repeats a question after a wrong answer.
// If the input ends early, it returns args as they were.
func askMissing(lines *bufio.Scanner, out io.Writer, args []string) []string {
	all := args
	for {
		switch len(all) {
		case 0:
			fmt.Fprint(out, "One name, such as www.example.com, or a whole domain, such as example.com: ")
		case 1:
			fmt.Fprint(out, "Address of the primary server: ")
		default:
			fmt.Fprint(out, "Address of a standby server, or Enter if there is no other: ")
		}
		if !lines.Scan() {
			fmt.Fprintln(out)
			return args
		}

		words := strings.Fields(strings.ReplaceAll(lines.Text(), ", ", ","))
		if len(words) == 0 && len(all) > 1 {
			return all
		}
		if with := slices.Concat(all, words); len(words) > 0 {
			if _, err := parseSetup(with[0], "", with[1:]); err != nil {
				fmt.Fprintln(out, err)
			} else {
				all = with
			}
		}
	}
}

// askReceiver asks for the URL to notify, until the answer is valid or empty.
func askReceiver(lines *bufio.Scanner, out io.Writer) string {
	fmt.Fprint(out, `Where do you want to learn of outages? For example:
  ntfy://ntfy.sh/TOPIC
  smtp://USER:PASSWORD@HOST:587/?from=ADDRESS&to=ADDRESS
  telegram://TOKEN@telegram?chats=CHAT
`)
	for {
		fmt.Fprint(out, "URL, or Enter for none: ")
		if !lines.Scan() {
			fmt.Fprintln(out)
			return ""
		}

		url := strings.TrimSpace(lines.Text())
		err := config.CheckReceiver(url)
		if url == "" || err == nil {
			return url
		}
		fmt.Fprintln(out, "This", err)
	}
}

// newFile is a file that init writes.
type newFile struct {
	name, text string
	secret     bool
}

// createAll creates all files in a directory, or none.
func createAll(dir string, files []newFile) (err error) {
	var existing []string
	for _, f := range files {
		if _, err := os.Lstat(filepath.Join(dir, f.name)); err == nil {
			existing = append(existing, filepath.Join(dir, f.name))
		}
	}
	if len(existing) > 0 {
		advice := "Choose another directory with --out"
		if isConfigDirectory(dir) {
			advice += ", or move the example of the package away: mv " + defaultConfig + " " + defaultConfig + ".old"
		}
		return usageError{fmt.Errorf("nothing was written, because init never overwrites a file: %s\n%s",
			strings.Join(existing, ", "), advice)}
	}

	var made []string
	for _, f := range files {
		path := filepath.Join(dir, f.name)
		if made, err = makeDirectory(made, filepath.Dir(path)); err == nil {
			made, err = f.create(made, path)
		}
		if err != nil {
			for _, path := range slices.Backward(made) {
				err = errors.Join(err, os.Remove(path))
			}
			return fmt.Errorf("nothing was written: %w", err)
		}
	}
	return nil
}

func isConfigDirectory(dir string) bool {
	abs, err := filepath.Abs(dir)
	return err == nil && abs == filepath.Dir(defaultConfig)
}

// makeDirectory creates a directory and its parents, and appends the new ones to made. Whatever the umask is, the
// server's user can read them.
func makeDirectory(made []string, dir string) ([]string, error) {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
		return made, err
	}

	made, err := makeDirectory(made, filepath.Dir(dir))
	if err == nil {
		err = os.Mkdir(dir, 0o755)
	}
	if err != nil {
		return made, err
	}
	return append(made, dir), os.Chmod(dir, 0o755)
}

// create creates the file, and appends it to made. Only the owner can read a secret, and the group leeward if root has
// written it.
func (f newFile) create(made []string, path string) ([]string, error) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return made, err
	}

	if !f.secret {
		err = file.Chmod(0o644)
	} else if group, missing := user.LookupGroup("leeward"); missing == nil && os.Geteuid() == 0 {
		if gid, invalid := strconv.Atoi(group.Gid); invalid == nil && file.Chown(-1, gid) == nil {
			err = file.Chmod(0o640)
		}
	}
	if err == nil {
		_, err = file.WriteString(f.text)
	}
	return append(made, path), errors.Join(err, file.Close())
}

// shellWord quotes a word for a shell, if necessary.
func shellWord(word string) string {
	special := func(r rune) bool { return r < 0x80 && !isLetterOrDigit(r) && !strings.ContainsRune("-_./:@", r) }
	if !strings.ContainsFunc(word, special) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
