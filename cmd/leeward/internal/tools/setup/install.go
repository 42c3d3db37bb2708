package setup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/miekg/dns"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/admin"
	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/config"
	"leeward/cmd/leeward/internal/config/derive"
	"leeward/cmd/leeward/internal/serving/follow"
	"leeward/cmd/leeward/internal/state"
	"leeward/internal/util"
	"leeward/steering"
	"leeward/zones"
	"leeward/zones/journal"
)

// Installer puts files into service on this host. It needs root.
type Installer struct {
	Directory string       // of the configuration
	Addresses []netip.Addr // of this host
	Out       io.Writer

	replaces []string // files that may change; the former ones are kept as NAME.old
}

// Init installs the files of a plan on its primary, and returns what to do on the other hosts. A second run keeps the
// secrets and witnesses of the first, because the other hosts have them.
func (h Installer) Init(ctx context.Context, s Plan, resolvers []netip.AddrPort) (next string, err error) {
	if p := s.hosts[0]; len(among(h.Addresses, p.v4, p.v6, p.local)) == 0 {
		return "", Refusal{fmt.Errorf("this host does not have the address %s: run init on the primary. Behind NAT, "+
			`give each server with the address that "ip address" shows there, as in %[1]s,10.0.0.5`, p.addresses()[0])}
	}
	s.key, s.notify = cmp.Or(h.text(keyName), s.key), strings.Replace(s.notify, "https://ntfy.sh/", "ntfy://ntfy.sh/", 1)
	if h.text(notifyFile) != s.notify+"\n" {
		h.replaces = []string{notifyFile}
	}
	if m := regexp.MustCompile(`first_token_sha256: "(\w+)"`).FindStringSubmatch(h.text(configName)); m != nil {
		s.token, s.tokenHash = "", m[1]
		s.repeated = true
		s.witnesses = witnessesIn(h.text(configName))
		s.asIn05 = h.hasFilesOf05(s)
	} else {
		s.FindWitnesses(ctx, resolvers)
	}

	if err := h.install(ctx, s.primaryFiles(h.text(keyName) == "")); err != nil {
		return "", err
	}
	if s.printNotes(h.Out); len(s.hosts) == 1 {
		return "1. Open port 53 for UDP and TCP.\n" + s.delegation(2), nil
	}
	written, err := os.Stat(h.path(configName))
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%s\nOn each standby, run \"leeward join\", and paste this secret line:\n%s\n%s",
		firewall, pack(dated(s.sharedFiles(), written.ModTime())), LastStep), nil
}

// hasFilesOf05 reports whether this host has the files that release 0.5 writes for a plan.
func (h Installer) hasFilesOf05(s Plan) bool {
	s.asIn05 = true
	zone := s.zoneFiles()[0]
	return h.text(zone.Name) == zone.Text && withoutHostOnly(h.text(configName)) == s.configuration()
}

// Join installs the files of a secret line or, if they were copied, those in the directory.
func (h Installer) Join(ctx context.Context, in *os.File, copied bool) (err error) {
	var files []file
	if copied {
		files, err = readShared(h.Directory)
	} else if files, err = readLine(in, h.Out); err == nil {
		files, err = h.withoutDate(files)
	}
	if err == nil {
		err = h.install(ctx, files)
	}
	if err == nil && copied && hasService() { // it may run with earlier files
		err = systemctl("stop")
	}
	return err
}

func (h Installer) path(name string) string { return filepath.Join(h.Directory, name) }

// text returns the text of an installed file, or "".
func (h Installer) text(name string) string {
	text, _ := os.ReadFile(h.path(name))
	return string(text)
}

const exampleZone = "zones/example.zone"

// isExample reports whether a file is one of those in packaging/etc.
func (h Installer) isExample(name string) bool {
	return slices.Contains([]string{
		"cf01665441a08f0e81f389405e296efd040a12dcf3a47203d097f97d18733dfe",
		"04d02994cae494728c1aaac4ca51083c36f193904929f03411c1b784a6d89698",
	}, fmt.Sprintf("%x", sha256.Sum256([]byte(h.text(name)))))
}

