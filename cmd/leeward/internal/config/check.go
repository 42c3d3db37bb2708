package config

import (
	"path/filepath"
	"slices"
	"strings"

	"leeward/internal/util"
	"leeward/steering"
)

// checker sets defaults that depend on other keys, and checks combinations of keys. It skips checks that need a key with an error.
type checker struct {
	*report
	c              *Config
	dir            string // directory that relative paths start at
	ignoreBadFiles bool   // see badFile
}

// badFile reports that the file of a secret cannot be used. This is an error, unless the node starts with the last good configuration.
// Then badFile only adds a warning with the consequence, because answering queries is more important.
func (k checker) badFile(path, consequence, format string, args ...any) {
	if k.ignoreBadFiles {
		k.warnKey(path, format+": "+consequence, args...)
		return
	}
	k.badKey(path, format, args...)
}

func (k checker) check(o Options) {
	k.ownPaths(o)
	k.resolve()
	k.node(k.listedNodes(o))
	k.dns(o.Version)
	k.dnsTLS()
	k.zones()
	k.cluster()
	k.dynamic()
	k.probes()
	k.network()
	k.steering()
	k.ownWitnesses(o)
	k.beacon(o.Addresses)
	k.admin()
	k.incidents()
	k.dnstap(o.Version)
	k.statusPage()
	k.listeners()
	k.process()
	k.guard(o.MayPing)
	k.effects()
}

// resolve makes paths relative to the directory of the configuration file.
func (k checker) resolve() {
	c := k.c
	paths := []*string{
		&c.Zones.Directory, &c.Steering.Geo.Database, &c.Steering.Geo.ASN, &c.Steering.Geo.Nets, &c.Steering.Geo.Latency,
		&c.Admin.Socket, &c.State.Directory,
	}
	for i := range c.Zones.Files {
		paths = append(paths, &c.Zones.Files[i].File)
	}
	for i := range c.Zones.Keys {
		paths = append(paths, &c.Zones.Keys[i].SecretFile)
	}
	for i := range c.Zones.Signing {
		paths = append(paths, &c.Zones.Signing[i].SecretFile)
		for j := range c.Zones.Signing[i].KeyFiles {
			paths = append(paths, &c.Zones.Signing[i].KeyFiles[j])
		}
	}
	for i := range c.Incidents.Webhooks {
		paths = append(paths, &c.Incidents.Webhooks[i].URLFile, &c.Incidents.Webhooks[i].SecretFile)
	}
	paths = append(paths, &c.Incidents.HeartbeatFile, &c.DNS.TLS.Certificate, &c.DNS.TLS.Key)
	for _, s := range c.Zones.Secondary {
		if s.TLS != nil {
			paths = append(paths, &s.TLS.CA, &s.TLS.Certificate, &s.TLS.Key)
		}
	}
	if tls := c.Admin.TLS; tls != nil {
		paths = append(paths, &tls.Certificate, &tls.Key, &tls.ClientCA)
	}
	if tls := c.WrittenBeacon.TLS; tls != nil {
		paths = append(paths, &tls.Certificate, &tls.Key)
	}
	for i := range c.Colos {
		if load := c.Colos[i].Load; load != nil {
			paths = append(paths, &load.File)
		}
	}
	if c.Cluster != nil {
		paths = append(paths, &c.Cluster.KeyFile)
	}
	for _, p := range paths {
		if *p != "" && !filepath.IsAbs(*p) {
			*p = filepath.Join(k.dir, *p)
		}
	}
}

func (k checker) node(hostName string) {
	c := k.c
	if !k.isSet("node.name") {
		c.Node.Name = hostName
		if _, err := identifier().parse(hostName); err != nil {
			k.badKey("node.name", "the host name cannot be used: %s", err)
		}
	}
	if k.isSet("node.colo") {
		k.knownColo("node.colo", c.Node.Colo)
	}
}

// knownColo checks that the value of a key is empty or the name of a colo.
func (k checker) knownColo(path, name string) {
	if name == "" || !k.clean(path, "colos") {
		return
	}
	names := util.Map(k.c.Colos, func(colo steering.Colo) string { return colo.Name })
	switch {
	case len(names) == 0:
		k.badKey(path, "there is no colo %q: colos is empty", name)
	case !slices.Contains(names, name):
		k.badKey(path, "there is no colo %q%s", name, util.Hint(name, names))
	}
}

func (k checker) dns(version string) {
	c := k.c
	if !k.isSet("dns.nsid") {
		c.DNS.NSID = c.Node.Name
	}
	if !k.isSet("dns.version") {
		c.DNS.Version = strings.TrimSpace("leeward " + version)
	}
	if !k.clean("dns.listen") {
		return
	}
	if len(c.DNS.Listen) == 0 {
		k.badKey("dns.listen", "requires at least one address")
	}
	for i, a := range c.DNS.Listen {
		if a.Port() > 0 && slices.Contains(c.DNS.Listen[:i], a) {
			k.badKey(item("dns.listen", i), "%s is listed twice", a)
		}
	}
}

func (k checker) process() {
	p := &k.c.Process
	p.Named = k.isSet("process.user")
	for key, command := range map[string][]string{"process.hooks.ready": p.Hooks.Ready, "process.hooks.unready": p.Hooks.Unready} {
		if len(command) > 0 && command[0] == "" {
			k.badKey(key, "requires a program")
		}
	}
}
