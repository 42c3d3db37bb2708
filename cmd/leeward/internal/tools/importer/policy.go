package importer

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"leeward/internal/util"
	"leeward/steering"
)

const byHand = "write the _steer record by hand"

// option is an optional field of a policy.
type option struct {
	key   string
	items []string
	meant string // for a note, if the field cannot be used
}

// policy returns the policy of a name, or "" if it needs none. It notes the parts that cannot be converted.
func (s *Site) policy(name string, w *Want, m conversion) string {
	c := m.choicesOf(w)
	base := c.base()
	if base == "" {
		return ""
	}
	text := "v=steer1; " + base
	if err := c.validate(text); err != nil {
		s.Lose(w.At, name+": "+w.Was, fmt.Sprintf("%s is not a valid policy: %v", text, err), byHand)
		return ""
	}

	for _, more := range c.options() {
		var refused string
		if text, refused = c.addOption(text, more); refused != "" {
			s.Lose(w.At, name+": "+refused, more.meant, byHand)
		}
	}

	if strings.Contains(text, "; count=") {
		s.noteCount(name, w)
	}
	for _, g := range c.divided() {
		s.Lose(w.At, name+": "+w.Was, "these addresses are one choice: "+strings.Join(firstOf(c.wordsOf(g)), ", "),
			"each is a choice of its own, because they are also used separately: "+byHand)
	}
	if least, exact := c.minHealthy(); !exact {
		s.Lose(w.At, name+": "+w.Was+": healthy addresses of a pool",
			"its addresses count only while enough are healthy",
			fmt.Sprintf("min= is one number, and counts within a place: here %d healthy addresses are enough", least))
	}
	return text
}

// validate checks a policy of the name.
func (c choices) validate(text string) error {
	p, err := c.parse(text)
	if p.ByAddress() && c.large {
		return fmt.Errorf("it can steer at most %d addresses", steering.MaxAddresses)
	}
	return err
}

// addOption adds an option to a policy. If the option is a list, addOption omits invalid items, and returns them.
func (c choices) addOption(text string, more option) (taken, refused string) {
	key := "; " + more.key + "="
	if all := text + key + strings.Join(more.items, ","); c.validate(all) == nil {
		return all, ""
	}

	isGood := func(item string) bool { return c.validate(text+key+item) == nil }
	good, bad := util.Filter(more.items, isGood), slices.DeleteFunc(more.items, isGood)
	if len(good) > 0 {
		text += key + strings.Join(good, ",")
	}
	return text, more.key + "=" + strings.Join(firstOf(bad), ",")
}

// firstOf shortens a list for a note.
func firstOf(items []string) []string {
	const most = 5
	if more := len(items) - most; more > 0 {
		return append(items[:most:most], fmt.Sprintf("and %d more", more))
	}
	return items
}

// options returns the fields of a policy besides its base.
func (c choices) options() (options []option) {
	add := func(needed bool, key, meant string, items ...string) {
		if needed && len(items) > 0 {
			options = append(options, option{key, items, meant})
		}
	}
	const pinned = "these clients get these addresses"
	var continents map[string]string
	countries := c.pins(c.Countries)
	if !c.large { // continent= steers single addresses
		continents, countries = byContinent(countries)
	}
	least, _ := c.minHealthy()

	add(true, "weight", "one of these addresses is chosen", c.sharesInGroups()...)
	add(c.TTL.Max > 0, "ttl", "the TTL of answers", ttl(c.TTL))
	add(c.Count > 0, "count", "an answer has at most this many addresses", fmt.Sprint(c.Count))
	add(true, "continent", pinned, pinItems("", continents)...)
	add(true, "country", pinned, pinItems("", countries)...)
	add(true, "asn", pinned, pinItems("AS", c.pins(c.ASNs))...)
	add(c.Fallback != "", "fallback", "clients get this name if the addresses are unhealthy", c.Fallback)
	add(c.Closed, "empty", "clients get no address if all are unhealthy", "closed")
	if c.Check != nil {
		add(true, "check", "it probes the addresses", c.checks.word(c.Check))
		add(true, "unchecked", "these addresses are not probed", c.unchecked()...)
		add(least > 1, "min", "a place counts only while this many addresses are healthy", fmt.Sprint(least))
	}
	return options
}

// pins returns the targets of rules by their places: "ams+lhr" for "DE".
func (c choices) pins(rules []Rule) map[string]string {
	groups, pins := map[string][]Group{}, map[string]string{}
	for _, r := range rules { // each address family may have a rule for the same place
		for _, g := range r.Groups {
			groups[r.Of] = append(groups[r.Of], c.Groups[g])
		}
		pins[r.Of] = strings.Join(c.wordsOf(groups[r.Of]...), "+")
	}
	return pins
}

func pinItems(prefix string, pins map[string]string) []string {
	return util.Map(slices.Sorted(maps.Keys(pins)), func(place string) string {
		return prefix + place + ":" + pins[place]
	})
}

func ttl(t steering.TTL) string {
	if t.Min == 0 {
		return fmt.Sprint(t.Max)
	}
	return fmt.Sprintf("%d/%d", t.Max, min(t.Min, t.Max))
}

// noteCount notes the rules whose clients get another number of addresses than count= gives to all clients.
func (s *Site) noteCount(name string, w *Want) {
	var places []string
	for _, r := range slices.Concat(w.Countries, w.ASNs) {
		addrs := 0
		for _, g := range r.Groups {
			addrs += len(w.Groups[g].Addrs)
		}
		if addrs < w.Count || addrs > w.Count && len(r.Groups) == 1 {
			places = append(places, r.Of)
		}
	}

	if len(places) > 0 {
		s.Lose(w.At, fmt.Sprintf("%s: count=%d for %s", name, w.Count, strings.Join(firstOf(util.Unique(places)), ", ")),
			"these clients get all of their own addresses, and no others",
			fmt.Sprintf("they get %d addresses, from other choices too if they have fewer: change or remove count=",
				w.Count))
	}
}
