package tsig

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"testing"
	"time"
)

// server is a simple reference. It signs only some messages, like NSD, which signs every 96th. It collects the unsigned messages, and
// assembles the octets to sign as in RFC 8945 section 5.3.1.
type server struct {
	key         *Key
	lastMAC     []byte // MAC of the last signed message
	sinceSigned []byte // messages since the last signed one
	begun       bool
}

func (s *server) sign(msg []byte, now time.Time) []byte {
	r := record{offset: len(msg), name: s.key.Name, algorithm: s.key.Algorithm.wire(), signed: uint64(now.Unix()), fudge: Fudge,
		id: binary.BigEndian.Uint16(msg)}
	mac := hmac.New(sha256.New, s.key.Secret)
	input := append([]byte{0, byte(len(s.lastMAC))}, s.lastMAC...)
	input = append(append(input, s.sinceSigned...), msg...)
	if s.begun {
		input = r.appendTimers(input)
	} else {
		input = append(input, r.variables()...)
	}
	_, _ = mac.Write(input)
	r.mac = mac.Sum(nil)
	s.lastMAC, s.sinceSigned, s.begun = r.mac, nil, true
	return r.append(append([]byte(nil), msg...))
}

// Each row has a stream of messages: s is signed, u is unsigned, and x is signed but was changed on the way.
func TestStreams(t *testing.T) {
	key := testKey(t, HMACSHA256)
	now := time.Unix(1_700_000_000, 0)
	many := func(n int) (s string) {
		for range n {
			s += "u"
		}
		return s
	}
	for _, row := range []struct{ stream, want string }{
		{"", "the response is not signed"},
		{"s", ""},
		{"ss", ""},
		{"sus", ""},
		{"s" + many(99) + "s", ""},
		{"s" + many(95) + "s" + many(95) + "s", ""},
		{"s" + many(99) + "s" + many(99) + "s", ""},
		{"s" + many(100) + "s", "message 100: 100 consecutive messages of the response are not signed"},
		{"u", "message 0: the response is not signed"},
		{"su", "the last message of the response is not signed"},
		{"x", "message 0: the response has an invalid signature (key transfer.example.)"},
		{"sx", "message 1: the response has an invalid signature (key transfer.example.)"},
		{"suds", "message 3: the response has an invalid signature (key transfer.example.)"},
	} {
		asked, q := Ask(key, message(t, false, ""), now)
		r, err := find(asked)
		if err != nil {
			t.Fatal(err)
		}
		if got := play(t, row.stream, &server{key: key, lastMAC: r.mac}, q, now); got != row.want {
			t.Errorf("%s: %q, want %q", row.stream, got, row.want)
		}
	}
}

// play sends a stream, and returns the client's first error. In the stream, d is an unsigned message that was lost on the way.
func play(t *testing.T, stream string, s *server, q *Query, now time.Time) string {
	for i, kind := range []byte(stream) {
		msg := message(t, true, fmt.Sprint("message", i))
		switch kind {
		case 's':
			msg = s.sign(msg, now)
		case 'x':
			msg = s.sign(msg, now)
			msg[3] ^= 1
		default:
			s.sinceSigned = append(s.sinceSigned, msg...)
		}
		if kind == 'd' {
			continue
		}
		if err := q.Verify(msg, now); err != nil {
			return fmt.Sprintf("message %d: %v", i, err)
		}
	}
	if err := q.Done(); err != nil {
		return err.Error()
	}
	return ""
}

// A signature is invalid if it was made with another key or at another time, or if it is truncated.
func TestVerify(t *testing.T) {
	key := testKey(t, HMACSHA256)
	now := time.Unix(1_700_000_000, 0)
	for _, row := range []struct {
		name   string
		change func(answer []byte) []byte
		at     time.Time
		want   string
	}{
		{"cut short", func(b []byte) []byte { return cutMAC(t, b, 16) }, now, "the response has an invalid signature (key transfer.example.)"},
		{"played back later", func(b []byte) []byte { return b }, now.Add(time.Hour), "the clocks differ: the response was signed at 2023-11-14T22:13:20Z, and our clock is at 2023-11-14T23:13:20Z"},
		{"another key", func([]byte) []byte {
			msg, _ := Ask(&Key{Name: "\x01x\x00", Algorithm: HMACSHA512}, message(t, true, ""), now)
			return msg
		}, now, "the response is signed with key x. (hmac-sha512.) instead of transfer.example. (hmac-sha256)"},
		{"no DNS message", func([]byte) []byte { return []byte("?") }, now, "message is shorter than a header"},
	} {
		asked, q := Ask(key, message(t, false, ""), now)
		_, s, _ := Open(asked, NewKeys(key), now)
		err := q.Verify(row.change(s.Sign(message(t, true, ""), now)), row.at)
		if err == nil || err.Error() != row.want {
			t.Errorf("%s: %v, want %s", row.name, err, row.want)
		}
	}
}

func TestParseAlgorithm(t *testing.T) {
	for text, want := range map[string]string{"hmac-sha256": "hmac-sha256", "HMAC-SHA384.": "hmac-sha384", "hmac-sha512": "hmac-sha512",
		"hmac-sha1": "hmac-sha1", "hmac-md5": "hmac-md5", "HMAC-MD5.SIG-ALG.REG.INT.": "hmac-md5"} {
		if a, err := ParseAlgorithm(text); err != nil || a.String() != want {
			t.Errorf("%s: %s, %v", text, a, err)
		}
	}
	for _, text := range []string{"", "hmac-sha224", "hmac-sha1-80", "sha256"} {
		if _, err := ParseAlgorithm(text); err == nil {
			t.Errorf("%q is an algorithm", text)
		}
	}
}