// isFree reports whether a file may be written.
func (h Installer) isFree(f file) bool {
	_, err := os.Lstat(h.path(f.Name))
	return errors.Is(err, fs.ErrNotExist) || h.isExample(f.Name) || f.Name == state.NewFile ||
		slices.Contains(h.replaces, f.Name)
}

// install checks all that it can before it changes the host. The first file is the configuration.
func (h Installer) install(ctx context.Context, files []file) error {
	for _, f := range files {
		if !h.isFree(f) && withoutHostOnly(h.text(f.Name)) != withoutHostOnly(f.Text) {
			return Refusal{fmt.Errorf("nothing was changed: %s was edited, or the command brings another version.\n"+
				"To take the new version, run this and repeat the command: mv %[1]s{,.old}\n"+
				"To keep this host's version, and only restart: leeward join --copied\n"+
				"To start over before the name is live, on all servers: "+
				"systemctl stop leeward; mv %s{,.$$}; mv /var/lib/leeward{,.$$}", h.path(f.Name), h.Directory)}
		}
	}

	given := files[0].Text
	cfg, err := h.try(files)
	if err == nil {
		err = h.adapt(cfg, &files[0])
	}
	if err != nil {
		return Refusal{fmt.Errorf("nothing was changed: %w", err)}
	}
	lost, err := h.lostZones(ctx, cfg, files)
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}

	if files[0].Text != given && files[0].Text != h.text(configName) && !h.isFree(files[0]) { // it lacks dns.listen
		h.replaces = append(h.replaces, configName)
	}
	return h.write(cfg, append(files, util.Filter(lost, h.isFree)...))
}

func (h Installer) load(dir string) (*config.Config, error) {
	name, _ := os.Hostname() // it matters only if the addresses do not tell
	cfg, err := config.Load(config.Options{File: filepath.Join(dir, configName), HostName: name, Addresses: h.Addresses})
	if err == nil && (cfg.Cluster == nil || len(cfg.Cluster.Nodes) == 0) {
		return nil, Refusal{errors.New("the configuration has no cluster.nodes: begin with leeward init on the primary")}
	}
	return cfg, err
}

// try returns the configuration that files would give.
func (h Installer) try(files []file) (*config.Config, error) {
	if !slices.ContainsFunc(files, h.isFree) {
		return h.load(h.Directory)
	}
	dir, err := os.MkdirTemp("", "leeward")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)

	files = slices.Clone(files)
	files[0].Text = strings.ReplaceAll(files[0].Text, h.Directory+"/", dir+"/")
	if err := createAll(dir, files); err != nil {
		return nil, err
	}
	cfg, err := h.load(dir)
	if err == nil {
		cfg.Zones.Directory = strings.Replace(cfg.Zones.Directory, dir, h.Directory, 1)
	}
	return cfg, err
}

// adapt checks that this host is a node of the configuration. It adds dns.listen where the default would fail: beside a
// resolver on 127.0.0.1, and behind NAT, where the default is all addresses, including that of systemd-resolved.
func (h Installer) adapt(cfg *config.Config, f *file) error {
	var listed []netip.Addr
	for _, n := range cfg.Cluster.Nodes {
		listed = append(listed, n.Addresses...)
		own := among(h.Addresses, append([]netip.Addr{n.Local}, n.Addresses...)...)
		if n.Name != cfg.Node.Name || len(own) == 0 && h.isFree(*f) { // a line may have the node.name of another host
			continue
		}

		listen, taken := util.Map(own, bracketed), isLoopbackTaken()
		if !taken {
			listen = append(listen, "127.0.0.1")
		}
		if (taken || cfg.IsBehindNAT()) && !strings.Contains("\n"+f.Text, "\ndns:") {
			f.Text = fmt.Sprintf(`dns: {listen: ["%s:53"]}`, strings.Join(listen, `:53", "`)) + hostOnly + f.Text
		}
		return nil
	}
	return fmt.Errorf("cannot tell which entry of cluster.nodes is this host: they have %v, and it has %v.\n"+
		"Correct its entry on the other host, and run there: leeward join --copied; leeward join --print\n"+
		"Behind NAT, add \"local: ADDRESS\" to the entry. "+
		"If two entries have this address, give each host the host name of its entry, such as ns1. Do not set node.name",
		listed, util.Filter(h.Addresses, netip.Addr.IsGlobalUnicast))
}

