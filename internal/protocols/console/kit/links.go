package kit

import (
	"net/url"
	"strings"

	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

// With returns address with query parameters set from pairs of names and values. An empty value removes the parameter.
func With(address string, pairs ...string) string {
	path, query, _ := strings.Cut(address, "?")
	values, _ := url.ParseQuery(query) // what cannot be read is dropped
	for i := 0; i < len(pairs); i += 2 {
		values.Del(pairs[i])
		if pairs[i+1] != "" {
			values.Set(pairs[i], shownParam(pairs[i], pairs[i+1]))
		}
	}
	return strings.TrimSuffix(path+"?"+values.Encode(), "?")
}

// Here returns the URL of the current page, with query parameters changed as by [With].
func (k *Kit) Here(pairs ...string) string { return With(k.r.URL.RequestURI(), pairs...) }

func (k *Kit) Link(title Phrase, address string) ui.Link {
	return ui.Link{Text: k.T(title), URL: address}
}

func (k *Kit) Tab(title Phrase, address string) ui.Link {
	return ui.Link{Text: k.T(title), URL: address, Current: address == k.r.URL.EscapedPath()}
}

// Variant returns a tab that links to the current page with one parameter changed.
func (k *Kit) Variant(title Phrase, name, value string) ui.Link {
	return ui.Link{Text: k.T(title), URL: k.Here(name, value, "cursor", ""), Current: k.Param(name) == value}
}
