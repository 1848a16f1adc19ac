package console

import (
	"encoding/json"
	"slices"
	"strconv"
	"time"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/confirm"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

func (v *view) resetOffsets() (*action, error) {
	g, err := v.Manage.Group(v.ctx, v.caller, v.name())
	if err != nil {
		return nil, err
	}
	members, _ := v.broadcasters(&g) // without the list, all members can still be reset
	preset := ""
	if i := slices.IndexFunc(g.Topics, func(topic string) bool { return !message.IsRetryTopic(topic) }); i >= 0 {
		preset = g.Topics[i]
	} else if len(members) > 0 {
		preset = members[0].Topic
	}
	choose := v.Filters(v.Field("Topic", "topic", preset).Needed(), v.Field("New time or offset", "to", "").Needed(), v.Field("Shard", "shard", ""),
		v.Field("Queue", "queue", "").As("number"))
	if len(members) > 0 || v.Param("member") != "" {
		choose.Fields = slices.Insert(choose.Fields, 1, v.memberChoice(members))
	}
	choose.Submit.Text = v.T("Dry run")
	a := &action{
		title: v.T("Reset offsets"), subject: v.shownName(), back: at("groups", g.Name), danger: true,
		effect:  v.T("Moves the group in a topic. Going back delivers messages again, and going forward skips them. Connected members follow at once."),
		undo:    v.T("Reset each queue to its old offset. No message is deleted."),
		preview: []ui.Block{v.missing(g.Missing), v.caveatNotice(g.Caveats.Reset), kit.Panel(choose, ui.Note(v.QueuePositionHint()))},
	}
	if len(members) > 0 {
		a.effect = v.T("Moves one broadcast member, or all, in a topic. Going back delivers messages again, and going forward skips them. Absent members follow when they return.")
		a.undo = v.T("Reset each member to its old offsets. The history shows them.")
	}
	if reset := v.chosenReset(v.QueuePosition("to")); reset.To != "" && v.BadInput == nil {
		_, v.BadInput = v.tryReset(a, reset)
	}
	return a, nil
}

func (v *view) skipMessage() (*action, error) {
	offset, err := strconv.ParseUint(v.Param("offset"), 10, 62)
	reset := v.chosenReset(kit.Digits(offset + 1))
	if err != nil || reset.Queue == nil || reset.Shard == "" {
		return nil, errorOf(v.notFound())
	}
	a := &action{
		title: v.T("Skip message"), subject: v.shownName(), back: at("groups", v.name()), danger: true,
		effect: v.T("Moves the group past offset %s of %s. Later messages of that queue may be delivered again. A thread that is stuck stays so until its consumer restarts.",
			kit.Count(offset), names.ShownTopic(reset.Topic)),
		undo: v.T("Reset the queue to offset %s, or send the message again. It is not deleted.", kit.Digits(offset)),
	}
	moves, err := v.tryReset(a, reset)
	if err == nil && (len(moves.Queues) != 1 || moves.Queues[0].Skipped != 1) {
		err = &refusal.Error{Reason: refusal.Conflict, Text: v.T("The group no longer stands at this message.")}
	}
	return a, err
}

func (v *view) chosenReset(to string) manage.Reset {
	return manage.Reset{Topic: v.Param("topic"), Member: v.Param("member"), Shard: v.Param("shard"), Queue: v.Optional("queue"), To: to}
}

// tryReset runs a reset as a dry run. If the dry run succeeds, the action shows the result and can be confirmed.
func (v *view) tryReset(a *action, reset manage.Reset) (manage.Moves, error) {
	asked := reset.To
	reset = v.pinnedReset(reset)
	dry := reset
	dry.DryRun = true
	moves, err := v.Manage.ResetOffsets(v.ctx, v.caller, v.name(), dry)
	if err != nil {
		return moves, err
	}
	t := v.Table("Queue", "Old offset", "New offset")
	t.Empty = v.Empty("Nothing would change.", "")
	for _, m := range kit.Paged(v.Kit, t, "page", kit.CardRows, moves.Queues) {
		from := kit.Number(m.From)
		if m.From < 0 {
			from.Text = ""
		}
		t.Add(kit.Text(queueName(m.Shard, m.Queue)), from, kit.Number(m.To))
	}
	repeated := kit.Number(moves.Repeated).WithNote(v.T("With the messages in flight."))
	if len(moves.Members) > 0 {
		repeated = kit.Number(moves.Repeated).WithNote(v.T("Summed over the members below."))
	}
	target := kit.Text(asked)
	if when, err := time.Parse(time.RFC3339Nano, asked); err == nil {
		target = kit.Text(kit.Stamp(when)).WithNote(v.Relative(when))
	}
	if moves.Future {
		a.preview = append(a.preview, v.futureNotice())
	}
	sums := ui.Facts{
		v.Fact("Topic", topicName(reset.Topic)), v.Fact("New time or offset", target), v.Fact("Skipped", kit.Number(moves.Skipped)), v.Fact("Delivered again", repeated),
	}
	a.preview = append(a.preview, v.Card("Dry run: nothing has changed yet", sums, v.memberMoves(moves.Members), t))
	a.do = func() error { return errorOf(v.Manage.ResetOffsets(v.ctx, v.caller, v.name(), reset)) }
	pinned, _ := json.Marshal(reset.Pinned(&moves)) // texts and numbers do not fail
	a.fields = append(a.fields, ui.Field{Name: "pinned", Value: string(pinned), Type: "hidden"})
	a.shows = confirm.State{"topic.id": v.Manage.StateOf(admission.Topic, reset.Topic)["id"]}
	return moves, nil
}

// pinnedReset replaces the target of a reset by the one that its dry run has shown, if the form has that.
func (v *view) pinnedReset(reset manage.Reset) manage.Reset {
	var pinned manage.Reset
	if json.Unmarshal([]byte(v.Param("pinned")), &pinned) == nil {
		reset.To, reset.Offsets, reset.Queue = pinned.To, pinned.Offsets, pinned.Queue
	}
	return reset
}

// futureNotice warns that a reset's time is in the future, which often means that the user meant another time zone.
func (v *view) futureNotice() ui.Block {
	return ui.Notice{
		Tone: ui.Bad, Title: v.T("This time is in the future"),
		Text: v.T("The group moves to the end of each queue, and skips all waiting messages. The server's time is %s.", kit.Stamp(v.Now())),
	}
}
