//go:build linux

package scenario

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"

	"leeward/cmd/leeward-lab/internal/lab"
	"leeward/cmd/leeward-lab/internal/plan"
)

// What a customer can rely on, whatever another one does.
const (
	editLimit     = time.Second
	failoverLimit = 6 * time.Second
	nodeMemory    = 1 << 30
)

const (
	adminAddress = "127.0.0.1:9353"
	greedyZone   = "big.greedy.test."
	failovers    = 4 // one after the other, each of another name
)

func customers() []Scenario {
	files := func(w plan.World) (map[string]string, error) {
		keys := strings.Replace(plan.ProcessKeys, `listen: ""`, "listen: "+adminAddress, 1) + `
dns: {listen: ["0.0.0.0:53"]}
zones: {directory: zones, signing: [{secret_file: gossip.key, nsec3: true}]}
steering: {resolvers: ["127.0.0.1:9"], allow_targets: [127.64.0.0/10]}
`
		return map[string]string{lab.Configuration: keys, lab.ZoneFile: w.Zone(0, nil)}, nil
	}
	return []Scenario{{
		Name:  "greedy-customer",
		About: "one customer uses every limit, as --seed says: another edits in 1 s and fails over in 6 s, in 1 GiB",
		bare:  true,
		world: oneNode,
		files: files,
		play:  playGreedy,
	}}
}

// customer sends requests with a token.
type customer struct {
	client *http.Client
	token  string
}

func newCustomer(s *stage, node *lab.Node, name string) (c customer, err error) {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return node.Dial(ctx, adminAddress) }
	c.client = &http.Client{Transport: &http.Transport{DialContext: dial, MaxIdleConnsPerHost: 64}}
	return c, s.Await(s.ctx, usualLimit, "a token", func() string {
		token, err := node.Command("tokens", "create", name, "--zones", "*."+name+".test")
		if c.token = strings.TrimSpace(string(token)); err != nil {
			return err.Error()
		}
		return ""
	})
}

// do sends a request, and waits a while before it reads the reply.
func (c customer) do(ctx context.Context, r apiRequest, wait time.Duration) error {
	request, err := http.NewRequestWithContext(ctx, r.method, "http://"+adminAddress+r.path, strings.NewReader(r.body))
	if err != nil {
		return err
	}
	request.Header.Set("X-API-Key", c.token)
	response, err := c.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	if response.StatusCode >= http.StatusMultipleChoices {
		text, _ := io.ReadAll(response.Body)
		return fmt.Errorf("%s %s: %s: %.200s", r.method, r.path, response.Status, text)
	}
	time.Sleep(wait)
	_, err = io.Copy(io.Discard, response.Body)
	return err
}

func rrset(name, typ string, contents ...string) string {
	var records []string
	for _, content := range contents {
		records = append(records, fmt.Sprintf(`{"content": %q}`, content))
	}
	return fmt.Sprintf(`{"name": %q, "type": %q, "ttl": 5, "changetype": "REPLACE", "records": [%s]}`,
		name, typ, strings.Join(records, ","))
}

func numbered(count int, text func(int) string) (list []string) {
	for i := range count {
		list = append(list, text(i))
	}
	return list
}

// bulk returns the request that replaces one of the three parts of the large zone, each as large as a request can be.
func bulk(part, version int) apiRequest {
	return patchZone(greedyZone, numbered(30_000, func(i int) string {
		return rrset(fmt.Sprintf("h%d.p%d.%s", i, part, greedyZone), "TXT", fmt.Sprintf(`"%060d"`, version))
	})...)
}

// greedyRequests returns the costly requests of a customer.
func greedyRequests() []apiRequest {
	const zone, checked = zonesPath + "/" + greedyZone, "checked.greedy.test."
	const policy = `"v=steer1; policy=all; check=tcp://:81"`
	servers := func(name string) apiRequest { return patchZone(greedyZone, rrset(greedyZone, "NS", name)) }
	check := func(r apiRequest) apiRequest {
		return apiRequest{method: "POST", path: "/v1/zones/" + greedyZone + "/check", body: r.body}
	}
	targets := numbered(990, func(i int) string {
		return rrset(fmt.Sprint("h", i/10, ".p", i%10, ".", checked), "A", fmt.Sprintf("127.78.%d.%d", i/250, 1+i%250))
	})
	generated := `{"name": "made.greedy.test.", "zone": "$GENERATE 1-8000 h$ A 192.0.2.1"}`

	list := []apiRequest{
		bulk(0, 1), bulk(0, 2), bulk(1, 1), bulk(2, 1), check(bulk(1, 2)),
		servers("a.example."), servers("b.example."), check(servers("c.example.")),
		patchZone(greedyZone, rrset("_steer."+greedyZone, "TXT", `"v=steer1; policy=all"`)),
		patchZone(greedyZone, deletedRRset("_steer."+greedyZone, "TXT")),
		createZone(checked, append(targets, rrset("_steer."+checked, "TXT", policy))...),
		{method: "POST", path: zonesPath, body: generated}, deleteZone("made.greedy.test."),
		deleteZone(greedyZone), restoreZone(greedyZone), restoreZone(greedyZone), restoreZone(greedyZone),
	}
	for _, body := range []string{`{"account": "a"}`, `{"account": "b"}`, `{"dnssec": true}`, `{"dnssec": false}`} {
		list = append(list, apiRequest{method: "PUT", path: zone, body: body})
	}
	for _, path := range []string{
		zone, zone + "/export", zonesPath, "/api/v1/servers/localhost/search-data?q=*&max=999999", "/v1/status",
		"/v1/names", "/v1/events", "/v1/zones/" + greedyZone + "/records", "/v1/zones/" + greedyZone + "/rrsets?match=x",
	} {
		list = append(list, apiRequest{method: "GET", path: path})
	}
	return list
}

