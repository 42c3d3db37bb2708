package gdnsd

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"leeward/cmd/leeward/internal/tools/importer"
	"leeward/cmd/leeward/internal/tools/importer/master"
	"leeward/internal/util"
	"leeward/steering"
)

// source is a resource of a plugin.
type source struct {
	reference importer.Place // place of the record that refers to the resource
	name      string         // "geoip!www"
	value     *value
	parents   []*value // the values from which the resource inherits settings, the nearest first
}

// setting returns a setting of the resource, or one that it inherits, or nil.
func (s source) setting(key string) *value {
	if v := s.value.get(key); v != nil {
		return v
	}
	for _, v := range s.parents {
		if v := v.get(key); v != nil {
			return v
		}
	}
	return nil
}

// isTrue returns true if a setting has the value "true".
func (s source) isTrue(key string) bool {
	v := s.setting(key)
	return v != nil && strings.EqualFold(v.text, "true")
}

// partSource returns the source for a part of the resource.
func (s source) partSource(v *value, name string) source {
	return source{s.reference, s.name + name, v, append([]*value{s.value}, s.parents...)}
}

// plugin describes a plugin.
type plugin struct {
	read        func(*config, source) (*importer.Want, error)
	settings    []string // keys that are not resources
	resourceKey string   // key of the hash that contains the resources; "": they are next to the settings
}

// plugins returns the supported plugins.
func plugins() map[string]plugin {
	return map[string]plugin{
		"static":   {read: (*config).convertStatic},
		"simplefo": {read: (*config).simplefo, settings: []string{"service_types"}},
		"multifo":  {read: (*config).multifo, settings: []string{"service_types", "up_thresh", "ignore_health"}},
		"weighted": {read: (*config).convertWeighted, settings: []string{"service_types", "up_thresh", "multi"}},
		"metafo":   {read: (*config).metafo, resourceKey: "resources"},
		"geoip":    {read: (*config).geoip, resourceKey: "resources"},
	}
}

// unsupportedPlugins are plugins of gdnsd that Leeward cannot replace.
var unsupportedPlugins = []string{"reflect", "null", "extmon", "extfile", "http_status", "tcp_connect"}

// dynamic converts a DYNA or DYNC record.
func (c *config) dynamic(z *importer.Zone, r master.Record) error {
	if len(r.Data) != 1 {
		return r.At.Errorf("%s %s: expected one PLUGIN!RESOURCE", r.Owner, r.Type)
	}
	ref := r.Data[0].Text()
	ttl, err := c.ttl(r)
	if err != nil {
		return err
	}
	w, err := c.resource(r.At, ref)
	switch {
	case err != nil:
		return err
	case w == nil:
		c.site.Lose(r.At, z.Relative(r.Owner)+": "+r.Type+" "+ref, "the name has no records now", "write them by hand")
		return nil
	case w.HasHosts() && r.Type == "DYNA":
		return r.At.Errorf("%s DYNA %s: only DYNC can return a CNAME", r.Owner, ref)
	}
	w.At, w.Was, w.TTL = r.At, r.Type+" "+ref, ttl
	if err := z.Want(r.Owner, ttl.Max, dns.TypeNone, w); err != nil {
		return r.At.Errorf("%s: %w", r.Owner, err)
	}
	return nil
}

// ttl parses the TTL of DYNA and DYNC: MAX or MAX/MIN. MIN is half of MAX by default.
func (c *config) ttl(r master.Record) (steering.TTL, error) {
	longest, shortest, both := strings.Cut(r.TTL, "/")
	most := r.Default
	var err error
	if longest != "" {
		if most, err = master.ParseTTL(longest); err != nil {
			return steering.TTL{}, r.At.Errorf("%s: %w", r.Owner, err)
		}
	}
	least := most / 2
	if both {
		if least, err = master.ParseTTL(shortest); err != nil {
			return steering.TTL{}, r.At.Errorf("%s: %w", r.Owner, err)
		}
	}
	most, least = c.limitTTL(most), c.limitTTL(least)
	if least > most {
		return steering.TTL{}, r.At.Errorf("%s: invalid TTL %s: the second is greater than the first", r.Owner, r.TTL)
	}
	return steering.TTL{Max: max(most, 1), Min: max(least, 1)}, nil
}

// resource returns the policy of PLUGIN!RESOURCE, nil if it cannot be converted.
func (c *config) resource(at importer.Place, ref string) (*importer.Want, error) {
	name, resource, _ := strings.Cut(ref, "!")
	p, known := plugins()[name]
	if !known {
		return nil, c.unknown(at, ref, name)
	}
	top := c.plugins.get(name)
	if top == nil {
		return nil, at.Errorf("%s: the configuration has no plugin %s", ref, name)
	}
	list := top
	if p.resourceKey != "" {
		if list = top.get(p.resourceKey); list == nil {
			return nil, top.at.Errorf("plugin %s: no %s", name, p.resourceKey)
		}
	}
	if err := cmp.Or(top.hash("plugin "+name), list.hash("plugin "+name)); err != nil {
		return nil, err
	}
	if base, dc, ok := c.partOf(p, list, resource); ok {
		return c.only(source{at, ref, base, []*value{top}}, dc)
	}
	v := list.get(resource)
	isResource := func(key string) bool { return p.resourceKey != "" || !slices.Contains(p.settings, key) }
	if v == nil || !isResource(resource) {
		names := util.Filter(list.keys(), isResource)
		return nil, at.Errorf("%s: plugin %s has no resource %q%s", ref, name, resource, util.Hint(resource, names))
	}
	return p.read(c, source{at, ref, v, []*value{top}})
}

// partOf splits RESOURCE/DATACENTER.
func (c *config) partOf(p plugin, list *value, resource string) (base *value, dc string, ok bool) {
	cut := strings.LastIndexByte(resource, '/')
	if p.resourceKey == "" || cut < 0 || list.get(resource) != nil {
		return nil, "", false
	}
	base = list.get(resource[:cut])
	return base, resource[cut+1:], base != nil
}

// unknown handles a reference to an unsupported plugin. If the plugin is known to gdnsd or in the configuration, unknown notes that the
// answer cannot be converted. Otherwise it returns an error.
func (c *config) unknown(at importer.Place, ref, name string) error {
	switch {
	case slices.Contains(unsupportedPlugins, name):
	case c.plugins.get(name) != nil: // a third-party plugin
	default:
		names := slices.AppendSeq(slices.Clone(unsupportedPlugins), maps.Keys(plugins()))
		slices.Sort(names)
		return at.Errorf("%s: unknown plugin %q%s", ref, name, util.Hint(name, names))
	}
	c.site.Lose(at, ref, "plugin "+name+" answers", "Leeward has no plugins")
	return nil
}
