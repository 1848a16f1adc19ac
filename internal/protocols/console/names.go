package console

import (
	"regexp"
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/alarm"
	"github.com/metaqio/metaq/message"
)

// This file converts between stored names and display names. Use cases get stored names, and users see display names.

// sectionKinds maps a section of the console to the kind of resource that its URLs name.
var sectionKinds = map[string]string{"topics": "topic", "groups": "group", "dead-letters": "group"}

// shownScope returns the display name of the subject of a rule or silence. The subject of a silence for all kinds is shown as it was
// entered.
func shownScope(kind alarm.Kind, subject string) string {
	for _, k := range alarm.Kinds() {
		if k.Kind == kind {
			return (&alarm.Alarm{SubjectKind: k.SubjectKind, Subject: subject}).ShownSubject()
		}
	}
	return subject
}

// mayBeStored matches the words that may be stored names and look different when they are shown.
var mayBeStored = regexp.MustCompile(`[\w+-]*[|%][\w|%+-]*\*?`)

// withShownNames rewrites the names of existing topics and groups, and prefixes with a wildcard, in a text of the server.
func (v *view) withShownNames(text string) string {
	return mayBeStored.ReplaceAllStringFunc(text, func(word string) string {
		switch {
		case v.Manage.HasGroup(word), strings.HasSuffix(word, "*"):
			return names.ShownGroup(word)
		case v.Manage.HasTopic(word):
			return names.ShownTopic(word)
		}
		return word
	})
}

func topicName(stored string) ui.Cell { return kit.Text(names.ShownTopic(stored)) }

func groupName(stored string) ui.Cell { return kit.Text(names.ShownGroup(stored)) }

func shownTopics(stored []string) []string {
	shown := make([]string, len(stored))
	for i, name := range stored {
		shown[i] = names.ShownTopic(name)
	}
	return shown
}

// titled sets the title of a topic's or group's page, and adds the stored name if it differs from the display name.
func (v *view) titled(p *ui.Page, kind, stored string) *ui.Page {
	if p.Title = names.Shown(kind, stored); p.Title != stored {
		p.Lead = v.T("RocketMQ's clients use the stored name %s.", stored)
	}
	return p
}

// nearest is the stored name that is most like a text that a reader has entered.
func (v *view) nearest(kind, text string) string {
	if len(text) > message.MaxLongTopic {
		return ""
	}
	return v.Manage.Nearest(v.caller, kind, names.Stored(kind, text))
}

// suggestion returns a link to the most similar name for an error about a missing topic or group. The link has no URL if nothing is
// similar.
func (v *view) suggestion(err error) ui.Link {
	kind := map[refusal.Reason]string{refusal.TopicNotFound: "topic", refusal.GroupNotFound: "group"}[refusal.Of(err).Reason]
	if kind == "" {
		return ui.Link{}
	}
	wanted, inPath := v.Param(kind), sectionKinds[v.section()] == kind
	if inPath {
		wanted = v.name()
	}
	near := v.nearest(kind, wanted)
	if near == "" || near == wanted {
		return ui.Link{}
	}
	link := ui.Link{Text: v.T("Did you mean %s?", names.Shown(kind, near)), URL: v.Here(kind, near)}
	if inPath {
		link.URL = at(v.section(), near)
	}
	return link
}
