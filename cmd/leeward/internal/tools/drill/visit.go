package drill

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"time"

	"leeward/internal/util"
)

const (
	pageTimeout   = 10 * time.Second
	mostRedirects = 5
	mostVisited   = 20 // further names; the checks of the nodes must suffice for the rest
	visitsAtOnce  = 8
)

// visit is a request for a page to the primary and to a standby. It finds what a check can miss: the certificate of a
// site that is checked over HTTP, or that of a further name.
type visit struct {
	page     string
	standby  string
	required bool // the standby must serve the page, even if the primary does not
	quiet    bool // a success is not shown

	atPrimary, atStandby response
}

// response is the result of a request.
type response struct {
	status int
	err    error
}

func (r response) isPage() bool { return r.err == nil && r.status < http.StatusBadRequest }

func (r response) String() string {
	if r.err != nil {
		return r.err.Error()
	}
	return fmt.Sprintf("status %d", r.status)
}

// testPages tests that the standbys serve what the primary serves.
func (d *drill) testPages(ctx context.Context, s *site) {
	visits := d.planVisits(s)
	util.Concurrently(len(visits), visitsAtOnce, func(i int) {
		v := &visits[i]
		v.atStandby = d.request(ctx, v.page, v.standby)
		if !v.atStandby.isPage() {
			v.atPrimary = d.request(ctx, v.page, s.addresses[0].Address)
		}
	})
	if ctx.Err() != nil {
		return
	}

	for _, v := range visits {
		if step := v.judge(); step.Level != "" {
			d.add(step.Level, step.Do, "%s", step.Text)
		}
	}
	if more := len(s.others) - mostVisited; more > 0 {
		d.add(Warning, "", "the pages of %s are not requested", util.Plural(more, "more name"))
	}
}

func (d *drill) planVisits(s *site) (visits []visit) {
	pages, given := pagesOf(s.public, s.policy.Check), ""
	if u := d.Subject.page; u != nil {
		given = withHost(*u, s.public)
		pages = util.Unique([]string{given}, pages)
	}
	for _, a := range s.addresses {
		if slices.Contains(s.primary, a.Address) {
			continue
		}
		for _, page := range pages {
			visits = append(visits, visit{page: page, standby: a.Address, required: page == given})
		}
	}

	for _, other := range s.others[:min(len(s.others), mostVisited)] {
		host := cmp.Or(checkedHost(other.check), other.name)
		for _, page := range util.Unique(pagesOf(other.name, other.check), pagesOf(host, other.check)) {
			for _, standby := range util.Filter(other.standby, isAddress) {
				visits = append(visits, visit{page: page, standby: standby, quiet: true})
			}
		}
	}

	var unique []visit
	for _, v := range visits {
		if !slices.ContainsFunc(unique, func(u visit) bool { return u.page == v.page && u.standby == v.standby }) {
			unique = append(unique, v)
		}
	}
	return unique
}

// pagesOf returns the URLs at which visitors may enter a site. It returns none if its check is not that of a web site.
func pagesOf(host, check string) []string {
	u := checkedURL(check)
	if u == nil {
		return nil
	}

	checked := withHost(url.URL{Scheme: u.Scheme, Host: u.Host}, host)
	return util.Unique([]string{checked, "https://" + bare(host) + "/", "http://" + bare(host) + "/"})
}

// withHost returns a URL with another host name, and without a password.
func withHost(u url.URL, host string) string {
	port := u.Port()
	u.Host, u.User, u.Path = bare(host), nil, cmp.Or(u.Path, "/")
	if port != "" {
		u.Host += ":" + port
	}
	return u.String()
}

// judge returns the step for a visit, or the zero value if there is nothing to say. The first row that fits applies:
//
//	the standby              the primary               step
//	serves the page          any                       ok
//	has no route from here   any                       warning
//	fails a required page    any                       failed
//	has a bad certificate    does not answer either    warning
//	fails                    does not answer either    none
//	has an error status      has the same              none
//	fails                    any other                 failed
func (v *visit) judge() Step {
	err := v.atStandby.err
	noRoute := errors.Is(err, syscall.ENETUNREACH) || errors.Is(err, syscall.EADDRNOTAVAIL)
	_, badCertificate := errors.AsType[*tls.CertificateVerificationError](err)
	isAlike := v.atPrimary.err != nil || v.atPrimary.status == v.atStandby.status

	switch {
	case v.atStandby.isPage() && v.quiet:
		return Step{}
	case v.atStandby.isPage():
		return Step{OK, fmt.Sprintf("the standby %s serves %s", v.standby, v.page), ""}
	case noRoute:
		text := fmt.Sprintf("%s is not tested at %s: this host has no route", v.page, v.standby)
		return Step{Warning, text, otherHost}
	case v.required:
	case isAlike && badCertificate:
		return Step{Warning, fmt.Sprintf("neither the primary nor %s serves %s: %v", v.standby, v.page, err), ""}
	case isAlike:
		return Step{}
	}

	text := fmt.Sprintf("the standby %s does not serve %s: %s", v.standby, v.page, v.atStandby)
	return Step{Failed, text, "repair the web server there; for certificates, see docs/guides/acme.md"}
}

// request requests a page from an address. It follows redirects within the site, also to www.
func (d *drill) request(ctx context.Context, page, address string) response {
	addr := parseAddress(address)
	client := &http.Client{
		Transport:     transportTo(cmp.Or(d.Survey.Local[addr], addr)),
		CheckRedirect: stayOnSite,
		Timeout:       pageTimeout,
	}

	request, err := http.NewRequestWithContext(ctx, http.MethodGet, page, nil)
	if err != nil {
		return response{err: err}
	}
	request.Header.Set("User-Agent", "leeward-drill")

	reply, err := client.Do(request)
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		return response{err: wrapped.Err}
	}
	defer reply.Body.Close()
	return response{status: reply.StatusCode}
}

// transportTo returns a transport that connects to one address, whatever the URL says.
func transportTo(addr netip.Addr) *http.Transport {
	dial := func(ctx context.Context, network, hostPort string) (net.Conn, error) {
		_, port, _ := net.SplitHostPort(hostPort) // the transport has joined them
		return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(addr.String(), port))
	}
	return &http.Transport{DialContext: dial, DisableKeepAlives: true}
}

func stayOnSite(next *http.Request, via []*http.Request) error {
	host, first := strings.ToLower(next.URL.Hostname()), via[0].URL.Hostname()
	if host != first && host != "www."+first {
		return http.ErrUseLastResponse
	}
	if len(via) > mostRedirects {
		return errors.New("too many redirects")
	}
	return nil
}
