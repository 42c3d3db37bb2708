package statuspage

import (
	"bytes"
	"crypto/sha256"
	_ "embed"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"html"
	"html/template"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"leeward/steering/incident"
)

//go:embed page.html
var pageText string

//go:embed style.css
var style []byte

// Paths relative to the page.
const (
	atomPath = "feed.atom"
	rssPath  = "feed.rss"
	jsonPath = "incidents.json"
)

// Site serves the page. Before the first Publish it answers 503.
type Site struct {
	files atomic.Pointer[map[string]file]
}

// file is the response for a path.
type file struct {
	kind    string
	body    []byte
	tag     string // ETag (RFC 9110 section 8.8.3)
	changed time.Time
	images  bool // the file is a page that shows images from other sites
}

const (
	refresh      = "30" // seconds after which browsers reload the page
	cacheControl = "public, max-age=10"

	securityPolicy = "default-src 'none'; style-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
	imagePolicy    = "; img-src http: https:" // not only the logo's host, which may redirect
)

// Publish renders the page for the incidents, in all formats.
func (s *Site) Publish(o Options, log *incident.Log) error {
	p := newPage(o, log)
	files := map[string]file{"/style.css": {kind: "text/css; charset=utf-8", body: style}}
	for path, write := range map[string]func() ([]byte, error){"/": p.html, "/" + jsonPath: p.json, "/" + atomPath: func() ([]byte, error) { return xmlOf(p.atom()) },
		"/" + rssPath: func() ([]byte, error) { return xmlOf(p.rss()) }} {
		body, err := write()
		if err != nil {
			return fmt.Errorf("status page, %s: %w", path, err)
		}
		files[path] = file{kind: kinds[path], body: body, changed: p.Updated, images: path == "/" && o.Logo != ""}
	}

	changesWithoutIncident := len(p.Services)+len(o.Levels)+len(p.Planned) > 0 || o.Message != ""
	for path, f := range files {
		if changesWithoutIncident {
			f.changed = time.Time{} // only the ETag can tell
		}
		sum := sha256.Sum256(f.body)
		f.tag = fmt.Sprintf(`"%x"`, sum[:8])
		files[path] = f
	}
	s.files.Store(&files)
	return nil
}

var kinds = map[string]string{"/": "text/html; charset=utf-8", "/" + jsonPath: "application/json", "/" + atomPath: "application/atom+xml; charset=utf-8",
	"/" + rssPath: "application/rss+xml; charset=utf-8"}

// htmlPage is the data of the HTML template.
type htmlPage struct {
	*page
	Open, Ended []publicIncident
}

func (p *page) html() ([]byte, error) {
	t, err := template.New("page").Funcs(template.FuncMap{"time": htmlTime}).Parse(pageText)
	if err != nil {
		return nil, err
	}
	view := htmlPage{page: p}
	for _, i := range p.Incidents {
		if i.End == nil {
			view.Open = append(view.Open, i)
		} else {
			view.Ended = append(view.Ended, i)
		}
	}
	var out bytes.Buffer
	err = t.Execute(&out, view)
	return out.Bytes(), err
}

// htmlTime renders a time as an HTML time element.
func htmlTime(t time.Time) template.HTML {
	return template.HTML(fmt.Sprintf(`<time datetime="%s">%s</time>`, t.Format(time.RFC3339), formatTime(t))) // needs no escaping: digits and letters only
}

func (p *page) json() ([]byte, error) {
	text, err := json.MarshalIndent(p, "", " ")
	return append(text, '\n'), err
}

func xmlOf(feed any) ([]byte, error) {
	text, err := xml.MarshalIndent(feed, "", " ")
	return append(append([]byte(xml.Header), text...), '\n'), err
}

// ServeHTTP serves the page that was published last.
func (s *Site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", securityPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		h.Set("Allow", "GET, HEAD")
		http.Error(w, "this page is read-only", http.StatusMethodNotAllowed)
		return
	}
	files := s.files.Load()
	if files == nil {
		h.Set("Retry-After", "1")
		http.Error(w, "the page is not ready yet: try again in a moment", http.StatusServiceUnavailable)
		return
	}
	f, ok := (*files)[r.URL.Path]
	if !ok {
		http.Error(w, "page not found", http.StatusNotFound)
		return
	}
	if f.images {
		h.Set("Content-Security-Policy", securityPolicy+imagePolicy)
	}
	h.Set("Content-Type", f.kind)
	h.Set("Cache-Control", cacheControl)
	h.Set("ETag", f.tag)
	h.Set("Access-Control-Allow-Origin", "*") // the page is public
	if r.URL.Path == "/" {
		h.Set("Refresh", refresh)
	}
	http.ServeContent(w, r, "", f.changed, bytes.NewReader(f.body))
}

