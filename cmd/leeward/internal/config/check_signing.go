package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"leeward/internal/util"
	"leeward/zones"
	"leeward/zones/signing"
	"leeward/zones/textfile"
)

// signing reads the secrets and keys that sign zones.
//
//	secret_file    keys      the zones are signed with
//	set            absent    keys derived from the secret
//	absent         set       these keys
//	both or neither          error
func (k checker) signing() {
	if !k.clean("zones.signing") {
		return
	}
	first := map[string]int{}
	for i := range k.c.Zones.Signing {
		s, path := &k.c.Zones.Signing[i], item("zones.signing", i)
		switch {
		case (s.SecretFile == "") == (len(s.KeyFiles) == 0):
			k.badKey(path, "requires either secret_file or keys")
			continue
		case s.SecretFile != "":
			k.signingSecret(s, path)
		default:
			k.signingKeys(s, path)
		}
		names := s.Zones
		if len(names) == 0 {
			names = []string{""}
		}
		for _, name := range names {
			j, there := first[name]
			switch {
			case there && name == "":
				k.badKey(path+".zones", "%s already applies to all zones", item("zones.signing", j))
			case there:
				k.badKey(path+".zones", "%s is already listed in %s", name, item("zones.signing", j))
			}
			first[name] = i
		}
	}
}

const unsignable = "queries for its zones get SERVFAIL"

func (k checker) signingSecret(s *Signing, path string) {
	text, open, err := readPrivate(s.SecretFile)
	k.files[s.SecretFile] = text
	if err == nil {
		s.Secrets, err = signing.ParseSecrets(string(text))
	}
	if err != nil {
		k.badFile(path+".secret_file", unsignable, "%s: %s", s.SecretFile, util.WithoutPath(err))
		return
	}
	k.warnOpen(path+".secret_file", s.SecretFile, open)
}

// warnOpen warns if all users can read or write a file with a secret. The mode is 0 for other files.
func (k checker) warnOpen(path, file string, open os.FileMode) {
	if open != 0 {
		k.warnKey(path, "all users can read or write %s (mode %04o): chmod o= %s", file, open, file)
	}
}

// signingKeys reads the keys of a zone. If the rule names no zone, it is for the zone of the keys.
func (k checker) signingKeys(s *Signing, path string) {
	if s.Algorithm != "" {
		k.warnKey(path+".algorithm", "has no effect with keys, which have their own algorithm")
	}

	for j, file := range s.KeyFiles {
		at := item(path+".keys", j)
		file = keyFileBase(file) + ".private"
		key, zone, open, err := readSigningKey(file)
		if err == nil && len(s.Zones) == 0 {
			s.Zones = []string{zone}
		}
		if err == nil && (len(s.Zones) != 1 || s.Zones[0] != zone) {
			err = fmt.Errorf("this is a key of %s, not of %s", zone, strings.Join(s.Zones, ", "))
		}
		if err != nil {
			if s.Keys = nil; len(s.Zones) == 0 { // the rule must not apply to all zones
				s.Zones = []string{zoneOfKeyFile(file)}
			}
			k.badFile(at, unsignable, "%s: %s", file, util.WithoutPath(err))
			return
		}
		k.warnOpen(at, file, open)
		s.Keys = append(s.Keys, key)
	}

	if signing.Use(s.Keys, time.Now()).Zone == nil {
		s.Keys = nil
		k.badFile(path+".keys", unsignable, "all keys are revoked: add one that can sign the zone")
	}
}

// MissingZones returns a warning for each zone that a rule in zones names, but that is not in this set.
func (c *Config) MissingZones(served *zones.Set) (warnings []string) {
	known := util.Map(served.All(), func(zone *zones.Zone) string { return zone.Origin().Bare() })
	r := report{file: c.Source.File, places: c.Source.places}
	find := func(key string, names []string) {
		for _, name := range names {
			origin, err := zones.ParseName(name)
			if err != nil || served.Zone(origin) != nil || name == c.Zones.Catalog {
				continue
			}
			hint := ""
			if similar := util.SimilarName(origin.Bare(), known); similar != "" {
				hint = ": did you mean " + similar + "?"
			}
			r.warnKey(key, "there is no zone %s%s", origin.Bare(), hint)
		}
	}
	for i, s := range c.Zones.Signing {
		find(item("zones.signing", i), s.Zones)
	}
	for i, d := range c.Zones.Dynamic {
		find(item("zones.dynamic", i), d.Zones)
	}
	for i, u := range c.Zones.Update {
		find(item("zones.update", i), u.Zones)
	}
	for i, p := range c.Zones.Private {
		find(item("zones.private", i), p.Zones)
	}
	for i, t := range c.Zones.Transfer {
		find(item("zones.transfer", i), t.Zones)
	}
	for i, n := range c.Zones.Notify {
		find(item("zones.notify", i), n.Zones)
	}
	return r.warnings
}

// zoneOfKeyFile returns the zone in the name of a key file, such as Kexample.com.+013+12345.private.
func zoneOfKeyFile(file string) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(filepath.Base(file), "K"), "+")
	if origin, err := zones.ParseName(name); err == nil {
		return origin.Lower().String()
	}
	return "unreadable.key.invalid."
}

// keyFileBase returns the name that the two files of a key share. The configuration may name either file, or neither ending.
func keyFileBase(file string) string {
	return strings.TrimSuffix(strings.TrimSuffix(file, ".key"), ".private")
}

// readSigningKey reads the private file of a key, and the public one beside it.
func readSigningKey(file string) (key *signing.Key, zone string, open os.FileMode, err error) {
	private, open, err := readPrivate(file)
	if err != nil {
		return nil, "", 0, err
	}

	beside := keyFileBase(file) + ".key"
	public, err := os.ReadFile(beside)
	if err != nil {
		return nil, "", 0, fmt.Errorf("cannot read its DNSKEY record from %s: %s", beside, util.WithoutPath(err))
	}
	key, zone, err = signing.ParseKey(textfile.Text(public), string(private))
	return key, strings.ToLower(zone), open, err
}
