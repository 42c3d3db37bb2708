//go:build linux

package lab

import (
	"bufio"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"leeward/cmd/internal/netns"
	"leeward/cmd/leeward-lab/internal/plan"
	"leeward/internal/util"
)

// Paths of the pages for browsers. All other paths have a page without additions.
const (
	ScriptPath = "/script" // the page loads beacon.js
	NELPath    = "/nel"    // the response asks for Network Error Logging
)

// StartVisited starts what plan.Visited needs beside the nodes: many source addresses, resolvers, and HTTPS.
func (l *Lab) StartVisited() error {
	for _, e := range []plan.Eyeball{plan.Hit, plan.Neighbour} {
		if _, err := l.namespaces[e.Name].Run(e.Spread(), "nft", "-f", "-"); err != nil {
			return err
		}

		// Resolvers are reached through the upstream of iad, which never fails here.
		for _, way := range [][2]plan.Eyeball{{e, plan.Resolvers}, {plan.Resolvers, e}} {
			router, _ := l.World.Access(way[0].Name, l.World.Host("iad").Upstream)
			route := fmt.Sprintf("route add %s via %s\n", way[1].Prefix, router)
			if l.World.V6 { // Chromium asks for AAAA records only if it has a route to everywhere
				route += fmt.Sprintf("route replace ::/0 via %s\n", plan.V6(router))
			}
			if err := l.namespaces[way[0].Name].Batch(route); err != nil {
				return err
			}
		}
	}

	for _, addr := range []netip.Addr{plan.SharedResolver, plan.HitResolver, plan.NeighbourResolver} {
		if err := l.startResolver(plan.Resolvers, addr); err != nil {
			return err
		}
	}
	return errors.Join(util.Map(l.World.Uplinks(), l.startHTTPS)...)
}

func (l *Lab) certificate() (tls.Certificate, error) {
	return tls.X509KeyPair([]byte(l.opts.Files[plan.CertificateFile]), []byte(l.opts.Files[plan.KeyFile]))
}

// startHTTPS serves the pages for browsers on an uplink. Each request needs a new connection.
func (l *Lab) startHTTPS(u plan.Uplink) error {
	certificate, err := l.certificate()
	if err != nil {
		return err
	}
	config := &tls.Config{Certificates: []tls.Certificate{certificate}}
	server := &http.Server{Handler: http.HandlerFunc(servePage), ErrorLog: log.New(io.Discard, "", 0)}
	server.SetKeepAlivesEnabled(false)
	l.helpers = append(l.helpers, server)

	for _, addr := range l.webs[u].addrs {
		listener, err := l.namespaces[u.Colo].Listen(netip.AddrPortFrom(addr, 443).String())
		if err != nil {
			return err
		}
		go func() { _ = server.Serve(tls.NewListener(listener, config)) }() // Serve returns when the server is closed
	}
	return nil
}

func servePage(out http.ResponseWriter, r *http.Request) {
	page := "<!doctype html>"
	switch r.URL.Path {
	case ScriptPath:
		page += `<script async src="` + plan.BeaconURL + `beacon.js"></script>`
	case NELPath:
		out.Header().Set("NEL", `{"report_to":"nel","max_age":86400,"success_fraction":0,"failure_fraction":1}`)
		out.Header().Set("Report-To", `{"group":"nel","max_age":86400,"endpoints":[{"url":"`+plan.BeaconURL+`nel"}]}`)
	}

	out.Header().Set("Cache-Control", "no-store")
	_, _ = io.WriteString(out, page) // fails if the client has disconnected
}

// StartOutpost starts a node in the network plan.Hit, with the files of the other nodes.
func (l *Lab) StartOutpost() error {
	model := l.Nodes[l.World.Colos[0].Name]
	n := &Node{Colo: "outpost", Name: "outpost", dir: filepath.Join(l.Dir, "outpost"), program: l.opts.Leeward,
		namespace: l.namespaces[plan.Hit.Name], record: l.Record}
	for _, name := range []string{Nets, ZoneFile, "gossip.key"} {
		text, err := os.ReadFile(filepath.Join(model.dir, name))
		if err != nil {
			return err
		}
		if err := n.Replace(name, string(text)); err != nil {
			return err
		}
	}

	if err := n.Replace(Configuration, l.World.OutpostConfiguration(l.opts.Settings[model.Colo])); err != nil {
		return err
	}
	l.Nodes[n.Colo] = n
	return n.Start()
}

