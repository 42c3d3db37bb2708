package admin

import (
	"cmp"
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"leeward/internal/util"
)

// proxyHeader carries the secret of the proxy.
const proxyHeader = "X-Leeward-Proxy"

// Proxy is a reverse proxy that signs users in, and names them and their groups in headers.
type Proxy struct {
	From                     []netip.Prefix
	SHA256                   [sha256.Size]byte // of its secret
	UserHeader, GroupsHeader string
	Separator                string // of groups; "": the header decides
	Groups                   []Certified
}

// namesUser reports whether a request names a user and has a secret, as those of the proxy do. The proxy may be nil.
// The paths for routers are left out, because following a link to them would change addresses.
func (p *Proxy) namesUser(r *http.Request) bool {
	return p != nil && r.Header.Get(p.UserHeader) != "" && proxySecret(r) != "" && !isDynDNS(r.URL.Path)
}

func proxySecret(r *http.Request) string {
	_, password, _ := r.BasicAuth() // oauth2-proxy has a flag for this, but none for a header
	return cmp.Or(r.Header.Get(proxyHeader), password)
}

// sent reports whether a request comes from the proxy. The address alone proves too little: all users of the proxy's
// host share it, and so do web pages that reach an ssh tunnel.
func (p *Proxy) sent(r *http.Request) bool {
	from, _ := netip.ParseAddrPort(r.RemoteAddr) // no prefix contains an invalid address
	listed := func(prefix netip.Prefix) bool { return prefix.Contains(from.Addr().Unmap().WithZone("")) }
	isSecret := func(text string) bool {
		sum := sha256.Sum256([]byte(text))
		return subtle.ConstantTimeCompare(sum[:], p.SHA256[:]) == 1
	}

	// If the user's name has a colon, basic authentication makes the rest of it a part of the password.
	secret := proxySecret(r)
	last := secret[strings.LastIndex(secret, ":")+1:]
	return slices.ContainsFunc(p.From, listed) && (isSecret(secret) || isSecret(last))
}

// caller returns the user that the proxy names.
//
//	the headers                   result
//	are repeated                  denied: the proxy may have added its own to those of the client
//	have no group with a role     denied
//	have such groups              the highest of their roles; for edit, with the zones of all of them
func (p *Proxy) caller(who Caller, h http.Header) (Caller, *denial) {
	if len(h.Values(p.UserHeader)) > 1 || len(h.Values(p.GroupsHeader)) > 1 {
		return who, &denial{refusedRole, http.StatusForbidden, "the proxy has sent the user or the groups twice"}
	}

	who.Name, who.Way = shorten(h.Get(p.UserHeader)), ByProxy
	who.token.SHA256 = sha256.Sum256([]byte(who.String()))
	usual := ","
	if strings.HasPrefix(strings.ToLower(p.GroupsHeader), "x-authentik-") {
		usual = "|"
	}
	groups := util.Map(strings.Split(h.Get(p.GroupsHeader), cmp.Or(p.Separator, usual)), strings.TrimSpace)
	for _, g := range p.Groups {
		if g.Name != "" && slices.Contains(groups, g.Name) {
			who.Role, who.Zones = max(who.Role, g.Role), append(who.Zones, g.Zones...)
		}
	}

	if who.Role != RoleEdit {
		who.Zones = nil
	}
	if who.Role == RoleOpen {
		return who, &denial{refusedRole, http.StatusForbidden, fmt.Sprintf("%s is in none of admin.proxy.groups", who)}
	}
	return who, nil
}
