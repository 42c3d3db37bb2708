package config

import (
	"fmt"
	"strings"
)

// key is a key of the configuration. Its value has a kind, or is a group of keys.
type key struct {
	name          string
	kind          kind
	keys          []key
	list          bool
	acceptsSingle bool   // accepts a single value in place of a list
	required      bool   // the key is required if its group is present
	fallback      any    // default value, as in a file; nil: none
	defaultWords  string // default in words for the documentation, if fallback cannot express it
	flag          string // command-line flag that sets the key
	description   string // one line of Markdown for the documentation; links are relative to docs
}

// sameAs documents each key as "as GROUP.KEY", which refers to the key with the same name in another group.
func sameAs(path string, keys []key) []key {
	for i := range keys {
		keys[i].description = "as `" + path + "." + keys[i].name + "`"
	}
	return keys
}

func keys() []key {
	return []key{
		{name: "node", keys: nodeKeys()},
		{name: "dns", keys: dnsKeys()},
		{name: "zones", keys: zonesKeys()},
		{name: "canary", keys: canaryKeys()},
		{name: "cluster", defaultWords: "absent: no gossip", keys: clusterKeys(),
			description: "enables gossip. `cluster: {}` uses all defaults; an empty `cluster:` is an error"},
		{name: "steering", keys: steeringKeys()},
		{name: "colos", list: true, keys: coloKeys(), fallback: list{},
			description: "all places that serve traffic, with or without a name server"},
		{name: "check", keys: checkKeys()},
		{name: "checks", keys: namedCheckKeys(), list: true, defaultWords: "[]",
			description: "additional checks for [`check=` policies](../guides/checks.md#named-checks), with the same keys as `check`. `interval`, `timeout`, `fall`, " +
				"`rise` and `slow` default to the values of `check`"},
		{name: "beacon", defaultWords: "absent: off", keys: beaconKeys(),
			description: "enables evidence from clients. `beacon: {}` uses all defaults"},
		{name: "admin", keys: adminKeys()},
		{name: "incidents", keys: incidentsKeys()},
		{name: "state", keys: stateKeys()},
		{name: "log", keys: logKeys()},
		{name: "dnstap", keys: dnstapKeys()},
		{name: "status_page", keys: statusPageKeys()},
		{name: "process", keys: processKeys()},
	}
}

// Key documents a key.
type Key struct {
	Path     string // such as colos[].uplinks[].prefixes
	Variable string // environment variable that sets the key; "": only the file can set it
	Type     string
	Default  string // as in a YAML file, or in words; "": none
	Required bool   // the key is required if its group is present
	Means    string // Markdown; links are relative to docs
}

// Keys returns the keys and groups to document, in this order. It omits groups that have neither a default nor a description.
func Keys() []Key {
	var all []Key
	walkKeys(keys(), "", func(path string, k key) {
		if k.keys != nil && k.fallback == nil && k.defaultWords == "" && k.description == "" {
			return
		}
		described := Key{Path: path, Type: k.typeWords(), Default: k.defaultWords, Required: k.required, Means: k.description}
		if described.Default == "" && k.fallback != nil {
			described.Default = showDefault(k.fallback)
		}
		if k.keys == nil && !strings.Contains(path, "[]") {
			described.Variable = variable(path)
		}
		all = append(all, described)
	})
	return all
}

// typeWords returns the type of a key for the documentation.
//
//	value                        noun of its kind, and limits
//	list                         "list of", the noun in plural, and limits
//	list or a single value       noun of its kind, "or list"
//	group, list of groups        "group" or "groups"
func (k key) typeWords() string {
	one, many := k.kind.noun, plural(k.kind.noun)
	if k.keys != nil {
		one, many = "group", "groups"
	}
	words := one
	if k.list && k.keys != nil {
		words = many
	} else if k.list {
		words = "list of " + many
	}
	if k.kind.bound != "" {
		words += ", " + k.kind.bound
	}
	if k.acceptsSingle {
		return one + " or list"
	}
	return words
}

// plural returns the plural of a kind's noun.
func plural(noun string) string {
	switch {
	case strings.Contains(noun, ":"), strings.Contains(noun, "`"), noun == "base64":
		return noun
	case strings.HasSuffix(noun, "s"), strings.HasSuffix(noun, "x"):
		return noun + "es"
	default:
		return noun + "s"
	}
}

// walkKeys calls visit() for each key, parents first. Paths of list items end in [].
func walkKeys(keys []key, above string, visit func(path string, k key)) {
	for _, k := range keys {
		path := join(above, k.name)
		visit(path, k)
		if k.list {
			path += "[]"
		}
		walkKeys(k.keys, path, visit)
	}
}

func showDefault(value any) string {
	switch v := value.(type) {
	case list:
		items := make([]string, len(v))
		for i, n := range v {
			items[i] = showDefault(n.value)
			if _, ok := n.value.(string); ok {
				items[i] = fmt.Sprintf("%q", n.value)
			}
		}
		return "[" + strings.Join(items, ", ") + "]"
	case string:
		if v == "" {
			return `""`
		}
	}
	return fmt.Sprint(value)
}
