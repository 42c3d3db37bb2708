package gdnsd

import (
	"slices"
	"strconv"

	"leeward/cmd/leeward/internal/tools/importer"
	"leeward/internal/util"
)

// value is a value of vscf: a hash, an array or a string.
type value struct {
	at    importer.Place
	text  string   // content of a string
	items []*value // items of an array
	pairs []pair   // pairs of a hash, in order
	index map[string]*value
	kind  kind
}

type kind uint8

const (
	isString kind = iota
	isArray
	isHash
)

// pair is a key of a hash with its value.
type pair struct {
	key string
	at  importer.Place
	*value
}

// get returns the value of a key, nil if there is none.
func (v *value) get(key string) *value {
	if v == nil {
		return nil
	}
	return v.index[key]
}

// keys returns the keys of a hash.
func (v *value) keys() []string {
	return util.Map(pairsOf(v), func(p pair) string { return p.key })
}

// list returns the items of an array. A single value counts as an array of one.
func (v *value) list() []*value {
	switch {
	case v == nil:
		return nil
	case v.kind == isArray:
		return v.items
	}
	return []*value{v}
}

// hash returns an error unless v is a hash or nil.
func (v *value) hash(what string) error {
	if v == nil || v.kind == isHash {
		return nil
	}
	return v.at.Errorf("%s: must be a hash { ... }", what)
}

// v.only returns an error if v is not a hash, or has a key that is not in known.
func (v *value) only(what string, known ...string) error {
	if err := v.hash(what); err != nil {
		return err
	}
	for _, p := range v.pairs {
		if !slices.Contains(known, p.key) {
			return p.at.Errorf("%s: unknown key %q%s", what, p.key, util.Hint(p.key, known))
		}
	}
	return nil
}

// add adds a pair. It refuses duplicate keys.
func (v *value) add(p pair) error {
	if before := v.get(p.key); before != nil {
		return p.at.Errorf("duplicate key %q, first in %s", p.key, before.at)
	}
	v.set(p)
	return nil
}

// set adds a pair with a new key.
func (v *value) set(p pair) {
	if v.index == nil {
		v.index = map[string]*value{}
	}
	v.index[p.key], v.pairs = p.value, append(v.pairs, p)
}

// textOf returns a string in a hash, "" if there is none.
func (v *value) textOf(key string) string {
	if item := v.get(key); item != nil {
		return item.text
	}
	return ""
}

// number parses an integer. As in C, it may be octal or hexadecimal.
func number(v *value, least, most int) (int, error) {
	n, err := strconv.ParseInt(v.text, 0, 32)
	if err != nil || v.kind != isString || int(n) < least || int(n) > most {
		return 0, v.at.Errorf("%q is not a number from %d to %d", v.text, least, most)
	}
	return int(n), nil
}
