package admin

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"leeward/cmd/leeward/internal/api"
	"leeward/zones"
	"leeward/zones/update"
)

const (
	callerPath = "/v1/caller"
	tokensPath = "/v1/tokens"
)

// tokenRoutes returns the requests about the caller, and about the tokens of customers, which are in the log of dynamic
// records. Only admins and panels may manage these.
func tokenRoutes(node ZoneEditor, guard *Guard) []Route {
	describe := func(_ *http.Request, who Caller) (any, error) {
		return api.Caller{Name: who.Name, Role: who.Role.String(), Zones: bare(who.Zones), Names: bare(who.Names)}, nil
	}
	tokens := issuer{node, guard}
	return []Route{{
		Method: "GET", Pattern: callerPath, Role: RoleRead, Scoped: true,
		Summary: "Name, role and zones of the caller",
		Reply:   api.Caller{}, Handle: replyWith(describe),
	}, {
		Method: "GET", Pattern: tokensPath, Role: RoleEdit, AllZones: true,
		Summary: "Tokens of customers, without their secrets",
		Reply:   []api.Token{}, Handle: replyWith(tokens.list),
	}, {
		Method: "POST", Pattern: tokensPath, Role: RoleEdit, AllZones: true, Long: true,
		Summary: "Create a token for a customer, on all nodes",
		Body:    api.TokenRequest{}, Reply: api.CreatedToken{}, Handle: withBody(tokens.create),
	}, {
		Method: "DELETE", Pattern: tokensPath + "/{name}", Role: RoleEdit, AllZones: true, Long: true,
		Summary: "Revoke the token of a customer, on all nodes",
		Reply:   api.ChangedToken{}, Handle: replyWith(tokens.revoke),
	}}
}

// issuer manages the tokens of customers.
type issuer struct {
	node  ZoneEditor
	guard *Guard
}

// find is a tokenFinder.
func (i issuer) find(sum [sha256.Size]byte) (t update.Token, found bool, lacking string) {
	records := i.node.Editor().Chain.Records
	lacking = records.Lacking()
	t, found = records.State().Token(sum)
	return t, found, lacking
}

// managed returns the tokens that a caller manages. A panel does not manage other panels.
func (i issuer) managed(who Caller) ([]update.Token, error) {
	records := i.node.Editor().Chain.Records
	if why := records.Lacking(); why != "" {
		return nil, &api.Refusal{Reason: "ask another node instead of this one: " + why, Later: true}
	}

	others := func(t update.Token) bool { return who.Role != RoleAdmin && isPanel(t.Zones) }
	return slices.DeleteFunc(slices.Collect(records.State().Tokens()), others), nil
}

func (i issuer) list(_ *http.Request, who Caller) (any, error) {
	tokens, err := i.managed(who)
	list := []api.Token{}
	for _, t := range tokens {
		list = append(list, describeToken(t))
	}
	slices.SortFunc(list, func(a, b api.Token) int { return strings.Compare(a.Name, b.Name) })
	return list, err
}

func (i issuer) create(request api.TokenRequest, _ *http.Request, who Caller) (any, error) {
	scope, names, err := ParseRights(request)
	token := update.Token{Name: request.Name, Zones: scope, Names: names}
	switch {
	case err != nil:
		return nil, err
	case !regexp.MustCompile(`^\w[\w.@+:-]{0,99}$`).MatchString(token.Name):
		return nil, fmt.Errorf("invalid name %.110q (use up to 100 letters, digits and ._@+:-)", token.Name)
	case isPanel(token.Zones) && who.Role != RoleAdmin: // it would keep its rights after it was revoked
		return nil, &api.Refusal{Reason: "only the role admin can create a token for all zones"}
	case i.guard.access.Load().hasName(token.Name):
		return nil, &api.Refusal{Reason: fmt.Sprintf("the name %q is in the configuration: choose another", token.Name)}
	}

	var secret string
	secret, token.SHA256 = NewToken()
	token.Created, token.By = i.guard.clock().UTC().Truncate(time.Second), who.Name
	return api.CreatedToken{ChangedToken: i.describeChange(token, who), Secret: secret}, i.store(update.Grant, token)
}

