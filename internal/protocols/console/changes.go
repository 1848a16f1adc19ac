package console

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/flow/breaker"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/alarm"
	"github.com/metaqio/metaq/internal/usecases/confirm"
)

// Display names for the terms of the audit trail. Other terms are shown unchanged.
var (
	changeActions = map[string]kit.Phrase{
		"create": "Create", "update": "Edit", "delete": "Delete", "set": "Edit", "apply": "Request approval", "adopt": "Adopt", "approve": "Approve", "reject": "Reject",
		"renew": "Renew", "transfer": "Transfer", "take": "Take", "release": "Release", "end": "End application", "refuse": "Refused",
		"commit": "Commit", "roll back": "Roll back", "recall": "Recall", "resend": "Send again", "reset offsets": "Reset offsets", "revoke": "Revoke",
		"set password": "New password", "sign out everywhere": "Sign out everywhere", "resend dead letter": "Send again", "consume directly": "Consume directly",
		"resend dead letters": "Send again", "dismiss dead letters": "Dismiss", "cancel resend": "Stop sending", "delete offsets": "Delete offsets", "set pop mode": "Set pop mode",
		"reset": "Reset", "recover": "Recover access", "resume": "Check again", "expire": "Expire", "drop expired messages": "Drop expired messages",
		"abort": "Abort", "dismiss": "Dismiss", "switchover": "Switchover", "forget": "Forget", "read messages": "Read messages",
		"move leader": "Move leader", "add": "Add", "remove": "Remove", "replace": "Replace", "promote": "Promote", "rebalance": "Rebalance",
		"recover shard": "Recover shard", "forbid writing": "Forbid writing", "allow writing": "Allow writing",
		"back up": "Back up", "takeover": "Takeover", "salvage": "Salvage", "give up unarchived messages": "Give up unarchived messages",
		"purge": "Purge", "discard pending": "Discard what is pending", "claim archive": "Claim the objects", "disown archive": "Disown the objects",
		"recover archive": "Recover the objects", "consent": "Agree", "delete with its topic": "Delete with its topic", "delete with its queue": "Delete with its queue",
		"delete queue": "Delete queue", "expire credentials": "End keys and tokens",
		"begin import": "Begin import", "switch import": "Switch import", "abandon import": "Abandon import", "finish import": "Finish import",
	}
	changeClasses = map[string]kit.Phrase{string(audit.Changes): "Changes", string(audit.Reads): "Read messages", string(audit.Routine): "Work of clients"}
	changeKinds   = map[string]kit.Phrase{
		"topic": "Topic", "group": "Group", "setting": "Setting", "user": "User", "token": "Token", "application": "Application", "environment": "Environment",
		"alarm": "Alarm", "alarm-rule": "Alarm rule", "silence": "Silence", "timer": "Delayed message", "transaction": "Transaction", "branch": "XA branch",
		"kafka-transaction": "Kafka transaction", "binding": "Binding", "exchange": "Exchange",
		"shard": "Shard", "node": "Node", "receiver": "Receiver", "key": "Access key", "rule": "Access rule", "route": "Route", "kv": "Name server value",
	}
)

func (v *view) changes() (*ui.Page, error) {
	list, err := v.Manage.Changes(v.ctx, v.caller, audit.Query{
		Class: audit.Class(v.Param("class")), Kind: v.Param("kind"), Name: v.Param("name"), User: v.Param("user"), Cursor: v.Param("cursor"), Limit: v.Rows(kit.PageRows),
	})
	if err != nil {
		return nil, err
	}
	t := v.Table("When", "Who", "Action", "Subject", "Before and after")
	t.Empty = v.Empty("No change is on record.", "metaq topic create orders", "class", "kind", "name", "user")
	for _, e := range list.Items {
		t.Add(v.When(e.Time), kit.Text(e.User).WithNote(e.Address), kit.Text(v.actionName(&e)).To(at("changes", e.ID)),
			kit.Text(subjectOf(&e)).To(v.existingAt(e.Kind, e.Name)).WithNote(v.Named(changeKinds, e.Kind)), kit.Mono(v.withShownNames(difference(e.Before, e.After))).WithNote(shardOf(&e)))
	}
	form := v.Filters(v.AnyOf("Class", "class", changeClasses, slices.Sorted(maps.Keys(changeClasses))...),
		v.AnyOf("Kind", "kind", changeKinds, slices.Sorted(maps.Keys(changeKinds))...), v.Field("Name", "name", ""), v.Field("User", "user", ""))
	return v.LivePage("Changes", "Who did what, the newest first.").Add(v.missing(list.Missing, t), kit.Panel(form, v.Continued(t, list.Next, 0))), nil
}

