package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"sync"
	"time"

	"leeward/cmd/leeward/internal/admin/control"
	"leeward/cmd/leeward/internal/api"
	"leeward/internal/util"
)

const (
	feedInterval = 500 * time.Millisecond // between two reads of the status
	feedRefresh  = 10 * time.Second       // the status is sent at least this often, because ages change
	maxReaders   = 32
	maxBehind    = 16 // maximum number of events that may wait for a slow reader
	restFactor   = 10 // the pause between two reads of the status is this many times longer than a read, which takes long with many zones
)

// Feed sends the changes of a node to all readers, as server-sent events. Without readers it only updates rates.
//
//	event      data                           when
//	hello      Hello                          first
//	status     Scene                          after changes, at most twice a second, and every ten seconds
//	rates      Rates                          every two seconds
//	incident   Incidents                      when an incident begins, changes or ends
type Feed struct {
	opts  FeedOptions
	poke  chan struct{} // signals that there is a new reader
	ended chan struct{} // closed when the feed has ended
	once  sync.Once

	customers sync.Mutex // locked while the status of a customer is read

	mu      sync.Mutex
	readers map[*reader]bool
	over    bool
}

// FeedOptions are the sources of a feed.
type FeedOptions struct {
	Node      string
	Status    func() api.Status
	Counters  func() api.Counters
	Incidents func() api.Incidents // the newest incidents; those that have ended lack their events
}

// reader receives events.
type reader struct {
	events chan []byte
	gone   chan struct{} // closed when the reader is too far behind
	isNew  bool          // the reader has received nothing yet
}

// NewFeed returns a feed. It sends nothing until Run is called.
func NewFeed(o FeedOptions) *Feed {
	return &Feed{opts: o, poke: make(chan struct{}, 1), ended: make(chan struct{}), readers: map[*reader]bool{}}
}

// lastSent is what readers have received.
type lastSent struct {
	meter       meter
	fingerprint []byte // fingerprint of the last status
	incidents   []byte
	at          time.Time // when the last status was sent
	restUntil   time.Time
}

// update reports whether a status must be sent, and if so remembers it.
func (l *lastSent) update(status api.Status, now time.Time) (changed bool) {
	fingerprint := fingerprint(status)
	if changed = !bytes.Equal(fingerprint, l.fingerprint) || now.Sub(l.at) >= feedRefresh; changed {
		l.fingerprint, l.at = fingerprint, now
	}
	return changed
}

// Run sends events until the context ends. Then it ends all streams.
func (f *Feed) Run(ctx context.Context) error {
	defer f.end()
	last := lastSent{meter: meter{rates: api.Rates{Node: f.opts.Node, Every: ratesEvery.Seconds(), History: []float64{}, Rcodes: map[string]float64{}}}}
	looks, counts := time.NewTicker(feedInterval), time.NewTicker(ratesEvery)
	defer looks.Stop()
	defer counts.Stop()
	last.meter.update(f.opts.Counters(), time.Now())
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-counts.C:
			last.meter.update(f.opts.Counters(), time.Now())
			f.send(false, event("rates", last.meter.rates))
		case start := <-looks.C:
			if start.Before(last.restUntil) {
				continue
			}
			f.sendStatus(&last, false)
			last.restUntil = start.Add(restFactor * time.Since(start))
		case <-f.poke:
			f.sendStatus(&last, true)
		}
	}
}

// sendStatus reads the status. If forNew is set, it sends the whole status to new readers. Otherwise it sends the changes to all others.
func (f *Feed) sendStatus(last *lastSent, forNew bool) {
	if f.readerCount() == 0 {
		return
	}
	now, status := time.Now(), f.opts.Status()
	status.Outside.Names = []api.OutsideName{} // their age always changes, and the findings name those that fail
	incidents := event("incident", f.opts.Incidents())
	if forNew {
		f.send(true, event("status", newScene(status)), event("rates", last.meter.rates), incidents)
		return
	}
	if last.update(status, now) {
		f.send(false, event("status", newScene(status)))
	}
	if !bytes.Equal(incidents, last.incidents) {
		f.send(false, incidents)
		last.incidents = incidents
	}
}

