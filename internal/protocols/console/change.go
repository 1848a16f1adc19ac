package console

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/confirm"
)

// Bounds of the page of a change, which keep it under 100 KiB.
const (
	stateBytes   = 16 << 10
	undoCommands = 100
)

// undoHints say how to undo a change, by "KIND/ACTION", "/ACTION" or "KIND/".
var undoHints = map[string]kit.Phrase{
	"/create":               "Delete it.",
	"/delete":               "Create it again with the values before.",
	"topic/delete":          "Create it again with the values before. Its messages cannot be brought back.",
	"group/delete":          "Create it again with the values before. Each shard has its offsets in a change of its own.",
	"user/delete":           "Create it again with the values before. Passwords and secrets are not kept, so they have to be new.",
	"receiver/":             "Set the values before. Secrets and the paths of addresses are not kept: enter them again.",
	"/revoke":               "A secret cannot be brought back: create a new one.",
	"/set password":         "A secret cannot be brought back: create a new one.",
	"/reset offsets":        "Reset each queue to its offset before. Other shards have changes of their own.",
	"/delete offsets":       "Reset each queue to its offset before. Other shards have changes of their own.",
	"application/approve":   "End the application, or apply again with the values before.",
	"application/end":       "Renew the application.",
	"application/expire":    "Renew the application.",
	"application/refuse":    "Nothing was changed.",
	"transaction/":          "This cannot be undone.",
	"kafka-transaction/":    "This cannot be undone.",
	"branch/":               "This cannot be undone.",
	"timer/":                "Find the message by its ID, and send it again.",
	"shard/":                "This cannot be undone.",
	"shard/begin import":    "Before the switch, run `metaq import rocketmq abandon`.",
	"shard/abandon import":  "Run `metaq import rocketmq follow`, which copies the broker again.",
	"node/":                 "Run the opposite command of `metaq cluster`. A shard cannot be removed again, and a recovery cannot be undone.",
	"/resend dead letter":   "This cannot be undone.",
	"/resend dead letters":  "This cannot be undone.",
	"/dismiss dead letters": "They stay stored. You can still send them again from the tab Dismissed.",
	"/cancel resend":        "Send the remaining dead letters again; they are still new.",
	"route/forbid writing":  "Run mqadmin addWritePerm for this broker.",
	"route/allow writing":   "Run mqadmin wipeWritePerm for this broker.",
	"route/delete":          "The route returns when a broker registers the topic again.",
	"/consume directly":     "This cannot be undone.",
	"/sign out everywhere":  "The user signs in again.",
	"/expire":               "See the deletion that follows this change.",
}

func (v *view) undoHint(e *audit.Event) string {
	if e.Action == "reset offsets" && !e.Cut && len(resetCommands(e)) == 0 && !strings.Contains(e.Name+e.Before, "@") {
		return v.T("The group had no offsets here before: delete them. Other shards have changes of their own.")
	}
	if hint := cmp.Or(undoHints[e.Kind+"/"+e.Action], undoHints[e.Kind+"/"], undoHints["/"+e.Action]); hint != "" {
		return v.T(hint)
	}
	if e.Before == "" {
		return v.T("Remove what the change has set.")
	}
	return v.T("Set the values before.")
}

// change renders the details of one audit event.
func (v *view) change() (*ui.Page, error) {
	e, err := v.Manage.Change(v.ctx, v.caller, v.name())
	if err != nil {
		return nil, err
	}
	facts := ui.Facts{
		v.Fact("Subject", kit.Text(subjectOf(&e)).To(v.existingAt(e.Kind, e.Name)).WithNote(v.Named(changeKinds, e.Kind))), v.Fact("When", v.When(e.Time)),
		v.Fact("Who", kit.Text(cmp.Or(e.User, e.Address)).WithNote(strings.TrimSpace(e.Address+" "+e.Protocol))), v.Fact("Shard", kit.Text(e.Shard)),
		v.Fact("To undo", kit.Prose(v.undoHint(&e))),
	}
	p := &ui.Page{Title: v.actionName(&e), Lead: ui.Clip(400, subjectOf(&e)), Parent: v.Link("Changes", at("changes"))}
	p.Add(kit.Panel(facts))
	if e.Cut {
		p.Add(ui.Notice{Tone: ui.Warn, Title: v.T("This page is incomplete"), Text: v.T("The state was large, and only its beginning is still kept.")})
	}
	if commands := resetCommands(&e); len(commands) > 0 {
		p.Add(v.Card("Commands that undo it", ui.Code(strings.Join(kit.Head(commands, undoCommands), "\n")), ui.Note(v.LeftOut(len(commands)-undoCommands))))
	}
	return p.Add(v.changedFields(&e), ui.Columns{v.state("Before", e.Before, &e), v.state("After", e.After, &e)}), nil
}

// changedFields lists the values in which the states of an event differ, also those that are false or 0.
func (v *view) changedFields(e *audit.Event) ui.Block {
	if e.Before == "" && e.After == "" {
		return nil
	}
	was, is := confirm.Leaves(e.Before), confirm.Leaves(e.After)
	if e.Personal != "" {
		maps.Copy(was, confirm.Leaves(e.Personal))
	}
	t := v.Table("Field", "Before", "After")
	t.Empty = v.Empty("No value differs.", "")
	for _, path := range kit.Paged(v.Kit, t, "page", kit.PageRows, differingPaths(was, is)) {
		t.Add(kit.Mono(v.withShownNames(path)), kit.Mono(v.withShownNames(was[path])), kit.Mono(v.withShownNames(is[path])))
	}
	return v.Card("Before and after", t)
}

// state shows a whole state as JSON, for copying.
func (v *view) state(title kit.Phrase, document string, e *audit.Event) ui.Block {
	if document == "" {
		return nil
	}
	shown, cut := ui.Cut(stateBytes, document)
	card := v.Card(title, ui.Code(shown))
	if cut {
		card.Blocks = append(card.Blocks, v.Note("This command prints all of it:"), ui.Code("metaq audit --id '"+e.ID+"' --output json"))
	}
	return card
}

// resetCommands returns the commands that restore the offsets which an event has changed or deleted.
func resetCommands(e *audit.Event) (commands []string) {
	var before map[string]map[int32]int64
	if e.Action != "reset offsets" && e.Action != "delete offsets" || json.Unmarshal([]byte(e.Before), &before) != nil {
		return nil
	}
	for _, key := range slices.Sorted(maps.Keys(before)) {
		topic, _, _ := strings.Cut(key, "@")
		group, member, _ := strings.Cut(e.Name+key[len(topic):], "@")
		whose := "--group " + quoted(names.ShownGroup(group))
		if member != "" {
			whose += " --member " + quoted(member)
		}
		for _, queue := range slices.Sorted(maps.Keys(before[key])) {
			commands = append(commands, fmt.Sprintf("metaq offset reset %s --topic %s --broker %s --queue %d --to %d --yes",
				whose, quoted(names.ShownTopic(topic)), quoted(e.Shard), queue, before[key][queue]))
		}
	}
	return commands
}
