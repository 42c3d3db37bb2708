package admin

import (
	"fmt"
	"log/slog"
	"net/netip"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/config"
)

// LoadAccess is like AccessOf, and also loads the TLS files.
func LoadAccess(c config.Admin, listen netip.AddrPort, log *slog.Logger) (a Access, err error) {
	if a, err = AccessOf(c, listen); err != nil || c.TLS == nil {
		return a, err
	}
	a.Identity, err = LoadIdentity(TLSFiles{Certificate: c.TLS.Certificate, Key: c.TLS.Key, ClientCA: c.TLS.ClientCA}, log)
	return a, err
}

// AccessOf returns who may use the admin address. It accepts callers without a token or certificate only on loopback.
// The address in use counts, because a new address in the configuration needs a restart.
func AccessOf(c config.Admin, listen netip.AddrPort) (a Access, err error) {
	a.Anonymous = c.Anonymous == config.AnonymousRead && listen.Addr().IsLoopback()
	a.Limits = c.Limits
	for _, t := range c.Tokens {
		token := Token{Name: t.Name, Role: roleOf(t.Role), SHA256: t.SHA256}
		if token.Role == RoleEdit {
			if token.Zones, token.Names, err = ParseRights(api.TokenRequest{Zones: t.Zones, Names: t.Names}); err != nil {
				return a, fmt.Errorf("token %s: %w", t.Name, err)
			}
		}
		a.Tokens = append(a.Tokens, token)
	}

	if p := c.Proxy; p != nil {
		a.Proxy = &Proxy{From: p.From, SHA256: p.SHA256, UserHeader: p.UserHeader, GroupsHeader: p.GroupsHeader,
			Separator: p.Separator}
		if a.Proxy.Groups, err = rolesOf("group", p.Groups); err != nil {
			return a, err
		}
	}
	if c.TLS != nil {
		a.Clients, err = rolesOf("certificate", c.TLS.Clients)
	}
	return a, err
}

func rolesOf(kind string, entries []config.Certified) (list []Certified, err error) {
	for _, n := range entries {
		scope, err := parseNames(n.Zones)
		if err != nil {
			return nil, fmt.Errorf("%s %s: %w", kind, n.Name, err)
		}
		list = append(list, Certified{Name: n.Name, Role: roleOf(n.Role), Zones: scope})
	}
	return list, nil
}

func roleOf(name string) Role {
	role, err := ParseRole(name)
	if err != nil {
		panic(err) // the configuration was checked
	}
	return role
}

// Problems reports a certificate that locks operators out, now or soon, and actions that the audit log lacks.
func (g *Guard) Problems(f *api.Findings, now time.Time) {
	if identity := g.Identity(); identity != nil {
		if problem := identity.Problem(now); problem != "" {
			f.Warn("%s", problem)
		}
	}
	if lost, err := g.Audit().Lost(); err != nil {
		f.Warn("%d actions since the start are not in the audit log: %v", lost, err)
	}
}
