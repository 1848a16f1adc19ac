package console

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/flow/breaker"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/alarm"
	"github.com/metaqio/metaq/internal/usecases/limiting"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// hangAge is the age at which a delivered but unacknowledged message is shown as stuck, unless an alarm fires earlier.
const hangAge = 15 * time.Second

// hotShare is the share of a group's lag above which one of several queues is named as the cause.
const hotShare = 0.8

// groupAlarms shows the alarms that fire for a group.
func (v *view) groupAlarms(group string) ui.Block {
	firing, _, _, err := v.Alarms.List(v.caller, alarm.Filter{Subject: group, State: string(alarm.Firing)})
	if firing = slices.DeleteFunc(firing, func(a alarm.Alarm) bool { return a.SubjectKind != "group" }); err != nil || len(firing) == 0 {
		return nil
	}
	return v.Card("Firing alarms", v.alarmSteps(kit.Head(firing, kit.FewRows)))
}

// lagCause shows the likely cause of a group's lag, unless the breaker or a stuck message explains it better.
func (v *view) lagCause(g *manage.Group) ui.Block {
	s := cmp.Or(v.sample.Group(g.Name), &sample.Group{})
	paused := g.Config.Attributes[breaker.AttributeOpen] == "true" ||
		slices.ContainsFunc(v.sample.BreakersOf(g.Name), func(b sample.Breaker) bool { return b.State != sample.BreakerFailing })
	switch {
	case !g.Config.Consume:
		return ui.Notice{
			Tone: ui.Warn, Title: v.T("Consuming is switched off for this group."), Text: v.caveat(g.Caveats.Hold),
			Actions: []ui.Link{v.button(admission.Change, "", "Change group", at("groups", g.Name, "edit"))},
		}
	case g.Members == 0 && g.Lag > 0 && !g.Kafka && s.OutRate == 0 && !paused && !hasInFlight(g): // a consumer over HTTP is no member
		return ui.Notice{Tone: ui.Warn, Title: v.T("No consumer of this group is connected."), Text: v.T("Start one. It goes on where the group has stopped.")}
	case len(s.Conflicts) > 0:
		return ui.Notice{Tone: ui.Warn, Title: v.T("The members of this group conflict with each other or with a topic."), Text: v.withShownNames(strings.Join(s.Conflicts, "; "))}
	}
	threshold := v.stuckThreshold(g)
	if held := v.heldByTransaction(g, threshold.Milliseconds()); held != nil && !paused {
		return held
	}
	if paused || g.LagMillis < threshold.Milliseconds() || len(stuckQueues(g.Queues, threshold)) > 0 {
		return nil
	}
	if g.Kafka {
		return v.kafkaLag(g, s)
	}
	return v.slowness(g, s)
}

func hasInFlight(g *manage.Group) bool {
	return slices.ContainsFunc(g.Queues, func(q manage.Progress) bool { return q.InFlight > 0 })
}

// slowness explains the lag of a group that makes progress.
func (v *view) slowness(g *manage.Group, s *sample.Group) ui.Block {
	hot := slices.IndexFunc(g.Queues, func(q manage.Progress) bool { return float64(q.Lag) >= hotShare*float64(g.Lag) })
	switch {
	case v.isSlowed(g):
		return v.slowedNotice()
	case s.DoneRate == 0 && s.OutRate == 0 && !hasInFlight(g):
		return ui.Notice{Tone: ui.Warn, Title: v.T("The members are connected, but fetch nothing."), Text: v.T("Look at their logs and threads.")}
	case hot >= 0 && len(g.Queues) > 2 && g.Lag >= int64(len(g.Queues)):
		q := &g.Queues[hot]
		return ui.Notice{
			Tone: ui.Warn, Title: v.T("One queue has most of the lag: %s of %s.", queueName(q.Shard, q.Queue), names.ShownTopic(q.Topic)),
			Text: v.T("More members do not help. Look for an order key with very many messages, or at the member that has the queue."),
		}
	}
	return ui.Notice{
		Tone: ui.Warn, Title: v.T("This group is slow, not stuck."),
		Text: v.T("Its offsets advance, and no message holds it up. Add members or threads, or make the handler faster."),
	}
}

