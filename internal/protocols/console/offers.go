package console

import (
	"cmp"
	"slices"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/alarm"
	"github.com/metaqio/metaq/internal/usecases/approval"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// This file decides which buttons and links a page shows. A button whose action would be refused is omitted.

// may reports whether a user with the caller's role may perform an action, at least on resources of their own.
func (v *view) may(action admission.Action) bool {
	return v.mayOwned(action, cmp.Or(v.caller.User, anonymous))
}

// anonymous stands in for a missing user name, so that the console applies the roles of users to a server that has none.
const anonymous = "anonymous"

// mayOwned reports whether the caller may perform an action on a resource that belongs to owner.
func (v *view) mayOwned(action admission.Action, owner string) bool {
	user := &broker.Caller{Identity: v.caller.Identity}
	user.Protocol, user.User = admission.HTTP, cmp.Or(user.User, anonymous)
	return v.Manage.Permits(user, action, admission.Cluster.Any().OwnedBy(owner))
}

// button is a link that is shown only if the caller's role allows its action.
func (v *view) button(action admission.Action, tone ui.Tone, title kit.Phrase, address string) ui.Link {
	return v.buttonIf(v.may(action), tone, title, address)
}

// buttonIf is a link that is shown only if its action is possible.
func (v *view) buttonIf(possible bool, tone ui.Tone, title kit.Phrase, address string) ui.Link {
	if !possible {
		return ui.Link{}
	}
	return ui.Link{Text: v.T(title), URL: address, Tone: tone}
}

// createButton creates a topic or group. In a controlled environment it leads to an application instead.
func (v *view) createButton(kind approval.Kind, title kit.Phrase) ui.Link {
	if v.Approval.Environment().Mode == approval.Controlled {
		return v.button(admission.Apply, ui.Accent, "Request approval", kit.With(at("applications", "new"), "kind", string(kind)))
	}
	return v.button(admission.Create, ui.Accent, title, at(string(kind)+"s-new"))
}

// mayEditTopic is false for reserved topics, light queues, and the retry topics of pops, whose names no user may choose.
func (v *view) mayEditTopic(name string) bool {
	return v.may(admission.Change) && !v.Manage.ReservedTopics()(name) && !message.IsLight(name) && message.ValidTopic(name) == nil
}

// maySend reports whether the console offers a send to a topic, or to a topic that is still to be chosen.
func (v *view) maySend(topic string) bool {
	return v.may(admission.Send) && (topic == "" || !v.Manage.SystemTopics()(topic) && v.Messaging.MaySend(v.caller, topic))
}

func (v *view) sendButton(topic string) ui.Link {
	return v.buttonIf(v.maySend(topic), ui.Accent, "Send a message", kit.With(at("messages", "send"), "topic", topic))
}

// mayConsumeDirectly reports whether the caller may hand a message to a consumer, and one is connected.
func (v *view) mayConsumeDirectly() bool {
	if !v.may(admission.Redeliver) {
		return false
	}
	if slices.ContainsFunc(v.sample.Groups, func(g sample.Group) bool { return g.Members > 0 }) { // saves listing all clients
		return true
	}
	list, err := v.Manage.Clients(v.ctx, v.caller, manage.ClientQuery{Paging: manage.Paging{Limit: 1}, Kind: "consumer"})
	return err == nil && len(list.Items) > 0
}

// scopedButton leads to a rule or silence for a kind and a subject, if the caller may set it.
func (v *view) scopedButton(tone ui.Tone, title kit.Phrase, address string, kind alarm.Kind, subject string) ui.Link {
	address = kit.With(address, "kind", string(kind), "subject", shownScope(kind, subject))
	return v.buttonIf(v.Alarms.MayHandle(v.caller, kind, subject), tone, title, address)
}

// ownScope is the subject for which the caller can set rules and silences: empty if for all, and otherwise the first group that the caller owns.
func (v *view) ownScope() string {
	if v.caller.User == "" || !v.may(admission.HandleAlarm) || v.Alarms.MayHandle(v.caller, "", "") {
		return ""
	}
	own, _, _ := v.Approval.List(v.caller, approval.Query{Kind: approval.Group, State: approval.Approved, Owner: v.caller.User, Limit: 1}) // on an error, no button is offered
	if len(own) == 0 {
		return ""
	}
	return own[0].Name
}

// clientAt is the page of a consumer, or "" if the caller may not inspect clients.
func (v *view) clientAt(group, id string) string {
	if !v.may(admission.InspectClient) {
		return ""
	}
	return kit.With(at("clients", "consumer"), "group", group, "id", id)
}

// existingAt is subjectAt, or "" for a topic or group that does not exist any more.
func (v *view) existingAt(kind, name string) string {
	if kind == "topic" && !v.Manage.HasTopic(name) || kind == "group" && !v.Manage.HasGroup(name) {
		return ""
	}
	return subjectAt(kind, name)
}
