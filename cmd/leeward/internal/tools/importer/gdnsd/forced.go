package gdnsd

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"leeward/cmd/leeward/internal/tools/importer"
	"leeward/internal/util"
)

// forcedFile is the file in which an operator forces states (gdnsd(8), "ADMIN STATE FILE").
const forcedFile = "admin_state"

// monitorAddresses records the states that gdnsd keeps for groups: ADDRESS/SERVICE_TYPE, or NAME/SERVICE_TYPE.
func (c *config) monitorAddresses(s source, groups []importer.Group) {
	types := texts(s.setting("service_types").list())
	if len(types) == 0 {
		types = []string{"up"}
	}
	for _, t := range types {
		for _, g := range groups {
			for _, a := range g.Addrs {
				c.states[a.String()+"/"+t] = "address:" + a.String()
			}
			if g.Host != "" {
				c.states[g.Host+"/"+t] = "host:" + strings.TrimSuffix(g.Host, ".")
			}
		}
	}
}

// monitorDatacenter records the states of a datacenter: PLUGIN/RESOURCE/DATACENTER, and geoip/MAP/DATACENTER.
func (c *config) monitorDatacenter(s source, name, colo string) {
	drain := "colo:" + importer.ColoName(colo)
	c.states[strings.Replace(s.name, "!", "/", 1)+"/"+name] = drain
	if m := s.value.textOf("map"); m != "" {
		c.states["geoip/"+m+"/"+name] = drain
	}
}

// forcedStates notes each line of admin_state, because the configuration of Leeward has no states. It looks for the
// file in state_dir, and for a copy in the directory of the configuration.
func (c *config) forcedStates() {
	dir := cmp.Or(c.options.textOf("state_dir"), "/var/lib/gdnsd")
	if !filepath.IsAbs(dir) {
		dir = filepath.Join(c.dir, dir)
	}

	files := &importer.Files{Outside: true} // the name of the file is fixed
	for _, file := range []string{filepath.Join(dir, forcedFile), filepath.Join(c.dir, forcedFile)} {
		text, err := files.Read(file)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}

		var forced *value
		if err == nil {
			forced, err = parse(text, file, c.files.ForZone())
		}
		if err = cmp.Or(err, forced.hash(forcedFile)); err != nil {
			c.site.Lose(importer.Place{File: file}, "forced states", "the file cannot be read: "+err.Error(),
				"replace each state that it forces down by leeward drain")
			return
		}
		c.noteForced(forced.pairs)
		return
	}

	if len(c.states) > 0 {
		c.site.Task("forced states",
			"no file "+forcedFile+" was found. If the server has one, copy it beside the file config, and import again")
	}
}

// noteForced notes forced states. Of several lines that match a state, the last one counts.
func (c *config) noteForced(lines []pair) {
	forces := make([][]string, len(lines))
	for _, state := range slices.Sorted(maps.Keys(c.states)) {
		for i, line := range slices.Backward(lines) {
			if matches(line.key, state) {
				forces[i] = util.AppendNew(forces[i], c.states[state])
				break
			}
		}
	}

	for i, line := range lines {
		what, state := line.key+" => "+line.text, strings.ToUpper(line.text)
		switch {
		case len(forces[i]) == 0:
			c.site.Lose(line.at, what, "a forced state", "it decides about no converted address or datacenter")
		case strings.HasPrefix(state, "UP"):
			c.site.Lose(line.at, what, "it gets clients even while its check fails",
				"Leeward obeys the check: to ignore it, add unchecked= to the policies that use "+
					strings.Join(forces[i], ", "))
		default:
			c.site.Lose(line.at, what, "it gets no clients",
				"before Leeward gets queries, run leeward drain "+strings.Join(forces[i], ", and leeward drain ")+
					". A drain applies to all names")
		}
	}
}

// matches reports whether a pattern of the shell matches a state. In it, * also matches slashes.
func matches(pattern, state string) bool {
	const slash = "\x00"
	pattern = strings.NewReplacer("/", slash, "[!", "[^").Replace(pattern)
	ok, err := path.Match(pattern, strings.ReplaceAll(state, "/", slash))
	return ok && err == nil
}