// Household runs programs in an eyeball network, with one of the resolvers.
type Household struct {
	lab       *Lab
	namespace *netns.Namespace
	dir       string
}

// NewHousehold writes the files that make programs use a resolver.
func (l *Lab) NewHousehold(e plan.Eyeball, resolver netip.Addr) (*Household, error) {
	h := &Household{l, l.namespaces[e.Name], filepath.Join(l.Dir, e.Name+"-with-"+resolver.String())}
	return h, errors.Join(
		write(filepath.Join(h.dir, "resolv.conf"), fmt.Sprintf("nameserver %s\n", resolver)),
		write(filepath.Join(h.dir, "nsswitch.conf"), "hosts: dns\n"))
}

// command returns a command that sees the household's files in /etc. The files of the host stay as they are.
func (h *Household) command(words ...string) *exec.Cmd {
	const script = `for f in resolv.conf nsswitch.conf; do mount --bind $f /etc/$f || exit; done; exec "$@"`
	cmd := exec.Command("unshare", append([]string{"--mount", "sh", "-c", script, "sh"}, words...)...)
	cmd.Dir, cmd.Env = h.dir, []string{"PATH=" + os.Getenv("PATH"), "HOME=" + h.dir}
	return cmd
}

// StartCurl fetches a page from plan.Name with a new curl in each interval. The attempts are recorded for a client.
// Their answer is the address that curl has used.
func (h *Household) StartCurl(who Client, every time.Duration) error {
	record := func(line []byte) {
		var seconds float64
		var exit int
		var address plan.Answer
		_, err := fmt.Sscan(string(line), &seconds, &exit, &address) // without a connection, there is no address
		if exit != 0 {
			err = fmt.Errorf("exit code %d", exit)
		}
		began := time.Now().Add(-time.Duration(seconds * float64(time.Second)))
		h.lab.Record.finish(h.lab.Record.begin(who, began), address, err)
	}

	const loop = `while sleep %g; do curl -s -m %g -o /dev/null -w '%s' http://%s/ & done`
	const format = `%{time_total} %{exitcode} %{remote_ip}\n`
	cmd := h.command("sh", "-c", fmt.Sprintf(loop, every.Seconds(), fetchTime.Seconds(), format, plan.Name))
	p, err := StartCommand(h.namespace, cmd, "curl.log", record)
	if err == nil {
		h.lab.helpers = append(h.lab.helpers, p)
	}
	return err
}

// Browser is a Chromium, driven by the DevTools protocol over two pipes.
type Browser struct {
	process  *Process
	commands *os.File
	lastID   atomic.Int64
	waiting  sync.Map // by ID: the channel for the reply
}

// reply is a message from the browser. Events have no ID.
type reply struct {
	ID     int64
	Error  struct{ Message string }
	Result struct{ BrowserContextID, TargetID, SessionID, ErrorText string }
}

// StartBrowser starts a browser that trusts the certificate of the web servers.
func (h *Household) StartBrowser() (*Browser, error) {
	if _, err := exec.LookPath("chromium"); err != nil {
		return nil, errors.New("missing program: apt-get install chromium")
	}
	certificate, err := h.lab.certificate()
	if err != nil {
		return nil, err
	}
	trusted := sha256.Sum256(certificate.Leaf.RawSubjectPublicKeyInfo)

	input, commands, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer input.Close()
	replies, output, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, commands.Close())
	}
	defer output.Close()

	b := &Browser{commands: commands}
	go b.listen(replies)

	// As root, Chromium cannot use its sandbox, and would raise its priority above that of the nodes.
	cmd := h.command("setpriv", "--bounding-set=-sys_nice", "chromium", "--headless", "--no-sandbox",
		"--remote-debugging-pipe", "--user-data-dir=profile",
		"--ignore-certificate-errors-spki-list="+base64.StdEncoding.EncodeToString(trusted[:]),
		"--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-quic",
		"--no-proxy-server", "--disable-gpu", "--disable-software-rasterizer", "--in-process-gpu",
		"--disable-features=SpareRendererForSitePerProcess,RenderDocument,BackForwardCache,WebUIOmniboxPopup,"+
			"WebUIOmniboxAimPopup,InitialWebUI,WebUIReloadButton",
		"--disable-site-isolation-trials", "--no-first-run", "--host-resolver-rules=MAP *.test "+plan.PageHost,
		"--enable-features=PartitionConnectionsByNetworkIsolationKey", "--renderer-process-limit=1")
	cmd.ExtraFiles = []*os.File{input, output}
	if b.process, err = StartCommand(h.namespace, cmd, logFile, nil); err != nil {
		return nil, err
	}
	h.lab.helpers = append(h.lab.helpers, b.process)
	return b, nil
}

