package console

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/protocols/kafka/batch"
	"github.com/metaqio/metaq/message"
)

// messageProperties shows the properties of a message by name. Kafka's headers that are stored encoded get their own names and values back.
func (v *view) messageProperties(properties map[string]string) ui.Facts {
	var headers, plain ui.Facts
	byIndex := func(a, b string) int { return cmp.Or(len(a)-len(b), cmp.Compare(a, b)) } // the names of encoded headers end with their index
	for _, name := range slices.SortedFunc(maps.Keys(properties), byIndex) {
		var r batch.Record
		r.Set(nil, message.AppendProperty(nil, name, properties[name]))
		if len(r.Headers) == 1 && string(r.Headers[0].Name) != name {
			headers = append(headers, ui.Fact{Label: readable(r.Headers[0].Name), Value: v.headerValue(r.Headers[0].Value)})
		} else {
			plain = append(plain, ui.Fact{Label: name, Value: kit.Mono(properties[name])})
		}
	}
	all := slices.Concat(headers, plain) // of repeated headers, the last one is the plain property
	slices.SortStableFunc(all, func(a, b ui.Fact) int { return cmp.Compare(a.Label, b.Label) })
	return v.FirstFacts(all)
}

func (v *view) headerValue(value []byte) ui.Cell {
	switch {
	case value == nil:
		return kit.Text(v.T("(null)"))
	case len(value) == 0:
		return kit.Text(v.T("(empty)"))
	case !isText(value):
		return kit.Mono(readable(value)).WithNote(v.T("Binary, in hex"))
	}
	return kit.Mono(string(value))
}

func isText(b []byte) bool {
	return utf8.Valid(b) && !strings.ContainsFunc(string(b), unicode.IsControl)
}

// readable returns text unchanged, and other bytes in hex.
func readable(b []byte) string {
	if isText(b) {
		return string(b)
	}
	return fmt.Sprintf("% x", b)
}
