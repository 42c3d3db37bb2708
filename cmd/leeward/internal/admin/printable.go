package admin

import (
	"encoding/json"
	"reflect"

	"leeward/internal/util"
)

// ForTerminal makes the client escape the control characters in all texts of its replies. Customers choose some of these
// texts, and could forge or erase lines on an operator's screen.
func (c *Client) ForTerminal() { c.escapes = true }

// escape makes all texts in a value printable, except for the characters in keep. A field with the tag text:"lines"
// keeps its line breaks.
func escape(v reflect.Value, keep string) {
	switch kind := v.Kind(); {
	case kind == reflect.String && v.CanSet():
		v.SetString(util.Printable(v.String(), keep))
	case kind == reflect.Slice && v.Type() == reflect.TypeFor[json.RawMessage]() && v.CanSet():
		v.SetBytes([]byte(util.Printable(string(v.Bytes()), "\n")))
	case kind == reflect.Pointer:
		escape(v.Elem(), keep)
	case kind == reflect.Slice:
		for i := range v.Len() {
			escape(v.Index(i), keep)
		}
	case kind == reflect.Struct:
		for field, value := range v.Fields() {
			if field.Tag.Get("text") == "lines" {
				escape(value, "\n")
			} else if field.IsExported() || field.Anonymous {
				escape(value, "")
			}
		}
	case kind == reflect.Map:
		for _, key := range v.MapKeys() {
			value := escaped(v.MapIndex(key))
			v.SetMapIndex(key, reflect.Value{})
			v.SetMapIndex(escaped(key), value)
		}
	}
}

// escaped returns a printable copy of a value that cannot be changed.
func escaped(v reflect.Value) reflect.Value {
	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	escape(copied, "")
	return copied
}
