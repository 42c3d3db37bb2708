package admin

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"leeward/cmd/leeward/internal/admin/audit"
	"leeward/internal/util"
)

// Limits of the audit log for the body of a request and for its reply, in bytes.
const (
	recordedBody    = 4 << 10
	recordedReply   = 1 << 10
	recordedSummary = 32 << 10
)

// recorder remembers the status and the first bytes of a reply.
type recorder struct {
	http.ResponseWriter
	status int
	reply  bytes.Buffer

	// A handler sets these if status and body do not show the result.
	fault, summary string
	idle           bool // nothing has changed or failed, so nothing is recorded
	edit           bool // a route of the role edit has handled the request
}

func (r *recorder) WriteHeader(status int) {
	if r.status == 0 {
		r.status = status
	}
	r.ResponseWriter.WriteHeader(status)
}

func (r *recorder) Write(b []byte) (int, error) {
	if r.status == 0 {
		r.status = http.StatusOK
	}
	r.reply.Write(b[:min(len(b), recordedReply-min(recordedReply, r.reply.Len()))])
	return r.ResponseWriter.Write(b)
}

// Unwrap is for http.ResponseController.
func (r *recorder) Unwrap() http.ResponseWriter { return r.ResponseWriter }

// changes reports whether a request can change something.
func (route *Route) changes() bool {
	return route.Method != http.MethodGet || isDynDNS(route.Pattern)
}

// record writes a change, successful or not, to the audit log and to the server's log. If a caller at the TCP address fails too often
// within a minute, it skips further failures, which would displace other records from the audit log. It skips no
// edit that has reached its handler, because a change may be stored although its reply is an error.
func (g *Guard) record(who Caller, r *http.Request, reply *recorder) {
	if reply.idle {
		return
	}
	if reply.status >= http.StatusBadRequest && who.Way != BySocket && !reply.edit {
		if _, many := g.failedChanges.recordRefusal(who.String(), true, g.clock()); many {
			return
		}
	}
	entry := audit.Record{Time: g.clock().UTC().Truncate(time.Millisecond), Who: who.Name, Way: string(who.Way), From: who.From,
		Role: who.Role.String(), What: requestLine(r), Body: bodyOf(r), Status: reply.status,
		Error: reply.fault, Summary: reply.summary}
	if b, ok := r.Body.(*body); ok && len(b.text) > recordedBody {
		entry.Summary = summarize(b.text)
	}
	if reply.status >= http.StatusBadRequest && entry.Error == "" {
		var f failure
		if err := json.Unmarshal(reply.reply.Bytes(), &f); err != nil { // the reply was cut off
			f.Error = shorten(reply.reply.String())
		}
		entry.Error = f.Error
	}

	entry.Error = withoutTokens(entry.Error)
	g.log.Info("admin request", "who", who.String(), "from", who.From, "what", entry.What, "status", entry.Status, "error", entry.Error)
	g.append(entry)
}

// Signalled records a change requested by a signal, whose sender is unknown.
func (g *Guard) Signalled(signal string, result error) {
	entry := audit.Record{Time: g.clock().UTC().Truncate(time.Millisecond), Way: "signal", Role: RoleAdmin.String(), What: signal, Status: http.StatusOK}
	if result != nil {
		entry.Status, entry.Error = http.StatusConflict, result.Error()
	}
	g.append(entry)
}

func (g *Guard) append(entry audit.Record) {
	if err := g.audit.Append(entry); err != nil {
		g.log.Error("cannot write to the audit log", "error", err)
	}
}

// requestLine returns method, path and query of a request, without secrets. Routers and PowerDNS' clients may put
// their password into a parameter of any name.
func requestLine(r *http.Request) string {
	shown := url.URL{Path: r.URL.Path, RawPath: r.URL.RawPath, RawQuery: r.URL.RawQuery}
	if !strings.HasPrefix(r.URL.Path, "/v1/") {
		harmless := func(pair string) bool {
			name, _, _ := strings.Cut(pair, "=")
			return slices.Contains([]paramKind{hostParam, addressParam, ipv6Param}, kindOfParam(name))
		}
		shown.RawQuery = strings.Join(util.Filter(strings.Split(shown.RawQuery, "&"), harmless), "&")
	}
	return shorten(r.Method) + " " + shorten(withoutTokens(shown.RequestURI()))
}

// withoutTokens hides the tokens that somebody has put into a text by mistake.
func withoutTokens(text string) string {
	if !strings.Contains(text, tokenPrefix) {
		return text
	}
	return regexp.MustCompile(tokenPrefix+`[\w-]{43}`).ReplaceAllString(text, tokenPrefix+"...")
}

// summarize returns the zone and the RRsets that a body names, such as "REPLACE www.example.com. A".
func summarize(body []byte) string {
	var request struct {
		Name   string
		RRsets []struct{ ChangeType, Name, Type string }
	}
	if bytes.Count(body, []byte(",")) <= maxValues {
		_ = json.Unmarshal(body, &request) // other bodies name neither
	}

	parts, size := []string{shorten(request.Name)}, 0
	for i, s := range request.RRsets {
		part := strings.TrimSpace(fmt.Sprintf("%.10s %.255s %.10s", s.ChangeType, s.Name, s.Type))
		if size += len(part) + len(", "); size > recordedSummary {
			parts = append(parts, fmt.Sprintf("and %d more", len(request.RRsets)-i))
			break
		}
		parts = append(parts, part)
	}
	return strings.TrimPrefix(strings.Join(parts, ", "), ", ")
}

// bodyOf returns the body of a request if it is short JSON.
func bodyOf(r *http.Request) json.RawMessage {
	b, ok := r.Body.(*body)
	if !ok || len(b.text) > recordedBody {
		return nil
	}
	var short bytes.Buffer
	if err := json.Compact(&short, b.text); err != nil {
		return nil
	}
	return short.Bytes()
}

// body is the body of a request in memory.
type body struct {
	io.Reader
	text []byte
}

func newBody(text []byte) *body { return &body{bytes.NewReader(text), text} }

// Close implements io.Closer.
func (*body) Close() error { return nil }

const (
	defaultRecords = 50
	maxRecords     = 10000
)

// auditRoutes returns the request for the audit log.
func auditRoutes(log *audit.Log) []Route {
	return []Route{{Method: "GET", Pattern: "/v1/audit", Role: RoleAdmin, Summary: "Audit log of this node, oldest first",
		Query: []Param{{Name: "last", Words: fmt.Sprintf("number of records, at most %d; default %d", maxRecords, defaultRecords)}},
		Reply: []audit.Record{}, Handle: replyWith(func(r *http.Request, _ Caller) (any, error) {
			text := cmp.Or(r.URL.Query().Get("last"), strconv.Itoa(defaultRecords))
			last, err := strconv.Atoi(text)
			if err != nil || last < 1 || last > maxRecords {
				return nil, fmt.Errorf("invalid last=%q (use 1 to %d)", text, maxRecords)
			}
			return log.Last(last)
		})}}
}
