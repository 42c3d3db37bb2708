package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sync/errgroup"

	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/serving/dnssec"
	"leeward/internal/util"
	"leeward/zones/delegation/survey"
)

// parentTime limits how long the command tries to ask the parent zone.
const parentTime = 10 * time.Second

// parentSurvey returns a survey that can ask the parent zone for its DS records.
func parentSurvey(parents, resolvers []string) (*survey.Survey, error) {
	s := &survey.Survey{Patience: serverTimeout}
	var err error
	if s.Parent, err = addresses("--parent", parents); err != nil {
		return nil, err
	}
	if s.Resolvers, err = addresses("--resolver", resolvers); err != nil {
		return nil, err
	}
	if len(s.Resolvers) == 0 {
		s.Resolvers = survey.SystemResolvers()
	}
	return s, nil
}

// signingStatus asks the parent zone for its DS records, and adds what is wrong with the signed zone.
func signingStatus(ctx context.Context, zone api.SignedZoneMembers, parent *parents) api.SigningStatus {
	status := api.SigningStatus{SignedZoneMembers: zone, Parent: api.ParentDS{DS: []string{}}}
	records, err := parent.ask(ctx, zone.Zone, parentTime)
	if err != nil {
		status.Parent.Problem = err.Error()
	}
	for _, ds := range records {
		status.Parent.DS = append(status.Parent.DS, fmt.Sprintf("%s IN DS %d %d %d %s", zone.Zone, ds.KeyTag, ds.Algorithm, ds.DigestType, strings.ToUpper(ds.Digest)))
	}
	status.Findings = signingFindings(status, matchDS(zone.Keys, records))
	return status
}

// printSigningStatus prints what is wrong with a signed zone, then what to do, then its keys and nodes.
func printSigningStatus(out *screen, z api.SigningStatus) {
	if !api.Wrong(z.Findings) && z.Parent.Problem == "" {
		text := fmt.Sprintf("OK: %s is signed", bareName(z.Zone))
		if z.Stage == string(dnssec.Unsigned) {
			text = "OK"
		}
		if len(z.Parent.DS) > 0 {
			text += ", and the parent zone has its DS"
		}
		out.item("", text, green)
	}
	var steps []string
	for _, f := range z.Findings {
		switch f.Level {
		case api.LevelUsers:
			out.item("! ", f.Text, alarm)
		case api.LevelNote:
			out.item("", f.Text, normal)
		default:
			out.item("! ", f.Text, yellow)
		}
		if f.Do != "" && !slices.Contains(steps, f.Do) {
			steps = append(steps, f.Do)
		}
	}
	if len(steps) > 0 {
		out.heading("DO NOW")
	}
	for _, step := range steps {
		out.item("- ", step, normal)
	}
	if z.ValidUntil == nil {
		return
	}
	fmt.Fprintln(out)
	out.item("", fmt.Sprintf("serial %d, in the file %d; signatures are valid until %s or longer", z.Serial, z.FileSerial, z.ValidUntil.Format(time.DateOnly)), normal)
	t := begin(out, "key", "algorithm", "use")
	for _, key := range z.Keys {
		t.row(key.Tag, key.Algorithm, useOf(key))
	}
	t.end()
	if len(z.Members) > 0 {
		t := begin(out, "node", "keys")
		for _, m := range z.Members {
			t.row(m.Name, memberCell(m.State))
		}
		t.end()
	}
}

func useOf(key api.SigningKey) string {
	use := "only published"
	switch {
	case key.Signs:
		use = "signs the zone"
	case key.Foreign && key.Passive:
		use = "only published, from the zone's records"
	case key.Foreign:
		use = "signs the keys offline"
	case !key.Passive:
		use = "signs the keys"
	}
	if key.Parent {
		use += "; the parent zone should have its DS"
	}
	return use
}

// memberCell returns the table cell that compares the keys of a member with those of this node.
func memberCell(state string) coloured {
	switch state {
	case api.SigningSame:
		return coloured{"the same", green}
	case api.SigningOther:
		return coloured{"others", red}
	case api.SigningUnsigned:
		return coloured{"none", red}
	case api.SigningAbsent:
		return coloured{"does not serve the zone", normal}
	}
	return coloured{"unknown", yellow}
}

func printSigned(out *screen, list []api.SignedZone) {
	if len(list) == 0 {
		out.item("", "No zone is signed. To sign zones, add them to zones.signing, then run: leeward reload --config-too", normal)
		return
	}
	for _, z := range list {
		if z.Problem != "" {
			out.item("! ", fmt.Sprintf("queries for %s get SERVFAIL: %s", bareName(z.Zone), z.Problem), alarm)
		}
		for _, flaw := range z.Flaws {
			out.item("! ", flaw.Text, yellow)
		}
	}
	t := newTable(out, "zone", "keys", "algorithm", "serial", "valid until")
	for _, z := range list {
		var tags, algorithms []string
		for _, key := range z.Keys {
			tags = append(tags, fmt.Sprint(key.Tag))
			algorithms = util.AppendNew(algorithms, key.Algorithm)
		}
		until := "-"
		if z.ValidUntil != nil {
			until = z.ValidUntil.Format(time.DateOnly)
		}
		if z.Stage == string(dnssec.Unsigned) {
			tags = []string{"unsigned"}
		}
		t.row(bareName(z.Zone), strings.Join(tags, " "), strings.Join(algorithms, " "), z.Serial, until)
	}
	t.end()
}

// Limits for asking about many zones.
const (
	maxAsked       = 32           // zones at the same time
	maxParentFails = 2 * maxAsked // failures in a row, after which a parent zone is not asked again
)

// parents asks parent zones for DS records. Several goroutines may use it.
type parents struct {
	survey *survey.Survey

	mu     sync.Mutex
	failed map[string]parentFailures // by the name above the zone
}

type parentFailures struct {
	count int
	last  error
}

func newParents(s *survey.Survey) *parents {
	return &parents{survey: s, failed: map[string]parentFailures{}}
}

// ask returns the DS records of a zone. It gives up a parent that keeps failing, because waiting for it again for each
// of its zones could take hours.
func (p *parents) ask(ctx context.Context, zone string, limit time.Duration) ([]*dns.DS, error) {
	_, above, _ := strings.Cut(zone, ".")
	p.mu.Lock()
	before := p.failed[above]
	p.mu.Unlock()
	if before.count >= maxParentFails {
		return nil, before.last
	}

	if ctx == nil {
		ctx = context.Background()
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	s := *p.survey
	s.Zone = zone
	records, err := s.DS(ctx)

	p.mu.Lock()
	defer p.mu.Unlock()
	if err == nil {
		delete(p.failed, above)
	} else {
		p.failed[above] = parentFailures{p.failed[above].count + 1, err}
	}
	return records, err
}

// askTTL returns the DS records of a zone, and their TTL.
func (p *parents) askTTL(ctx context.Context, zone string, limit time.Duration) (records []*dns.DS, ttl uint32, err error) {
	if records, err = p.ask(ctx, zone, limit); err != nil {
		return nil, 0, fmt.Errorf("cannot ask the parent zone for its DS: %w", err)
	}
	for _, ds := range records {
		ttl = max(ttl, ds.Hdr.Ttl)
	}
	return records, ttl, nil
}

// concurrently calls do with the numbers from 0 to n-1, some at a time.
func concurrently(n int, do func(i int)) {
	var group errgroup.Group
	group.SetLimit(maxAsked)
	for i := range n {
		group.Go(func() error { do(i); return nil })
	}
	_ = group.Wait() // the functions return no errors
}
