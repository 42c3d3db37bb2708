package pdns

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/miekg/dns"

	"leeward/cmd/leeward/internal/config/rules"
	"leeward/internal/util"
	"leeward/zones"
)

// Summary is a zone in the list of zones.
type Summary struct {
	ID             string   `json:"id"`
	Name           string   `json:"name"`
	URL            string   `json:"url"`
	Kind           string   `json:"kind"`
	Account        string   `json:"account"`
	DNSSEC         *bool    `json:"dnssec,omitempty"`
	Serial         uint32   `json:"serial"`                  // before signing
	EditedSerial   *uint32  `json:"edited_serial,omitempty"` // in answers
	NotifiedSerial uint32   `json:"notified_serial"`
	LastCheck      int      `json:"last_check"`
	Catalog        string   `json:"catalog"`
	Masters        []string `json:"masters"`
}

// Details is a zone with all its settings.
type Details struct {
	Summary
	SOAEdit     string   `json:"soa_edit"`
	SOAEditAPI  string   `json:"soa_edit_api"`
	APIRectify  bool     `json:"api_rectify"`
	NSEC3Param  string   `json:"nsec3param"`
	NSEC3Narrow bool     `json:"nsec3narrow"`
	MasterKeys  []string `json:"master_tsig_key_ids"`
	SlaveKeys   []string `json:"slave_tsig_key_ids"`
	RRsets      []RRset  `json:"rrsets,omitzero"`
}

func (z *Zone) label(key string) string {
	switch {
	case z.head != nil:
		return z.head.Labels[key]
	case key == "soa_edit_api": // DNSControl cannot read a zone in which it is empty
		return defaultSOAEdit
	}
	return ""
}

// kind returns Slave for a zone from a primary, and otherwise the kind that a client has set.
func (z *Zone) kind() string {
	chain := z.view.node.Chain
	source, fetched := chain.Secondaries.Source(z.origin)
	if fetched && z.head == nil && !slices.Contains(rules.NodeLists(chain.Settings().Config), source) &&
		chain.Store.File(z.origin) == "" {
		return "Slave"
	}
	return cmp.Or(z.label("kind"), "Native")
}

func (z *Zone) summary() Summary {
	id := idOf(z.origin)
	// A client may send back what it has read. That must not turn signing off because this node lacks the secret.
	failsToSign := z.head != nil && z.head.Signed && z.signed().Unready() != ""
	return Summary{
		ID:           id,
		Name:         z.origin.String(),
		URL:          ServerPath + "/zones/" + id,
		Kind:         z.kind(),
		Account:      z.label("account"),
		DNSSEC:       new(z.signed().Signed() || failsToSign),
		Serial:       z.records.Serial(),
		EditedSerial: new(z.signed().Serial()),
		Masters:      []string{},
	}
}

// List returns all zones, or the one in the parameter zone.
func (v *View) List(query url.Values) ([]Summary, error) {
	var found []*Zone
	if query.Has("zone") {
		origin, err := parseName(query.Get("zone"))
		if err != nil {
			return nil, err
		}
		if z := v.find(origin); z != nil {
			found = append(found, z)
		}
	} else {
		found = v.all()
	}

	list := make([]Summary, len(found))
	for i, z := range found {
		if list[i] = z.summary(); query.Get("dnssec") == "false" {
			list[i].DNSSEC, list[i].EditedSerial = nil, nil
		}
	}
	return list, nil
}

// Read returns the zone, with the RRsets that the parameters rrsets, rrset_name and rrset_type select.
func (z *Zone) Read(query url.Values) (d Details, err error) {
	d = Details{
		Summary:    z.summary(),
		SOAEdit:    z.label("soa_edit"),
		SOAEditAPI: z.label("soa_edit_api"),
		APIRectify: z.label("api_rectify") != "",
		NSEC3Param: z.nsec3Param(),
		MasterKeys: []string{},
		SlaveKeys:  []string{},
	}
	switch with := query.Get("rrsets"); with {
	case "false":
		return d, nil
	case "", "true":
	default:
		return d, fmt.Errorf("invalid rrsets=%.20q (use true or false)", with)
	}

	sets, err := z.selected(query)
	d.RRsets = make([]RRset, len(sets))
	for i, s := range sets {
		d.RRsets[i] = RRset{
			Comments: []Comment{},
			Name:     s[0].Owner.String(),
			TTL:      json.Number(fmt.Sprint(s[0].TTL)),
			Type:     zones.TypeName(s[0].Type),
		}
		for _, r := range s {
			d.RRsets[i].Records = append(d.RRsets[i].Records, Record{Content: contentOf(r)})
		}
	}
	return d, err
}

func (z *Zone) nsec3Param() string {
	if s := z.signed().SetAt(z.origin, dns.TypeNSEC3PARAM); s != nil {
		return contentOf(zones.Record{Type: s.Type, RData: string(s.RData(0))})
	}
	return ""
}

