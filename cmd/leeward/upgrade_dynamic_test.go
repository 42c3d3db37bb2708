package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// TestUpgradeKeepsRecords upgrades a server while a client updates a zone. From the moment when an update has succeeded, all answers must
// have it: over UDP, on a new connection, and on one that was open before.
func TestUpgradeKeepsRecords(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	ns1 := s.serve("ns1")
	text, err := os.ReadFile(s.path("ns1.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	const secret = "dGhlIGtleSBvZiB0aGUgY2xpZW50cw=="
	s.write("ns1.yaml", strings.NewReplacer(`{directory: ""}`, "{directory: state}", "cluster: {", "cluster: {voters: [ns1], ", "zones: {directory: zones}",
		"zones: {directory: zones, keys: [{name: k, secret: "+secret+"}], dynamic: [{zones: example.com, key: k}]}").Replace(string(text)))
	ns1.upgrade()

	kept := ns1.dial("tcp")
	ns1.ask(kept)
	upgraded := make(chan struct{})
	defer func() { <-upgraded }()
	go func() {
		defer close(upgraded)
		for range 3 {
			ns1.upgrade()
		}
	}()
	client := &dns.Client{Net: "tcp", Timeout: 10 * time.Second, TsigSecret: map[string]string{"k.": secret}}
	made := 0
	for i, going := 0, true; going; i++ {
		select {
		case <-upgraded:
			going = false
		default:
		}
		name := fmt.Sprintf("w%d.example.com.", i)
		record := &dns.A{Hdr: dns.RR_Header{Name: name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: 60}, A: []byte{192, 0, 2, 1}}
		m := new(dns.Msg).SetUpdate("example.com.")
		m.Insert([]dns.RR{record})
		m.SetTsig("k.", dns.HmacSHA256, 300, time.Now().Unix())
		reply, _, err := client.Exchange(m, ns1.dns)
		if err != nil || reply.Rcode != dns.RcodeSuccess {
			continue // it arrived during an upgrade
		}
		made++
		for way, conn := range map[string]*dns.Conn{"UDP": ns1.dial("udp"), "TCP": ns1.dial("tcp"), "open connection": kept} {
			reply, _, err := client.ExchangeWithConn(new(dns.Msg).SetQuestion(name, dns.TypeA), conn)
			if err != nil || len(reply.Answer) != 1 {
				t.Fatalf("%s, after update %d: %v, %v", way, i, reply, err)
			}
			if conn != kept {
				conn.Close()
			}
		}
	}
	if made < 10 {
		t.Errorf("only %d updates succeeded", made)
	}
}