// actionName names what an event has done. A hold is stored as a change of its group.
func (v *view) actionName(e *audit.Event) string {
	if e.Kind == "group" && e.Action == "update" {
		was, is := confirm.Leaves(e.Before), confirm.Leaves(e.After)
		if paths := differingPaths(was, is); len(paths) == 1 && strings.HasSuffix(paths[0], breaker.AttributeOpen) {
			if is[paths[0]] == "true" {
				return v.T("Hold delivery")
			}
			return v.T("Resume delivery")
		}
	}
	return v.Named(changeActions, e.Action)
}

// subjectOf names what was changed. The key of an alarm rule for all subjects ends with a slash.
func subjectOf(e *audit.Event) string {
	if e.Kind == "silence" { // its name is a random ID
		s := confirm.Leaves(cmp.Or(e.After, e.Before))
		return cmp.Or(s["kind"], "*") + " · " + cmp.Or(shownScope(alarm.Kind(s["kind"]), s["subject"]), "*")
	}
	return strings.TrimSuffix(e.ShownName(), "/")
}

// shardOf names the shard of a change that concerns only one.
func shardOf(e *audit.Event) string {
	if e.Action == "reset offsets" || e.Action == "delete offsets" {
		return e.Shard
	}
	return ""
}

// recentChanges returns a card with the latest audit events of one resource, or of all resources.
func (v *view) recentChanges(title kit.Phrase, kind, name string) *ui.Card {
	list, err := v.Manage.Changes(v.ctx, v.caller, audit.Query{Kind: kind, Name: name, Limit: kit.FewRows})
	if err != nil {
		return v.Card(title, v.errorBlock(err))
	}
	if len(list.Items)+len(list.Missing) == 0 {
		return v.Card(title, v.Empty("No change is on record.", ""))
	}
	var steps ui.Steps
	for _, e := range list.Items {
		step := ui.Step{Title: v.actionName(&e), Time: cmp.Or(e.User, e.Address, "MetaQ") + " · " + v.Relative(e.Time), URL: at("changes", e.ID)}
		if kind == "" {
			step.Title += " · " + v.Named(changeKinds, e.Kind) + " " + subjectOf(&e)
		} else if e.Before != "" {
			step.Text = strings.TrimSpace(shardOf(&e) + " " + v.withShownNames(difference(e.Before, e.After)))
		}
		steps = append(steps, step)
	}
	return v.Card(title, v.missing(list.Missing), steps).With(v.Link("All changes", kit.With(at("changes"), "kind", kind, "name", names.Shown(kind, name))))
}

// difference lists the values in which two JSON documents differ, as "path: old → new". If one is empty, it lists what the other sets.
func difference(before, after string) string {
	was, is := confirm.Leaves(before), confirm.Leaves(after)
	var parts []string
	for _, p := range differingPaths(was, is) {
		change := cmp.Or(was[p], "–") + " → " + cmp.Or(is[p], "–")
		if before == "" || after == "" {
			change = was[p] + is[p]
		}
		if change != "false" && change != "0" {
			parts = append(parts, strings.TrimPrefix(p+": ", ": ")+change)
		}
	}
	return strings.Join(parts, ", ")
}

func differingPaths(was, is map[string]string) []string {
	paths := slices.AppendSeq(slices.Collect(maps.Keys(was)), maps.Keys(is))
	slices.Sort(paths)
	return slices.DeleteFunc(slices.Compact(paths), func(p string) bool { return was[p] == is[p] })
}
