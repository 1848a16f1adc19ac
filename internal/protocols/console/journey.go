package console

import (
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/journey"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

const (
	journeyGroups = 6  // groups shown on one page
	journeySteps  = 12 // steps shown for one group, unless the group is shown alone
)

func (v *view) journey(ref manage.Ref) ui.Block {
	j, err := journey.Of(v.ctx, v.Manage, v.Browse, v.caller, journey.Query{Ref: ref, Group: v.Param("group"), Limit: journeyGroups})
	if err != nil {
		return v.errorBlock(err)
	}
	card := v.Card("Journey", v.steps(j.Steps))
	if len(j.Copies) > 0 || j.Binding != "" {
		card.Blocks = append(card.Blocks, v.copySteps(&j))
	}
	var groups ui.Columns
	for _, g := range j.Groups {
		steps := v.steps(g.Steps)
		if more := len(steps) - journeySteps; more > 0 && v.Param("group") == "" {
			steps = append(ui.Steps{{Title: v.LeftOut(more), URL: v.Here("group", g.Group)}}, steps[more:]...)
		}
		groups = append(groups, (&ui.Card{Title: names.ShownGroup(g.Group), Blocks: []ui.Block{steps}}).With(v.Link("Open group", v.existingAt("group", g.Group))))
	}
	if len(groups) > 0 {
		card.Blocks = append(card.Blocks, groups)
	}
	if j.GroupsOmitted > 0 || v.Param("group") != "" {
		card.Blocks = append(card.Blocks, ui.Note(v.LeftOut(j.GroupsOmitted)), v.Filters(v.Field("Group", "group", "")))
	}
	if j.Incomplete {
		card.Blocks = append(card.Blocks, v.Note("Steps may be missing: the message has no ID, is partly deleted, or was retried very often."))
	}
	card.Blocks = append(card.Blocks, v.Note("The broker knows offsets, retries, dead letters, and the errors that consumers report. Who handled an earlier attempt is known only if the consumer has tracing on."))
	return card
}

// copySteps shows how bindings have copied the message.
func (v *view) copySteps(j *journey.Journey) (steps ui.Steps) {
	if j.Binding != "" {
		steps = append(steps, ui.Step{Tone: ui.Accent, Title: v.T("This is a copy by binding %s", j.Binding), URL: subjectAt("binding", j.Binding)})
	}
	for _, c := range j.Copies {
		step := ui.Step{Tone: ui.Good, Title: v.T("Copied to %s", names.ShownTopic(c.Topic)), Text: c.Binding, Time: kit.Stamp(c.Time), URL: messageAt(c.Message)}
		if c.Refused {
			step.Tone, step.Title = ui.Bad, v.T("Refused by %s", names.ShownTopic(c.Topic))
		} else if c.Binding == "" {
			step.Tone, step.Title = ui.Accent, v.T("The original is in %s", names.ShownTopic(c.Topic))
		}
		steps = append(steps, step)
	}
	return steps
}

func (v *view) steps(list []journey.Step) (steps ui.Steps) {
	for _, s := range list {
		step := v.describe(s)
		step.Time, step.Code = kit.Stamp(s.Time), s.Error
		details := []string{step.Text, v.Named(reasons, s.Reason), ui.Clip(previewBytes, s.Client)}
		step.Text = strings.Join(slices.DeleteFunc(details, func(d string) bool { return d == "" }), " · ")
		if s.Message != nil {
			step.URL = messageAt(*s.Message)
		}
		steps = append(steps, step)
	}
	return steps
}

func (v *view) describe(s journey.Step) ui.Step {
	switch s.Kind {
	case journey.Sent:
		return ui.Step{Tone: ui.Accent, Title: v.T("Sent by the producer")}
	case journey.Delayed:
		return ui.Step{Tone: ui.Accent, Title: v.T("Held back until its time")}
	case journey.Prepared:
		return ui.Step{Tone: ui.Accent, Title: v.T("Held back until its transaction commits")}
	case journey.Stored:
		return ui.Step{Tone: ui.Accent, Title: v.T("Stored in its queue")}
	case journey.Delivered:
		return ui.Step{Tone: ui.Accent, Title: v.T("Given to a consumer")}
	case journey.Handled:
		return ui.Step{Tone: ui.Good, Title: v.T("The consumer reports success")}
	case journey.HandlerFailed:
		return ui.Step{Tone: ui.Warn, Title: v.T("The consumer reports a failure")}
	case journey.SentBack:
		return ui.Step{Tone: ui.Warn, Title: v.T("Attempt %d failed", s.Attempt), Text: v.T("The consumer asked for a retry")}
	case journey.Retried:
		return ui.Step{Tone: ui.Warn, Title: v.T("Queued for attempt %d", s.Attempt)}
	case journey.Dead:
		return ui.Step{Tone: ui.Bad, Title: v.T("Became a dead letter")}
	case journey.Resent:
		return ui.Step{Tone: ui.Accent, Title: v.T("Sent again from the dead letters")}
	case journey.RetryPending:
		return ui.Step{Title: v.T("Waits for its retry")}
	case journey.Recalled:
		return ui.Step{Tone: ui.Warn, Title: v.T("Recalled before its time")}
	case journey.Held:
		return ui.Step{Tone: ui.Warn, Title: v.T("Delivery held"), Text: v.T("By an operator")}
	case journey.Dismissed:
		return ui.Step{Title: v.T("Dismissed")}
	case journey.Waiting:
		return ui.Step{Title: v.T("Not delivered yet")}
	case journey.NoConsumer:
		return ui.Step{Tone: ui.Warn, Title: v.T("Not acknowledged"), Text: v.T("No consumer of this group is connected.")}
	case journey.InFlight:
		return ui.Step{Tone: ui.Warn, Title: v.T("Delivered, and not acknowledged yet")}
	case journey.Uncommitted:
		return ui.Step{Title: v.T("Not committed yet"), Text: v.T("The server cannot tell whether a Kafka consumer has read it.")}
	case journey.Passed:
		return ui.Step{Tone: ui.Good, Title: v.T("Acknowledged or skipped"), Text: v.T("The group's offset has passed it")}
	case journey.Filtered:
		return ui.Step{Title: v.T("The group's current filter leaves it out")}
	case journey.Broadcast:
		return ui.Step{Title: v.T("Broadcast: each member keeps its own progress")}
	}
	return ui.Step{Title: string(s.Kind)}
}