// beGreedy sends random requests until the context ends. Most of the time, the node refuses some.
func (c customer) beGreedy(ctx context.Context, requests []apiRequest, random *rand.Rand) (done int) {
	for ctx.Err() == nil {
		r, wait := requests[random.IntN(len(requests))], time.Duration(random.IntN(8)/7)*time.Second
		if random.IntN(4) == 0 {
			r = createZone(fmt.Sprintf("z%d.greedy.test.", random.IntN(20_000)))
		}
		if c.do(ctx, r, wait) == nil {
			done++
		}
		time.Sleep(100 * time.Millisecond)
	}
	return done
}

// keepEditing changes a small and a large zone until the context ends. It returns the longest time.
func (c customer) keepEditing(ctx context.Context) (longest time.Duration, err error) {
	for i := 0; err == nil && ctx.Err() == nil; i++ {
		began, zone := time.Now(), []string{"small.modest.test.", "large.modest.test."}[i%2]
		err = c.do(context.WithoutCancel(ctx), patchZone(zone, textRRset("count."+zone, i)), 0)
		longest = max(longest, time.Since(began))
		time.Sleep(100 * time.Millisecond)
	}
	return longest, err
}

func playGreedy(s *stage) error {
	node := s.Nodes[s.World.Names()[0]]
	greedy, err := newCustomer(s, node, "greedy")
	modest, err2 := newCustomer(s, node, "modest")
	if err := errors.Join(err, err2); err != nil {
		return err
	}

	// The last server is the standby of all names.
	var servers []net.Listener
	var sets []string
	for i := range failovers + 1 {
		l, err := node.Listen(fmt.Sprintf("127.77.0.%d:81", i+1))
		if err != nil {
			return err
		}
		defer l.Close()
		go func() { _ = http.Serve(l, http.NotFoundHandler()) }() // Serve returns when the listener is closed

		name, own, standby := fmt.Sprint("www", i, ".small.modest.test."), fmt.Sprint("127.77.0.", i+1), "127.77.0.5"
		policy := fmt.Sprintf(`"v=steer1; policy=failover; order=%s,%s; check=tcp://:81"`, own, standby)
		if servers = append(servers, l); i < failovers {
			sets = append(sets, rrset(name, "A", own, standby), rrset("_steer."+name, "TXT", policy))
		}
	}

	names := numbered(5000, func(i int) string { return textRRset(fmt.Sprint("h", i, ".large.modest.test."), i) })
	err = errors.Join(modest.do(s.ctx, createZone("small.modest.test.", sets...), 0),
		modest.do(s.ctx, createZone("large.modest.test.", names...), 0))
	for _, r := range []apiRequest{createZone(greedyZone), bulk(0, 0), bulk(1, 0), bulk(2, 0)} {
		err = errors.Join(err, greedy.do(s.ctx, r, 0))
	}
	if err != nil {
		return err
	}

	ctx, stop := context.WithCancel(s.ctx)
	var running sync.WaitGroup
	var edit time.Duration
	var editErr error
	running.Go(func() { edit, editErr = modest.keepEditing(ctx) })
	requests, done, seed := greedyRequests(), make([]int, 64), s.opts.Seed+uint64(s.out.Run-1)
	for i := range done {
		running.Go(func() { done[i] = greedy.beGreedy(ctx, requests, rand.New(rand.NewPCG(seed, uint64(i)))) })
	}

	failover, err := failOneByOne(s, servers[:failovers])
	stop()
	running.Wait()

	memory, memoryErr := node.PeakMemory()
	sum := 0
	for _, n := range done {
		sum += n
	}
	result := fmt.Sprintf("with seed %d and %d greedy requests: edits took up to %.2f s, failover %.1f s, the node %d MiB",
		seed, sum, edit.Seconds(), failover.Seconds(), memory>>20)
	if s.note("%s", result); edit > editLimit || failover > failoverLimit || memory > nodeMemory {
		err = errors.Join(err, errors.New(result))
	}
	return errors.Join(err, editErr, memoryErr)
}

// failOneByOne stops servers, and returns the longest time until the name of one had the standby.
func failOneByOne(s *stage, servers []net.Listener) (longest time.Duration, err error) {
	for i, server := range servers {
		await := func(want string) error {
			return s.Await(s.ctx, 5*failoverLimit, "the answer "+want, func() string {
				m, err := s.Query(s.ctx, s.World.Names()[0], fmt.Sprint("www", i, ".small.modest.test."), dns.TypeA)
				if err != nil || string(lab.Target(m)) != want {
					return fmt.Sprint(m, err)
				}
				return ""
			})
		}
		if err := errors.Join(s.sleep(failoverLimit), await(fmt.Sprint("127.77.0.", i+1))); err != nil {
			return longest, err
		}

		began := time.Now()
		if err := errors.Join(server.Close(), await("127.77.0.5")); err != nil {
			return longest, err
		}
		longest = max(longest, time.Since(began))
	}
	return longest, nil
}
