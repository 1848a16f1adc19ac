package console

import (
	"cmp"
	"net/url"
	"strconv"
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
)

// at returns the URL of the console page with the given path segments.
func at(segments ...string) string {
	escaped := make([]string, len(segments))
	for i, s := range segments {
		if i == 1 && sectionKinds[segments[0]] != "" && strings.Trim(s, "|") != "" { // browsers resolve a segment of dots
			s = dotted(sectionKinds[segments[0]], s)
		}
		escaped[i] = url.PathEscape(s)
	}
	return root + strings.Join(escaped, "/")
}

// dotted returns the display name for use in a URL, unless the name has a slash, which proxies may decode.
func dotted(kind, stored string) string {
	if shown := names.Shown(kind, stored); !strings.Contains(shown, "/") {
		return shown
	}
	return stored
}

func messageAt(ref manage.Ref) string { return at("messages", ref.Shard, kit.Digits(ref.Position)) }

// sentTo returns the URL at which a message that was just sent can be viewed, or else the cause for which it cannot.
func (v *view) sentTo(sent messaging.Sent) string {
	if sent.Spooled {
		return at("nodes")
	}
	if _, err := v.Browse.Message(v.ctx, v.caller, sent.Ref); refusal.Is(err, refusal.NoMessage) { // it lies behind an open Kafka transaction
		return at("transactions")
	}
	return messageAt(sent.Ref)
}

// subjectAt returns the URL of the subject of an alarm, an application or an audit event, or "".
func subjectAt(kind, name string) string {
	switch kind {
	case "topic", "group":
		return at(kind+"s", name)
	case "node", "shard":
		return at("nodes")
	case "setting":
		name, _, _ = strings.Cut(name, "@")
		return kit.With(at("settings"), "q", name)
	case "limit":
		return at("limits")
	case "binding":
		return kit.With(at("routing", "bindings"), "q", name)
	case "exchange":
		return at("routing", "exchanges")
	case "receiver":
		return at("alarms", "receivers")
	case "application":
		kind, _, _ = strings.Cut(name, "/")
		return kit.With(at("applications"), "kind", kind)
	}
	return ""
}

func topicLink(name string) ui.Cell { return topicName(name).To(at("topics", name)) }

func groupLink(name string) ui.Cell { return groupName(name).To(at("groups", name)) }

// section is the first segment of the page's path.
func (v *view) section() string {
	section, _, _ := strings.Cut(strings.TrimPrefix(v.r.URL.Path, root), "/")
	return section
}

// name is the stored name of the thing in the page's path.
func (v *view) name() string {
	return names.Stored(cmp.Or(sectionKinds[v.section()], v.r.PathValue("kind")), v.r.PathValue("name"))
}

// shownName returns the display form of the name in the page's path.
func (v *view) shownName() string { return names.Shown(sectionKinds[v.section()], v.name()) }

// ref is the message in the page's path.
func (v *view) ref() (manage.Ref, error) {
	return v.parseRef(v.r.PathValue("shard"), v.r.PathValue("position"))
}

func (v *view) parseRef(shard, digits string) (manage.Ref, error) {
	position, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || position < 0 {
		_, err = v.notFound()
	}
	return manage.Ref{Shard: shard, Position: position}, err
}

func (v *view) paging() manage.Paging {
	return manage.Paging{Cursor: v.Param("cursor"), Limit: v.Rows(kit.PageRows)}
}