// isSlowed reports whether a limit of the group, or of a member's user, delays reads now.
func (v *view) isSlowed(g *manage.Group) bool {
	return slices.ContainsFunc(v.sample.Slowed, func(x sample.Slowing) bool {
		ofMember := x.Kind == limiting.User && x.Reads && slices.ContainsFunc(g.Clients, func(c manage.Client) bool { return strings.EqualFold(c.User, x.Name) })
		return x.Ongoing && (ofMember || x.Kind == limiting.Group && x.Name == g.Name)
	})
}

func (v *view) slowedNotice() ui.Block {
	return ui.Notice{Tone: ui.Warn, Title: v.T("A limit slows this group."), Actions: []ui.Link{v.Link("Limits", at("limits"))}}
}

// stuckThreshold returns the age at which a message counts as stuck: hangAge, or the threshold of the group's firing alarm if that is
// lower.
func (v *view) stuckThreshold(g *manage.Group) time.Duration {
	raised, _, _, err := v.Alarms.List(v.caller, alarm.Filter{Kind: string(alarm.LagAge), Subject: g.Name, State: string(alarm.Firing)})
	if err != nil || len(raised) == 0 {
		return hangAge
	}
	return min(hangAge, time.Duration(raised[0].Threshold*float64(time.Second)))
}

// stuckQueues returns the queues that have stood at one message for half of threshold, the oldest first. A slow group leaves queues
// standing too, while it works on others, so a queue does not count if one with a message of comparable age advances.
func stuckQueues(queues []manage.Progress, threshold time.Duration) []manage.Progress {
	stands := func(q manage.Progress) bool {
		return q.StalledMillis > 0 && q.StalledMillis >= threshold.Milliseconds()/2
	}
	var advancing int64 // the greatest lag age among the queues that advance
	for _, q := range queues {
		if q.InFlight > 0 && !stands(q) {
			advancing = max(advancing, q.LagMillis)
		}
	}
	return slices.DeleteFunc(oldestFirst(queues), func(q manage.Progress) bool {
		return !stands(q) || q.LagMillis < max(threshold.Milliseconds(), 2*advancing)
	})
}

// stuckMessagesBlock lists the messages that block queues of a group, with possible remedies. If client is set, it lists only that member's
// messages.
func (v *view) stuckMessagesBlock(g *manage.Group, client string) ui.Block {
	queues := slices.DeleteFunc(stuckQueues(g.Queues, v.stuckThreshold(g)), func(q manage.Progress) bool { return client != "" && q.Client != client })
	if len(queues) == 0 {
		return nil
	}
	t := v.Table("Message", "Member", "Age", "Lag", "Actions")
	for _, q := range kit.Paged(v.Kit, t, "hanging", kit.FewRows, queues) {
		var threads, skip ui.Link
		if q.Client != "" && client == "" {
			threads = v.button(admission.InspectClient, ui.Accent, "Show threads", kit.With(v.clientAt(g.Name, q.Client), "threads", "true"))
		}
		if q.Oldest >= q.Offset { // a popped message lies before the offset, and comes back by itself
			skip = v.button(admission.ChangeOffsets, ui.Bad, "Skip message",
				kit.With(at("groups", g.Name, "skip"), "topic", q.Topic, "shard", q.Shard, "queue", kit.Digits(q.Queue), "offset", kit.Digits(q.Oldest),
					"member", broadcaster(g, q.Client)))
		}
		what := kit.Text(v.T("%s, offset %s", names.ShownTopic(q.Topic), kit.Count(q.Oldest))).To(queueAt(q.Topic, q.Shard, q.Queue, kit.Digits(q.Oldest)))
		t.Add(what.WithNote(queueName(q.Shard, q.Queue)), kit.Mono(q.Client), v.Age(q.LagMillis), kit.Number(q.Lag), kit.Buttons(threads, skip))
	}
	return v.Card("Messages that hang",
		v.Note("The handler is stuck on these messages: they were delivered long ago, and their queues have not advanced since."), t)
}
