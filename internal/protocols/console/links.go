package console

import (
	"net/url"
	"strings"

	"github.com/metaqio/metaq/internal/operations/manage"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

// at is the address of a page.
func at(segments ...string) string {
	escaped := make([]string, len(segments))
	for i, s := range segments {
		escaped[i] = url.PathEscape(s)
	}
	return root + strings.Join(escaped, "/")
}

// with sets parameters of an address, given as names and values. An empty value removes one.
func with(address string, pairs ...string) string {
	path, query, _ := strings.Cut(address, "?")
	values, _ := url.ParseQuery(query) // what cannot be read is dropped
	for i := 0; i < len(pairs); i += 2 {
		if values.Del(pairs[i]); pairs[i+1] != "" {
			values.Set(pairs[i], pairs[i+1])
		}
	}
	return strings.TrimSuffix(path+"?"+values.Encode(), "?")
}

// here is the address of this page with other parameters.
func (v *view) here(pairs ...string) string { return with(v.r.URL.RequestURI(), pairs...) }

func messageAt(ref manage.Ref) string { return at("messages", ref.Shard, digits(ref.Position)) }

// subjectAt is the page of what an alarm, an application or a change is about, or "".
func subjectAt(kind, name string) string {
	switch kind {
	case "topic", "group":
		return at(kind+"s", name)
	case "node", "shard":
		return at("nodes")
	case "limit":
		return at("limits")
	case "receiver":
		return at("alarms", "receivers")
	case "application":
		kind, _, _ = strings.Cut(name, "/")
		return with(at("applications"), "kind", kind)
	}
	return ""
}

func topicLink(name string) ui.Cell { return text(name).To(at("topics", name)) }

func groupLink(name string) ui.Cell { return text(name).To(at("groups", name)) }

func (v *view) link(title phrase, address string) ui.Link {
	return ui.Link{Text: v.T(title), URL: address}
}

func (v *view) tab(title phrase, address string) ui.Link {
	return ui.Link{Text: v.T(title), URL: address, Current: address == v.r.URL.EscapedPath()}
}

// variant is a tab that sets a parameter of this page.
func (v *view) variant(title phrase, name, value string) ui.Link {
	return ui.Link{Text: v.T(title), URL: v.here(name, value, "cursor", ""), Current: v.param(name) == value}
}