// isLoopbackTaken reports whether another program than the service has port 53 of 127.0.0.1.
func isLoopbackTaken() bool {
	l, err := net.Listen("tcp", "127.0.0.1:53")
	if err == nil {
		l.Close()
	}
	return errors.Is(err, syscall.EADDRINUSE) && hasService() && systemctl("is-active") != nil
}

// lostZones returns the zone files that this node had before it was reinstalled, from the copies of another node.
//
//	this host                          the other nodes       result
//	any                                have another key      error
//	has configuration and zone files   any                   none
//	lacks either                       have equal copies     these; for a new standby, none
//	lacks either                       have unequal copies   error, because serials do not tell which is newer
//	lacks either                       have a private copy   error, unless the configuration keeps it private
//	lacks either                       none answers          error, unless the host has zone files, or is a configured standby
func (h Installer) lostZones(ctx context.Context, cfg *config.Config, files []file) ([]file, error) {
	self, err := cluster.New(cluster.Options{Name: cfg.Node.Name, Keys: [][]byte{cfg.Cluster.Key}, Next: cfg.Cluster.NextKey})
	if err != nil {
		return nil, err
	}
	present, _ := filepath.Glob(filepath.Join(cfg.Zones.Directory, "*.zone"))
	hasZones := slices.ContainsFunc(present, func(path string) bool { return path != h.path(exampleZone) })
	complete := hasZones && !h.isFree(files[0]) || slices.ContainsFunc(files, file.isZone) || cfg.Zones.Directory == ""
	isPrimary := cfg.Cluster.Nodes[0].Name == cfg.Node.Name

	var silent []error
	var found []*zones.Zone
	same := func(a, b *zones.Zone) bool { return a.Digest() == b.Digest() }
	entries := derive.Private(cfg)
	isPublic := func(origin zones.Name) bool { _, listed := entries[origin]; return !listed }
	from := ""
	for i, n := range cfg.Cluster.Nodes {
		for _, a := range util.Filter(n.Addresses, func(netip.Addr) bool { return n.Name != cfg.Node.Name }) {
			at := netip.AddrPortFrom(a, cfg.Cluster.Listen.Port())
			conn, err := self.DialDNSAt(ctx, n.Name, at)
			if failed, ok := errors.AsType[*net.OpError](err); ok && failed.Op == "dial" {
				silent = append(silent, fmt.Errorf("port %d of the %s (%s) does not answer: start Leeward there, "+
					"and open the port for UDP and TCP", at.Port(), role(i), a))
				continue
			} else if err != nil {
				return nil, fmt.Errorf("%s: %w.\nIf Leeward runs there, run leeward join here. %s", at, err, printAgain)
			}
			if conn.Close(); complete {
				return nil, nil
			}

			copies, private, err := follow.OwnCopies(ctx, follow.Options{Node: cfg.Node.Name, Cluster: self}, n.Name, at)
			if err != nil && (isPrimary || !errors.Is(err, follow.ErrNoList)) {
				silent = append(silent, fmt.Errorf("cannot fetch the zones from %s: %w", n.Name, err))
				continue
			} else if from != "" && !slices.EqualFunc(found, copies, same) {
				return nil, fmt.Errorf("%s and %s have different copies of this node's zones. "+
					"Stop Leeward on the one that has missed edits, repeat the command, and start it again", from, n.Name)
			}
			if open := util.Filter(private, isPublic); len(open) > 0 {
				return nil, fmt.Errorf("zone %s is private, but the files do not have it in zones.private. %s",
					open[0].Bare(), printAgain)
			}
			found, from = copies, n.Name
			break
		}
	}
	if from != "" {
		dir, err := filepath.Rel(h.Directory, cfg.Zones.Directory)
		return util.Map(found, func(z *zones.Zone) file { return fileOf(z, dir) }), err
	} else if complete || hasZones || !isPrimary && !h.isFree(files[0]) {
		return nil, nil
	}
	return nil, errors.Join(silent...)
}