// listen passes replies to their callers, until the browser has exited.
func (b *Browser) listen(replies *os.File) {
	defer replies.Close()
	defer b.commands.Close()

	for messages := bufio.NewReader(replies); ; {
		text, err := messages.ReadBytes(0)
		if err != nil {
			return
		}
		var r reply
		_ = json.Unmarshal(text[:len(text)-1], &r) // nobody waits for the ID 0
		if caller, ok := b.waiting.Load(r.ID); ok {
			caller.(chan reply) <- r
		}
	}
}

type parameters map[string]any

// command is a message to the browser or, with a session, to one of its tabs.
type command struct {
	ID      int64      `json:"id"`
	Session string     `json:"sessionId,omitempty"`
	Method  string     `json:"method"`
	Params  parameters `json:"params,omitempty"`
}

// call sends a command and waits for its reply.
func (b *Browser) call(ctx context.Context, c command) (reply, error) {
	c.ID = b.lastID.Add(1)
	replied := make(chan reply, 1)
	b.waiting.Store(c.ID, replied)
	defer b.waiting.Delete(c.ID)

	text, err := json.Marshal(c)
	if err != nil {
		return reply{}, err
	}
	if _, err := b.commands.Write(append(text, 0)); err != nil {
		return reply{}, fmt.Errorf("writing to Chromium: %w", err)
	}

	select {
	case r := <-replied:
		if problem := r.Error.Message + r.Result.ErrorText; problem != "" {
			return r, fmt.Errorf("%s: %s", c.Method, problem)
		}
		return r, nil
	case <-b.process.ended:
		return reply{}, errors.New("the browser has exited")
	case <-ctx.Done():
		return reply{}, fmt.Errorf("%s: %w", c.Method, ctx.Err())
	}
}

// Visitor is a tab or a window.
type Visitor struct {
	browser          *Browser
	context, session string
}

// NewVisitor opens a private tab, which shares no connection or cache with others.
func (b *Browser) NewVisitor(ctx context.Context) (*Visitor, error) {
	r, err := b.call(ctx, command{Method: "Target.createBrowserContext"})
	if err != nil {
		return nil, err
	}
	v := &Visitor{browser: b, context: r.Result.BrowserContextID}
	return v, v.open(ctx, parameters{"browserContextId": v.context, "hidden": true, "background": true})
}

// NewWindow opens an ordinary window. The script needs one: it does not measure in hidden tabs, and private ones do not
// look up its unique name.
func (b *Browser) NewWindow(ctx context.Context) (*Visitor, error) {
	v := &Visitor{browser: b}
	return v, v.open(ctx, parameters{"newWindow": true, "width": 100, "height": 100})
}

// NewSite returns a new name for plan.PageHost. Chromium shares no connection or cache between the pages of two sites,
// so a window that goes there acts as a new visitor.
func (b *Browser) NewSite() string { return fmt.Sprintf("site%d.test", b.lastID.Add(1)) }

func (v *Visitor) open(ctx context.Context, tab parameters) error {
	tab["url"] = "about:blank"
	r, err := v.browser.call(ctx, command{Method: "Target.createTarget", Params: tab})
	if err != nil {
		return err
	}

	target := parameters{"targetId": r.Result.TargetID, "flatten": true}
	r, err = v.browser.call(ctx, command{Method: "Target.attachToTarget", Params: target})
	v.session = r.Result.SessionID
	return err
}

// Visit goes to a page, and waits for the beginning of the response.
func (v *Visitor) Visit(ctx context.Context, url string) error {
	_, err := v.browser.call(ctx, command{Session: v.session, Method: "Page.navigate", Params: parameters{"url": url}})
	return err
}

// Leave closes a private tab and its connections.
func (v *Visitor) Leave(ctx context.Context) {
	dispose := command{Method: "Target.disposeBrowserContext", Params: parameters{"browserContextId": v.context}}
	_, _ = v.browser.call(ctx, dispose) // it fails only at the end of a run
}
