package probe

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"

	"leeward/steering"
)

const (
	mostRedirects = 10

	// Each redirect would cost a request in each probe. So this many probes for each redirect go straight to the page.
	directProbes  = 10
	mostShortcuts = 4096 // addresses of one check; a host may get new ones all the time
)

var errRedirectLoop = wrongAnswer("too many redirects")

// redirect is the result of a request that leads to another page of the site.
type redirect struct {
	to         *httpCheck
	setsCookie bool
}

func (redirect) Error() string { return "redirect" }

// followingCheck is an httpCheck that follows redirects to the same site. All its requests go to the probed address.
type followingCheck struct {
	first *httpCheck

	mu        sync.Mutex
	shortcuts map[netip.Addr]shortcut
}

// shortcut is where the redirects of an address have led.
type shortcut struct {
	to      *httpCheck
	left    int  // probes that may still use it
	isKnown bool // an earlier probe has found it
}

func (c *followingCheck) run(ctx context.Context, addr netip.Addr) error {
	at := c.shortcutOf(addr)
	var withCookie []string // the pages to which a redirect with a cookie has led
	for range mostRedirects + 1 {
		err := at.to.run(ctx, addr)
		next, isRedirect := errors.AsType[redirect](err)
		if !isRedirect {
			c.remember(addr, at, err)
			return err
		}

		if at.isKnown { // the site has changed, so the next probe begins at the first page
			at.left = 0
		} else {
			at.left += directProbes
		}
		at.to = next.to

		// Probes keep no cookies. A site that needs one leads them round in a circle, but not its visitors.
		page := string(next.to.check.Type) + "://" + next.to.check.Host + next.to.check.Path
		if slices.Contains(withCookie, page) {
			return nil
		}
		if next.setsCookie {
			withCookie = append(withCookie, page)
		}
	}

	c.remember(addr, at, errRedirectLoop)
	return errRedirectLoop
}

func (c *followingCheck) shortcutOf(addr netip.Addr) shortcut {
	c.mu.Lock()
	defer c.mu.Unlock()
	return cmp.Or(c.shortcuts[addr], shortcut{to: c.first})
}

// remember keeps the page at which a probe has ended. After a wrong answer the next probe begins at the first page,
// because visitors may no longer be sent to this one.
func (c *followingCheck) remember(addr netip.Addr, at shortcut, err error) {
	if errors.Is(err, errOnlyConnect) {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if at.left <= 0 || (err != nil && !failureOf(err, addr).cause.Silent()) {
		delete(c.shortcuts, addr)
		return
	}

	if c.shortcuts == nil || len(c.shortcuts) > mostShortcuts {
		c.shortcuts = map[netip.Addr]shortcut{}
	}
	c.shortcuts[addr] = shortcut{to: at.to, left: at.left - 1, isKnown: true}
}

// behind returns the check of the page to which a response leads. It returns nil if that is no page of this site. The
// site is the host name with and without www, over HTTP and HTTPS.
func (h *httpCheck) behind(r response) *httpCheck {
	if !h.check.Follow || r.status/100 != 3 || r.location == "" {
		return nil
	}

	from := *h.path
	from.Scheme, from.Host = string(h.check.Type), h.check.Host
	to, err := from.Parse(r.location)
	if err != nil || siteOf(to) != siteOf(&from) || (to.Scheme != "http" && to.Scheme != "https") {
		return nil
	}

	c := h.check
	c.Type = steering.CheckType(to.Scheme)
	c.Verify = c.Type == steering.CheckHTTPS
	c.Host = strings.ToLower(to.Host)
	c.Path = strings.ReplaceAll(to.RequestURI(), " ", "%20")
	c.Port = 80
	if c.Verify {
		c.Port = 443
	}
	if port, err := strconv.ParseUint(to.Port(), 10, 16); err == nil {
		c.Port = uint16(port)
	}

	next, err := newHTTPCheck(c, h.dialer)
	if err != nil {
		return nil
	}
	next.roots = h.roots
	return next
}

func siteOf(u *url.URL) string {
	return strings.TrimPrefix(strings.TrimSuffix(strings.ToLower(u.Hostname()), "."), "www.")
}