func role(node int) string { return []string{"primary", "standby"}[min(node, 1)] }

func fileOf(z *zones.Zone, dir string) file {
	lines := util.Map(slices.Collect(z.All()), zones.Record.String)
	name := strings.ReplaceAll(z.Origin().Bare(), "/", "_") + ".zone"
	return file{filepath.Join(dir, name), fmt.Sprintf("$ORIGIN %s\n%s\n", z.Origin(), strings.Join(lines, "\n")), public}
}

// write replaces the example by the files. If that changes anything, it first stops the server.
func (h Installer) write(cfg *config.Config, files []file) error {
	fresh := util.Filter(files, h.isFree)
	if hasService() && (len(fresh) > 0 || h.isExample(exampleZone)) {
		if err := systemctl("stop"); err != nil {
			return err
		}
	}

	if h.isExample(exampleZone) { // the server would go on to serve its saved copy
		saved := journal.Directory(filepath.Join(cfg.State.Directory, "zones"))
		if err := cmp.Or(saved.Drop(zones.HostName("example")), os.Remove(h.path(exampleZone))); err != nil {
			return err
		}
	}

	_, err := makeDirectory(nil, cmp.Or(cfg.Zones.Directory, h.Directory))
	if err == nil && h.isExample(configName) {
		err = os.Remove(h.path(configName))
	}
	for _, f := range fresh {
		if err == nil && slices.Contains(h.replaces, f.Name) && h.text(f.Name) != "" {
			err = os.Rename(h.path(f.Name), h.path(f.Name)+".old")
		}
	}
	if err == nil {
		err = createAll(h.Directory, fresh)
	}
	for _, f := range files {
		err = cmp.Or(err, f.permit(h.path(f.Name)), util.Sync(filepath.Dir(h.path(f.Name))))
	}
	lasting := util.Filter(fresh, func(f file) bool { return f.Name != state.NewFile })
	if err == nil && len(lasting) > 0 {
		printWritten(h.Out, h.Directory, lasting)
	}
	return err
}

// hasService reports whether systemd runs, and has Leeward's unit.
func hasService() bool {
	_, err := os.Stat("/run/systemd/system")
	return err == nil && systemctl("cat") == nil
}

func systemctl(args ...string) error {
	if out, err := exec.Command("systemctl", append(args, "leeward")...).CombinedOutput(); err != nil {
		log, _ := exec.Command("journalctl", "--quiet", "--identifier=leeward", "--lines=2", "--output=cat").Output()
		return fmt.Errorf("systemctl %s: %w\n%s%sCorrect this, and repeat the command", args[0], err, out, log)
	}
	return nil
}

const (
	patience = 25 * time.Second // for a new node to hear the others, fetch its zones, and probe the servers
	steady   = 4 * time.Second  // a member that has joined over TCP counts as alive for 3 s, even without UDP
)

// Start starts or reloads the service, and prints what works and what does not.
func (h Installer) Start(ctx context.Context) (failed bool, err error) {
	if !hasService() {
		fmt.Fprintln(h.Out, "This host has no systemd service. Start the server: leeward serve --last-good")
		return false, nil
	}
	cfg, err := h.load(h.Directory)
	if err = cmp.Or(err, systemctl("enable"), systemctl("reload-or-restart")); err != nil {
		return true, err
	}

	_ = os.Remove(h.path(state.NewFile)) // the server has read it
	client := admin.AtSocket(cfg.Admin.Socket)
	client.ForTerminal()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var r report
	bad := time.Now()
	for now := range util.NowAndEvery(ctx, time.Second/2) {
		status, err := client.Status()
		if err != nil {
			return true, err
		}

		alone := len(status.Members) < 2
		if r = h.test(cfg, status); r.failed || !alone && len(status.Services) == 0 {
			bad = now
		} else if alone || now.Sub(bad) >= steady {
			break
		}
	}

	var sent api.NotifyTest
	if len(cfg.Incidents.Webhooks) > 0 {
		err = client.Do("POST", "/v1/notify/test", nil, &sent)
	}
	for _, t := range sent.Targets {
		r.add(t.Error == "", "test message to %s: %s", t.Name, cmp.Or(t.Error, "sent"))
	}
	fmt.Fprint(h.Out, r.text)
	return r.failed, err
}