// selected returns the RRsets with the name and type in a query. For one name, it does not look at the others.
func (z *Zone) selected(query url.Values) (sets [][]zones.Record, err error) {
	if !query.Has("rrset_name") {
		return z.sets(), nil
	}

	name, err := zones.ParseName(query.Get("rrset_name"))
	if err != nil {
		return nil, err
	}
	typ := dns.TypeANY
	if text := query.Get("rrset_type"); text != "" && text != "ANY" {
		typ, err = parseType(text)
	}
	node := z.records.NodeAt(name.Lower())
	if err != nil || node == nil {
		return nil, err
	}

	for _, s := range node.Sets() {
		first := zones.Record{Owner: name.Lower(), Type: s.Type, TTL: s.TTL, RData: string(s.RData(0))}
		if (typ == dns.TypeANY || typ == s.Type) && !z.isPlaceholder(first) {
			sets = append(sets, recordsOf(s, name))
		}
	}
	return sets, nil
}

// recordsOf returns the records of an RRset as written, with the owner as the client has spelled it.
func recordsOf(s *zones.RRset, owner zones.Name) (records []zones.Record) {
	for data := range s.AsWritten().All() {
		records = append(records, zones.Record{Owner: owner, Type: s.Type, TTL: s.TTL, RData: string(data)})
	}
	return records
}

// shown returns the records that clients see.
func (z *Zone) shown() iter.Seq[zones.Record] {
	return func(yield func(zones.Record) bool) {
		z.records.All()(func(r zones.Record) bool { return z.isPlaceholder(r) || yield(r) })
	}
}

// sets returns all records as written, grouped by name and type. The names below a name follow it.
func (z *Zone) sets() [][]zones.Record {
	sets := map[string][]zones.Record{} // by a key for sorting: Name.Compare would take most of the time
	for r := range z.shown() {
		r.Owner = r.Owner.Lower()
		key := string([]byte{0, byte(r.Type >> 8), byte(r.Type)}) + string(r.Owner)
		for rest := string(r.Owner); rest[0] != 0; rest = rest[1+int(rest[0]):] {
			key = rest[1:1+int(rest[0])] + "\x00" + key
		}
		sets[key] = append(sets[key], r)
	}
	return util.Map(slices.Sorted(maps.Keys(sets)), func(key string) []zones.Record { return sets[key] })
}

// Export returns the zone as text.
func (z *Zone) Export() string {
	var text strings.Builder
	for r := range z.shown() {
		fmt.Fprintf(&text, "%s\t%d\tIN\t%s\t%s\n", r.Owner.Lower(), r.TTL, zones.TypeName(r.Type), contentOf(r))
	}
	return text.String()
}

// Found is a zone or a record that a search has found.
type Found struct {
	Name       string `json:"name"`
	ObjectType string `json:"object_type"`
	ZoneID     string `json:"zone_id"`
	*FoundRecord
}

// FoundRecord has the fields that only records have.
type FoundRecord struct {
	Record
	TTL  uint32 `json:"ttl"`
	Type string `json:"type"`
	Zone string `json:"zone"`
}

// Search returns the zones and records whose name or data matches the parameter q, in which * and ? are wildcards.
func (v *View) Search(ctx context.Context, query url.Values) ([]Found, error) {
	q, want := query.Get("q"), cmp.Or(query.Get("object_type"), "all")
	most, err := strconv.Atoi(cmp.Or(query.Get("max"), "100"))
	switch {
	case q == "" || len(q) > 255:
		return nil, errors.New("q= must have 1 to 255 characters")
	case err != nil || most < 1:
		return nil, errors.New("max= must be a number above 0")
	case !slices.Contains([]string{"all", "zone", "record", "comment"}, want):
		return nil, errors.New("object_type= must be all, zone, record or comment")
	}

	wildcards := strings.NewReplacer(`\*`, ".*", `\?`, ".")
	pattern, err := regexp.Compile(`(?is)^` + wildcards.Replace(regexp.QuoteMeta(q)) + `$`)
	if err != nil {
		return nil, errors.New("q= must be UTF-8")
	}
	matches := func(text string) bool {
		bare, dotted := strings.CutSuffix(text, ".")
		return pattern.MatchString(bare) || dotted && pattern.MatchString(text)
	}

	found := []Found{}
	for _, z := range v.all() {
		id, zone := idOf(z.origin), z.origin.String()
		if (want == "all" || want == "zone") && matches(zone) {
			found = append(found, Found{Name: zone, ObjectType: "zone", ZoneID: id})
		}
		for r := range z.shown() {
			if want != "all" && want != "record" || len(found) >= most || ctx.Err() != nil {
				break
			}
			if name, content := r.Owner.Lower().String(), contentOf(r); matches(name) || matches(content) {
				record := &FoundRecord{Record{Content: content}, r.TTL, zones.TypeName(r.Type), zone}
				found = append(found, Found{name, "record", id, record})
			}
		}
		if len(found) >= most {
			break
		}
	}
	return found, ctx.Err()
}