// atomFeed is a feed of RFC 4287.
type atomFeed struct {
	XMLName xml.Name    `xml:"http://www.w3.org/2005/Atom feed"`
	ID      string      `xml:"id"`
	Title   string      `xml:"title"`
	Updated string      `xml:"updated"`
	Author  string      `xml:"author>name"`
	Links   []atomLink  `xml:"link"`
	Entries []atomEntry `xml:"entry"`
}

type atomLink struct {
	Rel  string `xml:"rel,attr"`
	Type string `xml:"type,attr,omitempty"`
	Href string `xml:"href,attr"`
}

type atomEntry struct {
	ID        string   `xml:"id"`
	Title     string   `xml:"title"`
	Published string   `xml:"published"`
	Updated   string   `xml:"updated"`
	Link      atomLink `xml:"link"`
	Summary   string   `xml:"summary"`
}

// atom returns the page as an Atom feed.
func (p *page) atom() any {
	f := atomFeed{ID: p.URL, Title: p.Title, Updated: p.lastChange().Format(time.RFC3339), Author: p.Title, Links: []atomLink{
		{"self", "application/atom+xml", p.URL + atomPath}, {"alternate", "text/html", p.URL}}}
	for _, i := range slices.Concat(p.Planned, p.Incidents) {
		f.Entries = append(f.Entries, atomEntry{ID: i.tag, Title: i.Title, Published: i.published().Format(time.RFC3339), Updated: i.Updated.Format(time.RFC3339),
			Link: atomLink{"alternate", "text/html", i.URL}, Summary: i.summary()})
	}
	return f
}

// lastChange returns the time of the last change. Feeds need one, so without incidents it is in 1970.
func (p *page) lastChange() time.Time {
	if p.Updated.IsZero() {
		return time.Unix(0, 0).UTC()
	}
	return p.Updated
}

// published returns the date of an entry. For a plan, this is not its start, because readers hide future entries.
func (i *publicIncident) published() time.Time {
	if i.State == "planned" {
		return i.Updated
	}
	return i.Start
}

// summary returns times and details of an incident.
func (i *publicIncident) summary() string {
	text := "Since " + formatTime(i.Start) + "."
	if i.End != nil {
		text = "From " + formatTime(i.Start) + " to " + formatTime(*i.End) + "."
	} else if i.State == "planned" {
		text = "From " + formatTime(i.Start) + "."
	}
	if i.Text != "" {
		text += " " + i.Text
	}
	return text
}

func formatTime(t time.Time) string { return t.Format("2006-01-02 15:04:05") + " UTC" }

type rssFeed struct {
	XMLName xml.Name   `xml:"rss"`
	Version string     `xml:"version,attr"`
	Atom    string     `xml:"xmlns:atom,attr"`
	Channel rssChannel `xml:"channel"`
}

type rssChannel struct {
	Title       string    `xml:"title"`
	Link        string    `xml:"link"`
	Self        atomLink  `xml:"atom:link"`
	Description string    `xml:"description"`
	Language    string    `xml:"language"`
	Built       string    `xml:"lastBuildDate"`
	Items       []rssItem `xml:"item"`
}

type rssItem struct {
	Title       string  `xml:"title"`
	Link        string  `xml:"link"`
	Description string  `xml:"description"` // HTML
	Published   string  `xml:"pubDate"`
	GUID        rssGUID `xml:"guid"`
}

type rssGUID struct {
	IsPermaLink bool   `xml:"isPermaLink,attr"`
	Text        string `xml:",chardata"`
}

// rss returns the page as an RSS feed. The end of an incident is a separate item, because feed readers show each item only once.
func (p *page) rss() any {
	f := rssFeed{Version: "2.0", Atom: "http://www.w3.org/2005/Atom", Channel: rssChannel{Title: p.Title, Link: p.URL, Language: "en",
		Self: atomLink{"self", "application/rss+xml", p.URL + rssPath}, Description: "Current and past incidents.", Built: p.lastChange().Format(time.RFC1123Z)}}
	for _, i := range slices.Concat(p.Planned, p.Incidents) {
		text := html.EscapeString(i.summary())
		if i.State == "ended" {
			f.Channel.Items = append(f.Channel.Items, rssItem{Title: i.Title + " (resolved)", Link: i.URL, Description: text,
				Published: i.End.Format(time.RFC1123Z), GUID: rssGUID{Text: i.tag + "/end"}})
		}
		f.Channel.Items = append(f.Channel.Items, rssItem{Title: i.Title, Link: i.URL, Description: text, Published: i.published().Format(time.RFC1123Z),
			GUID: rssGUID{Text: i.tag}})
	}
	return f
}
