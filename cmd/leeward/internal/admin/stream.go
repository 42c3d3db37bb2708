package admin

import (
	"bytes"
	"encoding/json"
	"io"
	"reflect"
)

// longList is the number of elements from which a list is encoded in parts.
const longList = 100

// encode writes a value as indented JSON. If the value is a long list, or has one in a field, encode writes one element
// after the other. Package json would keep the whole text in memory, twice.
func encode(w io.Writer, value any) error {
	indented := func(value any, prefix string) []byte {
		text, _ := json.MarshalIndent(value, prefix, " ") // all replies can be encoded
		return text
	}

	short, list, prefix := longListOf(value)
	if !list.IsValid() {
		_, err := w.Write(append(indented(value, ""), '\n'))
		return err
	}

	// The texts with one element and with two begin to differ where the first element ends.
	all := reflect.ValueOf(list.Interface())
	list.SetLen(2)
	two := indented(short.Interface(), "")
	list.SetLen(1)
	one, end := indented(short.Interface(), ""), 0
	for end < len(one) && one[end] == two[end] {
		end++
	}

	_, err := w.Write(one[:end])
	for i := 1; i < all.Len() && err == nil && !bytes.Equal(one, two); i++ {
		_, err = w.Write(append([]byte(",\n"+prefix), indented(all.Index(i).Addr().Interface(), prefix)...))
	}
	if err == nil {
		_, err = w.Write(append(one[end:], '\n'))
	}
	return err
}

// longListOf returns a copy of a value, the first long list in that copy if there is one, and the indent of its elements.
func longListOf(value any) (copied, list reflect.Value, prefix string) {
	isLong := func(v reflect.Value) bool {
		return v.Kind() == reflect.Slice && v.CanSet() && v.Len() >= longList &&
			v.Type().Name() == "" && v.Type().Elem().Kind() != reflect.Uint8 // others may not be lists in JSON
	}
	if value == nil {
		return copied, list, ""
	}

	copied = reflect.New(reflect.TypeOf(value)).Elem()
	if copied.Set(reflect.ValueOf(value)); isLong(copied) {
		return copied, copied, " "
	}
	for i := 0; copied.Kind() == reflect.Struct && i < copied.NumField(); i++ {
		if isLong(copied.Field(i)) {
			return copied, copied.Field(i), "  "
		}
	}
	return copied, list, ""
}
