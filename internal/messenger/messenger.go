// Package messenger sends plain text by mail, to chats, to phones and to a pager. Shoutrrr reads the URLs of these
// services and knows their protocols.
//
// Shoutrrr has no contexts, retries by itself, puts URLs into errors, and takes a lost request to Telegram for a
// success. So the caller sends all HTTP requests.
package messenger

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/textproto"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/nicholas-fedor/shoutrrr/pkg/types"
)

// Message is plain text. No service takes any of it for markup, a mention or a header.
type Message struct {
	Key     string // the same in repetitions, which Matrix therefore shows once
	Title   string // one line
	Body    string
	Urgent  bool
	Alert   string // a pager keeps one alert for all messages with this ID
	Resolve bool   // ends the alert
	Source  string // host that sends the message
}

// Do sends an HTTP request. It returns an error unless the response is a success.
type Do func(*http.Request) error

// Service is a receiver of messages.
type Service struct {
	url      *url.URL
	protocol protocol
	running  chan struct{} // has an element for each call of protocol.send that has not returned
}

// Timeout is the time limit of Send.
const Timeout = 10 * time.Second

// maxRunning limits the connections that a frozen server can hold.
const maxRunning = 8

// Parse returns the service of a URL. It contacts no server, and its errors do not repeat the URL, which is secret.
func Parse(text string) (*Service, error) {
	all := protocols()
	scheme, _, _ := strings.Cut(text, "://")
	p, ok := all[scheme]
	if !ok {
		return nil, fmt.Errorf("must be a URL that begins with http:// or https://, or with one of: %s://",
			strings.Join(slices.Sorted(maps.Keys(all)), "://, "))
	}

	u, err := url.Parse(text)
	if err != nil || !p.valid(u) {
		return nil, fmt.Errorf("must have the form %s, with special characters escaped as in %%40", p.form)
	}
	return &Service{url: u, protocol: p, running: make(chan struct{}, maxRunning)}, nil
}

// Name returns the scheme of the URL. Any other part may be secret.
func (s *Service) Name() string { return s.url.Scheme }

// ErrRejected is in the error of a mail that the server will never accept.
var ErrRejected = errors.New("rejected")

// Send sends a message. It returns the first error of do as it is.
func (s *Service) Send(ctx context.Context, m Message, do Do) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()

	select {
	case s.running <- struct{}{}:
	default:
		return errors.New("the server has not answered earlier messages")
	}

	// Mail cannot be interrupted, so the call may outlive this function.
	result := make(chan error, 1)
	go func() {
		r := &relay{ctx: ctx, do: do}
		err := s.protocol.send(new(*s.url), m, &http.Client{Transport: r})
		<-s.running
		if r.err != nil {
			result <- r.err
			return
		}
		result <- s.withoutSecrets(err)
	}()

	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return fmt.Errorf("no answer: %w", ctx.Err())
	}
}

// withoutSecrets returns an error of Shoutrrr in one line, without URL and password.
func (s *Service) withoutSecrets(err error) error {
	if err == nil {
		return nil
	}
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		err = wrapped.Err
	}

	text := strings.Join(strings.Fields(err.Error()), " ")
	if password, _ := s.url.User.Password(); password != "" {
		text = strings.NewReplacer(password, "(hidden)", url.QueryEscape(password), "(hidden)").Replace(text)
	}
	if reply, ok := errors.AsType[*textproto.Error](err); ok && reply.Code/100 == 5 {
		return fmt.Errorf("%w: %s", ErrRejected, text)
	}
	return errors.New(text)
}

// relay hands requests to the caller of Send. It always reports a success to Shoutrrr, which therefore never retries.
type relay struct {
	ctx context.Context
	do  Do
	err error // the first
}

func (r *relay) RoundTrip(request *http.Request) (*http.Response, error) {
	if err := r.do(request.WithContext(r.ctx)); r.err == nil {
		r.err = err
	}
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader("{}"))}, nil
}

// protocol is a kind of service.
type protocol struct {
	form  string // of its URLs
	valid func(*url.URL) bool
	send  func(*url.URL, Message, *http.Client) error
}

// newProtocol returns a protocol that sets up a service of Shoutrrr for each message, because sending changes it.
func newProtocol[T any, S interface {
	*T
	Initialize(*url.URL, types.StdLogger) error
}](form string, send func(S, Message, *http.Client) error) protocol {
	return protocol{
		form:  form,
		valid: func(u *url.URL) bool { return S(new(T)).Initialize(new(*u), nil) == nil },
		send: func(u *url.URL, m Message, client *http.Client) error {
			service := S(new(T))
			if err := service.Initialize(u, nil); err != nil {
				return err
			}
			return send(service, m, client)
		},
	}
}