func (f *Feed) readerCount() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.readers)
}

// send sends events, either to the new readers or to all others. It drops readers that are too far behind.
func (f *Feed) send(toNew bool, events ...[]byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for r := range f.readers {
		if r.isNew != toNew {
			continue
		}
		r.isNew = false
		for _, e := range events {
			if e == nil {
				continue
			}
			select {
			case r.events <- e:
			default:
				close(r.gone)
				delete(f.readers, r)
			}
			if !f.readers[r] {
				break
			}
		}
	}
}

// join adds a reader. It returns nil if there are too many readers, or if the feed has ended.
func (f *Feed) join() *reader {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.over || len(f.readers) >= maxReaders {
		return nil
	}
	r := &reader{events: make(chan []byte, maxBehind), gone: make(chan struct{}), isNew: true}
	f.readers[r] = true
	util.Signal(f.poke)
	return r
}

func (f *Feed) leave(r *reader) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.readers, r)
}

// end ends all streams.
func (f *Feed) end() {
	f.once.Do(func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.over = true
		close(f.ended)
	})
}

// event encodes a server-sent event; nil if that fails.
func event(kind string, data any) []byte {
	text, err := json.Marshal(data)
	if err != nil {
		return nil
	}
	return append(append([]byte("event: "+kind+"\ndata: "), text...), "\n\n"...)
}

const (
	eventsPath     = "/v1/events"
	streamTimeout  = 10 * time.Second // time to write one event
	streamLifetime = 15 * time.Minute // then the client must connect and authenticate again
)

// feedRoutes returns the request for the stream of events.
func feedRoutes(feed *Feed, node *control.Control) []Route {
	serve := func(w http.ResponseWriter, r *http.Request, who Caller) {
		if who.Role == RoleEdit {
			feed.serveCustomer(w, r, who, node)
			return
		}
		feed.serve(w, r, who)
	}
	return []Route{{Method: "GET", Pattern: eventsPath, Role: RoleRead, Scoped: true,
		Summary: "Changes as server-sent events", Reply: Media("text/event-stream"),
		Handle: serve}}
}

// serve sends events to a client. It returns when the client is gone, is too slow or has lost its rights, or when the feed ends.
func (f *Feed) serve(w http.ResponseWriter, r *http.Request, who Caller) {
	reader := f.join()
	if reader == nil {
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Retry-After", "5")
		w.WriteHeader(http.StatusServiceUnavailable)
		_ = json.NewEncoder(w).Encode(failure{"too many event streams, or the server is stopping: try again in a moment"})
		return
	}
	defer f.leave(reader)
	lifetime := time.NewTimer(streamLifetime)
	defer lifetime.Stop()
	s, err := openStream(w, api.Hello{Node: f.opts.Node, Name: who.Name, Role: who.Role.String()})
	for err == nil {
		select {
		case e := <-reader.events:
			if !who.stillAllowed() {
				return
			}
			err = s.write(e)
		case <-reader.gone:
			return
		case <-f.ended:
			return
		case <-lifetime.C:
			return
		case <-r.Context().Done():
			return
		}
	}
}

// stream is a response that is written event by event.
type stream struct {
	to      http.ResponseWriter
	control *http.ResponseController
}

// openStream begins a stream with its first event.
func openStream(w http.ResponseWriter, hello api.Hello) (*stream, error) {
	s := &stream{w, http.NewResponseController(w)}
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no") // tells nginx not to buffer events

	// The read deadline of requests would end the stream.
	if err := s.control.SetReadDeadline(time.Time{}); err != nil {
		return nil, err
	}
	return s, s.write(event("hello", hello))
}

func (s *stream) write(event []byte) error {
	if err := s.control.SetWriteDeadline(time.Now().Add(streamTimeout)); err != nil {
		return err
	}
	if _, err := s.to.Write(event); err != nil {
		return err
	}
	return s.control.Flush()
}
