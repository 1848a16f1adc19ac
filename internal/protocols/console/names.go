package console

import (
	"regexp"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/base/spelling"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/alarm"
	"github.com/metaqio/metaq/message"
)

// This file converts between stored names and those that people know. Use cases get stored names, and readers see the others.

// sectionKinds say what the names below a section of the console stand for.
var sectionKinds = map[string]string{"topics": "topic", "groups": "group", "dead-letters": "group"}

// convertSubject converts the names of topics and groups in the subject of an alarm, an application, a limit, a rule or a change.
func convertSubject(kind, subject string, topic, group func(string) string) string {
	around := func(separator string, convert func(before, after string) string) string {
		if before, after, found := strings.Cut(subject, separator); found {
			return convert(before, after)
		}
		return subject
	}
	switch strings.ToLower(kind) {
	case "topic":
		return topic(subject)
	case "group", "producer":
		return group(subject)
	case "subscription":
		return around("@", func(t, g string) string { return topic(t) + "@" + group(g) })
	case "application", "limit":
		return around("/", func(kind, name string) string { return kind + "/" + convertSubject(kind, name, topic, group) })
	case "alarm-rule":
		return around("/", func(kind, name string) string {
			return kind + "/" + convertSubject(subjectKind(kind), name, topic, group)
		})
	case "resource":
		return around(":", func(kind, name string) string { return kind + ":" + convertSubject(kind, name, topic, group) })
	}
	return subject
}

func storedSubject(kind, subject string) string {
	return convertSubject(kind, subject, names.StoredTopic, names.StoredGroup)
}

func shownSubject(kind, subject string) string {
	return convertSubject(kind, subject, names.ShownTopic, names.ShownGroup)
}

// subjectKind is what the alarms of a kind are about; "" for an unknown kind.
func subjectKind(kind string) string {
	for _, k := range alarm.Kinds() {
		if string(k.Kind) == kind {
			return k.SubjectKind
		}
	}
	return ""
}

// anySubject converts a subject of an unknown kind. The names of nodes, users and receivers have dots of their own, so the text is converted only if
// it names a topic or group, or begins the name of a group.
func (v *view) anySubject(subject string) string {
	if kind, _, _ := strings.Cut(subject, "/"); resourceKinds[kind] != "" && kind != subject {
		return storedSubject("application", subject)
	}
	topic, group := names.StoredTopic(subject), names.StoredGroup(subject)
	prefix, wild := strings.CutSuffix(group, "*")
	switch {
	case v.Manage.HasGroup(group), wild && v.beginsGroup(prefix):
		return group
	case v.Manage.HasTopic(topic):
		return topic
	}
	return subject
}

func (v *view) beginsGroup(prefix string) bool {
	all, _ := v.Manage.Names(v.ctx, v.caller) // the use case that gets the subject reports the same error
	return slices.ContainsFunc(all.Groups, func(name string) bool { return strings.HasPrefix(name, prefix) })
}

// subjectParam reads a subject whose kind the reader may have left open.
func (v *view) subjectParam(kind, param string) string {
	if kind == "" {
		return v.anySubject(v.Param(param))
	}
	return storedSubject(kind, v.Param(param))
}

// alarmSubject reads the subject of an alarm, a rule or a silence.
func (v *view) alarmSubject() string { return v.subjectParam(subjectKind(v.Param("kind")), "subject") }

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

// titled names the page of a topic or group, and says the stored name if that differs.
func (v *view) titled(p *ui.Page, kind, stored string) *ui.Page {
	if p.Title = shownSubject(kind, stored); p.Title != stored {
		p.Lead = v.T("RocketMQ's clients use the stored name %s.", stored)
	}
	return p
}

// nearest returns the stored name of the topic or group that is most like a text, among those that the caller may see; "" if none is like it.
func (v *view) nearest(kind, text string) string {
	all, err := v.Manage.Names(v.ctx, v.caller)
	if err != nil || text == "" || len(text) > message.MaxLongTopic {
		return ""
	}
	stored, resource := all.Topics, admission.Topic
	if kind == "group" {
		stored, resource = all.Groups, admission.Group
	}
	var visible []string
	for _, name := range stored {
		if v.Manage.Permits(v.caller, admission.View, resource.Named(name)) {
			visible = append(visible, shownSubject(kind, name))
		}
	}
	return storedSubject(kind, spelling.Nearest(text, visible))
}

// suggestion leads from the error about a missing topic or group to the nearest name. It has no address if there is nothing to suggest.
func (v *view) suggestion(err error) ui.Link {
	kind := map[refusal.Reason]string{refusal.TopicNotFound: "topic", refusal.GroupNotFound: "group"}[refusal.Of(err).Reason]
	if kind == "" {
		return ui.Link{}
	}
	wanted, inPath := v.Param(kind), sectionKinds[v.section()] == kind
	if inPath {
		wanted = v.name()
	}
	near := v.nearest(kind, shownSubject(kind, wanted))
	if near == "" || near == wanted {
		return ui.Link{}
	}
	link := ui.Link{Text: v.T("Did you mean %s?", shownSubject(kind, near)), URL: v.Here(kind, near)}
	if inPath {
		link.URL = at(v.section(), near)
	}
	return link
}