type report struct {
	text   string
	failed bool
}

func (r *report) add(ok bool, format string, args ...any) {
	word := "ok     "
	if !ok {
		word, r.failed = "FAILED ", true
	}
	r.text += word + fmt.Sprintf(format, args...) + "\n"
}

// test queries each node that has joined, and reports the zones and the verdicts on the servers.
func (h Installer) test(cfg *config.Config, status api.Status) (r report) {
	for i, n := range cfg.Cluster.Nodes {
		at := slices.IndexFunc(status.Members, func(m api.Member) bool { return m.Name == n.Name })
		if at >= 0 && status.Members[at].State == "alive" {
			if n.Name == status.Node && n.Local.IsValid() { // NAT may not lead back to this host
				n.Addresses = []netip.Addr{n.Local}
			}
			for _, a := range n.Addresses {
				problem := cmp.Or(query("udp", a, status.Zones), query("tcp", a, status.Zones))
				if problem != "" && n.Name == status.Node && !slices.Contains(h.Addresses, a) {
					problem = "does not answer: this host does not have that address"
				}
				r.add(problem == "", "port 53 of the %s (%s) %s", role(i), a, cmp.Or(problem, "answers this host"))
			}
		} else if at >= 0 || i == 0 { // a standby may come later
			r.add(false, "port %d of the %s (%s) does not answer: open it for UDP and TCP on both hosts",
				cfg.Cluster.Listen.Port(), role(i), n.Addresses[0])
		}
	}

	for _, z := range util.Filter(status.Zones, func(z api.Zone) bool { return z.Error != "" }) {
		r.add(false, "%s", z.Error)
	}
	for _, s := range status.Services {
		check, _, _ := strings.Cut(s.Check, " ") // without its settings
		r.add(s.Measured == steering.Up, "%s at %s: %s", check, s.Address, s.Reason)
	}
	for _, problem := range status.Problems {
		if strings.Contains(problem, "only a redirect") {
			r.text += "warning: " + problem + "\n"
		}
	}

	r.text += checkAdvice(status.Services)
	return r
}

// checkAdvice returns what the user should know about the check of the web servers, or "".
func checkAdvice(services []api.Service) string {
	switch {
	case len(services) == 0:
		return "No web server was tested: this node has no zone with a check.\n"
	case !strings.HasPrefix(services[0].Check, "http:"):
		return ""
	case slices.ContainsFunc(services, func(s api.Service) bool { return s.Measured == steering.Down }):
		return "After a redirect to HTTPS, the check needs a certificate. If the site has none\n" +
			"yet, remove redirects=follow from the primary's zone file until it has one.\n"
	}
	return "If the site uses HTTPS, change http to https in the primary's zone file.\n"
}

// query returns "" if a server answers for one of the zones, or else what it does.
func query(network string, server netip.Addr, list []api.Zone) string {
	for _, z := range list {
		question := new(dns.Msg).SetQuestion(dns.Fqdn(z.Origin), dns.TypeSOA)
		reply, _, err := (&dns.Client{Net: network}).Exchange(question, bracketed(server)+":53")
		if err != nil {
			return "does not answer over " + strings.ToUpper(network) + ": open it in the firewall"
		} else if reply.Authoritative && len(reply.Answer) > 0 {
			return ""
		}
	}
	return "has not answered for any zone of this host"
}
