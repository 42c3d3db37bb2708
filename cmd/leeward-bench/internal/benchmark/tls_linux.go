package benchmark

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"leeward/cmd/leeward-bench/internal/figure"
	"leeward/cmd/leeward-bench/internal/load"
	"leeward/cmd/leeward-bench/internal/table"
	"leeward/cmd/leeward-bench/internal/workload"
)

// overTLS compares the processor time of queries and handshakes, and then floods Leeward with handshakes.
func overTLS(ctx context.Context, whole *Bench) (r Result, err error) {
	b := *whole
	b.Duration = min(b.Duration, time.Second) // there are many measurements, and a flood keeps all its connections
	defer func() { whole.directories = b.directories }()
	w, err := workload.Static(b.newDir("zones"), b.size(names))
	if err != nil {
		return r, err
	}
	w.Site.TLS = filepath.Join(b.Dir, "tls.pem")
	if err := cmp.Or(writeCertificate(w.Site.TLS), allowFiles(50_000)); err != nil {
		return r, err
	}

	var handshake figure.Spread
	r.Table.Heading = []string{"load, server", "CPU µs each", "leeward ÷ server"}
	for _, k := range []struct {
		name string
		load load.TLS
	}{
		{"one query at a time", load.TLS{Connections: 32, Window: 1}},
		{"pipelined queries", load.TLS{Connections: 5, Window: 32}},
		{"resumed handshake", load.TLS{Connections: 1, Window: 1, Reconnect: true, Resume: true}},
		{"full handshake", load.TLS{Connections: 1, Window: 1, Reconnect: true}}, // last: the flood needs its cost
	} {
		all := b.ownAndRivals(w, "nsd", "bind")
		if err := b.contest(ctx, all, k.load.Run, nil); err != nil {
			return r, err
		}
		for _, c := range all {
			r.Table.Add(k.name+", "+c.label, figure.Of(c.values(cpu)).Text(2), r.addRatio(k.name, all[0], c, cpu))
		}
		r.addProblems(all)
		handshake = figure.Of(all[0].values(cpu))
	}
	r.Notes = append(r.Notes, fmt.Sprintf("Measured for %v each. A handshake includes one query.", b.Duration))
	if handshake.N == 0 {
		return r, nil
	}
	return r, floodWithHandshakes(ctx, &b, w, float64(len(b.ServerCPUs))*1e6/handshake.Median, &r)
}

// floodWithHandshakes measures UDP during floods. The first flood offers the most handshakes that the server's
// processors could do. The number that it answers within its budget is its capacity.
func floodWithHandshakes(ctx context.Context, b *Bench, w workload.Workload, most float64, r *Result) error {
	t := table.Table{Heading: []string{"handshakes", "offered/s", "answered/s", "UDP queries", "lost", "p50 µs", "p99 µs",
		"max µs", "load paused"}}
	rates := []float64{0, most, 0}
	for i, name := range []string{"none", "for all processors", "twice the capacity"} {
		var rounds contender
		var offered, answered []float64
		flood := func(ctx context.Context, opts load.Options) (load.Tally, error) {
			done := make(chan error)
			go func() {
				o, a, err := load.Hellos(ctx, opts, rates[i])
				offered, answered = append(offered, o), append(answered, a)
				done <- err
			}()
			tally, err := load.Paced(ctx, opts, 20_000)
			return tally, cmp.Or(<-done, err)
		}

		b.logf("  flood: %s", name)
		for range b.Rounds { // each with a new server, because a flood leaves a queue
			c := &contender{label: "leeward", program: b.Leeward, workload: w}
			err := b.open(ctx, c, fixedRate(20_000))
			if err == nil && c.problem == "" {
				b.measureRound(ctx, c, flood, b.Duration)
			}
			if b.stop([]*contender{c}); err != nil {
				return err
			}
			if len(c.samples) == 0 || c.samples[0].Wrong > 0 { // lost queries are a result here
				return cmp.Or(ctx.Err(), fmt.Errorf("during a flood: %s", c.problem))
			}
			rounds.samples = append(rounds.samples, c.samples...)
		}

		rates[2] = 2 * figure.Of(answered).Median
		t.Add(name, figure.Of(offered).Text(0), figure.Of(answered).Text(0),
			fmt.Sprintf("%.0f", 20_000*b.Duration.Seconds()*float64(len(rounds.samples))), rounds.lostQueries(),
			rounds.median("%.0f", latencyAt(0.5)), rounds.median("%.0f", latencyAt(0.99)), rounds.median("%.0f", longest),
			rounds.median("%.1f %%", pausedPercent))
	}

	var text strings.Builder
	t.Print(&text)
	r.Notes = append(r.Notes, strings.TrimSpace(text.String()))
	return nil
}

// writeCertificate writes a new P-256 key and its certificate into one file.
func writeCertificate(file string) error {
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader) // these two cannot fail
	private, _ := x509.MarshalPKCS8PrivateKey(key)
	template := &x509.Certificate{NotBefore: time.Now(), NotAfter: time.Now().AddDate(1, 0, 0)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)

	text := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})
	text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	return cmp.Or(err, os.WriteFile(file, text, 0o600))
}
