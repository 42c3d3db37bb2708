package admin

import (
	"encoding/json"
	"reflect"
	"testing"
)

func TestEscape(t *testing.T) {
	type inner struct{ Text string }
	type reply struct {
		inner
		Lines   string `text:"lines"`
		List    []*inner
		ByName  map[string]inner
		Encoded json.RawMessage
	}
	with := func(text, lines, encoded string) *reply {
		return &reply{inner{text}, lines, []*inner{{text}, nil}, map[string]inner{text: {text}}, []byte(encoded)}
	}

	got := with("é\t\x1b\n\u202e", "\r\n", "\"\u009b\"")
	escape(reflect.ValueOf(got), "")
	if want := with("é\t"+`\u001b\n\u202e`, `\u000d`+"\n", `"\u009b"`); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
