package steering

import (
	"reflect"
	"slices"
	"unsafe"
)

// rulesWithout returns all rules, except for some. It panics if a name is unknown.
func rulesWithout(names ...string) *rules {
	r, removed := allRules, 0
	for _, field := range reflect.ValueOf(&r).Elem().Fields() {
		list := reflect.NewAt(field.Type(), unsafe.Pointer(field.UnsafeAddr())).Elem()
		kept := reflect.Zero(list.Type())
		for _, one := range list.Seq2() {
			if slices.Contains(names, one.FieldByName("name").String()) {
				removed++
			} else {
				kept = reflect.Append(kept, one)
			}
		}
		list.Set(kept)
	}

	if removed != len(names) {
		panic("a rule has another name")
	}
	return &r
}