func (i issuer) revoke(r *http.Request, who Caller) (any, error) {
	// Another node may just have created the token. An update without changes returns when this one has caught up.
	result := i.node.Editor().Update(update.Request{Zone: zones.Root, Key: zones.Root})
	if result.RCode == dns.RcodeServerFailure {
		return nil, &api.Refusal{Reason: result.Why, Later: true}
	}

	tokens, err := i.managed(who)
	if err != nil {
		return nil, err
	}

	name := r.PathValue("name")
	at := slices.IndexFunc(tokens, func(t update.Token) bool { return t.Name == name })
	if at < 0 {
		return nil, &api.Refusal{Reason: fmt.Sprintf(
			"there is no token %q; to revoke one of the configuration, remove it there", shorten(name))}
	}
	return i.describeChange(tokens[at], who), i.store(update.Revoke, tokens[at])
}

// describeChange returns a token with those that overlap it. A panel does not see the tokens of the configuration.
func (i issuer) describeChange(t update.Token, who Caller) api.ChangedToken {
	overlaps := []string{}
	for _, other := range i.node.Editor().Chain.Current().Overlaps(t) {
		if who.Role == RoleAdmin || !other.Created.IsZero() {
			overlaps = append(overlaps, other.Name)
		}
	}
	slices.Sort(overlaps)
	return api.ChangedToken{Token: describeToken(t), Overlaps: overlaps}
}

func (i issuer) store(order update.Order, t update.Token) error {
	if result := i.node.Editor().Update(update.Request{Order: order, Token: t}); result.RCode != dns.RcodeSuccess {
		return &api.Refusal{Reason: result.Why, Later: result.RCode == dns.RcodeServerFailure}
	}
	return nil
}

// ParseRights returns the zones and the names of a token with the role edit.
func ParseRights(r api.TokenRequest) (scope update.Scope, names []zones.Name, err error) {
	if (len(r.Zones) == 0) == (len(r.Names) == 0) {
		return nil, nil, errors.New("a token with role edit needs either zones or names")
	}

	if scope, err = parseNames(r.Zones); err == nil {
		names, err = parseNames(r.Names)
	}
	return scope, names, err
}

// parseNames returns names in lower case. The list is never nil, because a nil scope has no limit.
func parseNames(texts []string) ([]zones.Name, error) {
	names := []zones.Name{}
	for _, text := range texts {
		name, err := zones.ParseOrigin(text)
		if err != nil || text == "" || strings.Contains(strings.TrimPrefix(text+".", "*."), "*") {
			return nil, fmt.Errorf("invalid domain name %.80q (examples: example.com, *.example.com)", text)
		}
		names = append(names, name.Lower())
	}
	return names, nil
}

// isPanel reports whether a list of zones has the entry for all zones.
func isPanel(s update.Scope) bool { return slices.Contains(s, "\x01*"+zones.Root) }

func describeToken(t update.Token) api.Token {
	return api.Token{Name: t.Name, Zones: bare(t.Zones), Names: bare(t.Names), Created: t.Created, By: t.By}
}

// bare returns names without their final dots.
func bare(names []zones.Name) []string {
	list := make([]string, len(names))
	for i, name := range names {
		list[i] = name.Bare()
	}
	return list
}

// Tokens returns the tokens of customers.
func (c *Client) Tokens() (list []api.Token, err error) {
	return list, c.Do("GET", tokensPath, nil, &list)
}

// CreateToken creates a token for a customer.
func (c *Client) CreateToken(r api.TokenRequest) (t api.CreatedToken, err error) {
	return t, c.Do("POST", tokensPath, r, &t)
}

// RevokeToken revokes the token of a customer.
func (c *Client) RevokeToken(name string) (t api.ChangedToken, err error) {
	return t, c.Do("DELETE", tokensPath+"/"+url.PathEscape(name), nil, &t)
}
