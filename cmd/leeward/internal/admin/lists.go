package admin

import (
	"cmp"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"leeward/cmd/leeward/internal/admin/control"
	"leeward/cmd/leeward/internal/api"
	"leeward/internal/util"
)

// listRoutes returns the requests for zones and steered names.
func listRoutes(node *control.Control) []Route {
	offset := Param{Name: "offset", Words: "number of entries to skip; give it for the first page, too"}
	return []Route{
		{Method: "GET", Pattern: "/v1/zones", Role: RoleRead, Scoped: true, Summary: "Zones, those with errors first",
			Query: []Param{{Name: "match", Words: "part of the name or error"},
				{Name: "limit", Words: "maximum number of zones, up to 1000; default 100"}, offset},
			Reply: api.ZoneList{},
			Handle: replyWith(func(r *http.Request, who Caller) (any, error) {
				return zoneList(r, who.reporter(node).Status().Zones)
			})},
		{Method: "GET", Pattern: "/v1/names", Role: RoleRead, Scoped: true, Summary: "Steered names with their health, the worst first",
			Query: []Param{{Name: "match", Words: "part of the name"},
				{Name: "limit", Words: "maximum number of names, up to 100000; default 100"}, offset},
			Reply: api.NameList{},
			Handle: replyWith(func(r *http.Request, who Caller) (any, error) {
				return nameList(r, who.reporter(node).Names)
			})},
	}
}

// The highest limits of lists.
const (
	maxZones  = 1000
	MostNames = 100_000
)

// limitOf parses the limit of a list.
func limitOf(r *http.Request, most int) (int, error) {
	text := r.URL.Query().Get("limit")
	if text == "" {
		return api.ListedFirst, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > most {
		return 0, fmt.Errorf("invalid limit %.20q (use 1 to %d)", text, most)
	}
	return n, nil
}

// pageOf returns the part of a list that the offset of a request and a limit select.
func pageOf[T any](r *http.Request, list []T, limit int) ([]T, error) {
	text := cmp.Or(r.URL.Query().Get("offset"), "0")
	offset, err := strconv.Atoi(text)
	if err != nil || offset < 0 {
		return nil, fmt.Errorf("invalid offset %.20q (use 0 or more)", text)
	}

	list = list[min(offset, len(list)):]
	return list[:min(limit, len(list))], nil
}

func nameList(r *http.Request, names func(match string, most int) api.NameList) (any, error) {
	limit, err := limitOf(r, MostNames)
	if err != nil {
		return nil, err
	}

	// Which of equally healthy names come first depends on how many are asked for, so pages are cut from all.
	most := limit
	if r.URL.Query().Has("offset") {
		most = math.MaxInt
	}
	list := names(strings.TrimSpace(r.URL.Query().Get("match")), most)
	list.Names, err = pageOf(r, list.Names, limit)
	return list, err
}

func zoneList(r *http.Request, all []api.Zone) (any, error) {
	limit, err := limitOf(r, maxZones)
	if err != nil {
		return nil, err
	}
	part := strings.ToLower(strings.TrimSpace(r.URL.Query().Get("match")))
	matched := []api.Zone{}
	for _, z := range all {
		said := strings.ToLower(z.Origin + "\n" + z.File + "\n" + z.Error + "\n" + strings.Join(z.Warnings, "\n"))
		if strings.Contains(said, part) {
			matched = append(matched, z)
		}
	}
	list, _ := worstZones(matched, len(matched))
	list, err = pageOf(r, list, limit)
	return api.ZoneList{Zones: list, Matched: len(matched), All: len(all)}, err
}

// worstZones returns the worst zones: first those with errors, then those with warnings. It also returns the number of all zones with
// errors.
func worstZones(all []api.Zone, most int) (zones []api.Zone, bad int) {
	zones = slices.Clone(all)
	slices.SortStableFunc(zones, func(a, b api.Zone) int { return cmp.Compare(a.Rank(), b.Rank()) })
	bad = util.Count(zones, func(z api.Zone) bool { return z.Error != "" })
	return zones[:min(len(zones), most)], bad
}

// Names returns steered names with their health, the worst first.
func (c *Client) Names(most int) (list api.NameList, err error) {
	return list, c.Do("GET", fmt.Sprintf("/v1/names?limit=%d", most), nil, &list)
}

// Zones returns all zones whose name or error contains a text, those with errors first.
func (c *Client) Zones(match string) ([]api.Zone, error) {
	all := []api.Zone{}
	for {
		var page api.ZoneList
		path := fmt.Sprintf("/v1/zones?match=%s&limit=%d&offset=%d", url.QueryEscape(match), maxZones, len(all))
		err := c.Do("GET", path, nil, &page)
		if all = append(all, page.Zones...); err != nil || len(page.Zones) < maxZones {
			return all, err
		}
	}
}
