package console

import (
	"cmp"
	"strconv"

	sizes "github.com/metaqio/metaq/internal/base/units"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/budget"
	"github.com/metaqio/metaq/internal/broker/limits"
	"github.com/metaqio/metaq/internal/operations/limiting"
	"github.com/metaqio/metaq/internal/operations/sample"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

var (
	limitNames = map[string]phrase{
		limits.Messages: "Messages a second", limits.Bytes: "Bytes a second", limits.Size: "Largest body", limits.Importance: "Importance",
		budget.Attribute: "Disk bytes a second", limits.Degradation: "Degradation", sample.DiskLimit: "Disk reads",
	}
	importances      = map[string]phrase{limits.Low: "Low", limits.Normal: "Normal", limits.High: "High"}
	degradationSteps = map[string]phrase{
		limiting.Auto: "Each node chooses", "0": "0: nothing is reduced", "1": "1: background work pauses", "2": "2: disk reads are reduced, and traces are refused",
		"3": "3: topics of low importance are paced", "4": "4: all topics but those of high importance are paced",
	}
)

func (v *view) limits() (*ui.Page, error) {
	slowed, missing, err := v.Limits.AllSlowed(v.caller, limiting.Query{})
	breakers, _, errBreakers := v.Limits.AllBreakers(v.caller)
	set, errSet := v.Limits.List(v.caller, limiting.Query{Paging: v.paging()})
	if err = cmp.Or(err, errBreakers, errSet); err != nil {
		return nil, err
	}
	p := v.livePage("Limits", "Who is slowed, by which limit, and for how long.")
	p.Actions = []ui.Link{v.button(admission.Change, ui.Accent, "Set limits", at("limits", "set"))}
	open := v.breakerTable(breakers)
	open.Empty = v.empty("All breakers are closed.", "metaq breaker list")
	return p.Add(v.missing(missing), v.card("Slowed in the last 10 minutes", v.slowedTable(slowed)), v.card("Breakers", open),
		v.card("Limits", v.continued(v.limitTable(set.Items), set.Next, set.Total)), v.degradation()), nil
}

func (v *view) limited(kind, name string) ui.Cell {
	return text(name).To(v.existingAt(kind, name)).Noting(v.named(changeKinds, kind))
}

func (v *view) slowedTable(list []limiting.Slowed) *ui.Table {
	t := v.table("Name", "Limit", "Shard", "Allowed rate", "State", "Delayed", "Refused")
	t.Empty = v.empty("Nobody has been slowed.", "metaq limit slowed")
	for _, s := range paged(v, t, "slowed", cardRows, highestFirst(list, func(s limiting.Slowed) float64 { return float64(s.Last.Unix()) })) {
		requests, allowed, state := v.T("Senders wait"), optional(s.Share, throughput), v.badge(ui.Neutral, "Ended")
		if s.Reads {
			requests = v.T("Readers wait")
		}
		if s.Limit == limits.Messages {
			allowed = optional(s.Share, rate)
		}
		if s.Ongoing {
			state = v.badge(ui.Warn, "Slowed")
		}
		t.Add(v.limited(s.Kind, s.Name), text(v.named(limitNames, s.Limit)).Noting(requests), text(s.Shard), allowed,
			state.Noting(v.T("For %s", v.duration(s.Last.Sub(s.Since).Seconds()))), number(s.Delayed), number(s.Refused+s.Dropped))
	}
	return t
}

// optional is a figure that is empty for 0.
func optional(n int64, format func(float64) string) ui.Cell {
	if n == 0 {
		return figure("")
	}
	return figure(format(float64(n)))
}

func (v *view) limitTable(list []limiting.Limits) *ui.Table {
	t := v.table("Name", "Messages a second", "Bytes a second", "Largest body", "Disk bytes a second", "Importance", "Actions")
	t.Empty = v.empty("No limit is set.", "metaq limit set topic orders --messages 5000")
	for _, l := range list {
		name := v.limited(l.Kind, l.Name)
		if l.Shard != "" {
			name.Note += " · " + l.Shard
		}
		t.Add(name, optional(l.Messages, amount), optional(l.Bytes, size), optional(l.Size, size), optional(l.DiskBytes, size), text(v.named(importances, l.Importance)),
			buttons(v.button(admission.Change, "", "Edit", with(at("limits", "set"), "kind", l.Kind, "subject", l.Name))))
	}
	return t
}

func (v *view) degradation() ui.Block {
	d, err := v.Limits.Degradation(v.ctx, v.caller)
	if err != nil {
		return v.trouble(err)
	}
	t := v.table("Node", "Step", "Sends wait", "Held sends")
	t.Empty = v.empty("Not measured yet", "metaq limit degradation")
	for _, n := range d.Nodes {
		step := text(v.named(degradationSteps, strconv.Itoa(n.Step)))
		if n.Pinned {
			step = step.Noting(v.T("Pinned"))
		}
		t.Add(text(n.Node), step, figure(milliseconds(n.WaitMillis/1000)), figure(size(float64(n.HeldBytes))))
	}
	return v.card("Degradation", t).With(v.button(admission.Operate, "", "Pin a step", at("limits", "pin")))
}

// setLimits first asks whose limits, and then shows those that the kind can have.
func (v *view) setLimits() (*action, error) {
	kind, name := v.param("kind"), v.param("subject")
	a := &action{
		title: v.T("Set limits"), subject: name, back: at("limits"), undo: v.T("Set the limits again."),
		effect: v.T("Slows the sends to a topic, the reads of a group, or both of a user. Rates are for the whole cluster. An empty field is no limit."),
	}
	if name == "" || limiting.Attributes[kind] == nil {
		who := v.filters(v.choice("Kind", "kind", limiting.Topic, v.options(changeKinds, limiting.Kinds...)...), v.field("Name", "subject", "").Needed())
		who.Submit.Text = v.T("Continue")
		a.preview = []ui.Block{panel(who)}
		return a, v.Manage.Admit(v.caller, admission.Change, admission.Topic.Any())
	}
	set, err := v.Limits.List(v.caller, limiting.Query{Kind: kind, Name: name})
	var now limiting.Values
	if len(set.Items) > 0 {
		now = set.Items[0].Values
	}
	exact := func(n int64, format func(int64) string) string {
		if n == 0 {
			return ""
		}
		return format(n)
	}
	presets, change := map[string]string{
		limits.Messages: exact(now.Messages, digits), limits.Bytes: exact(now.Bytes, sizes.FormatSize), limits.Size: exact(now.Size, sizes.FormatSize),
		budget.Attribute: exact(now.DiskBytes, sizes.FormatSize), limits.Importance: now.Importance,
	}, limiting.Change{}
	for _, attribute := range limiting.Attributes[kind] {
		f := v.field(limitNames[attribute], attribute, presets[attribute])
		if attribute == limits.Importance {
			f.Options = append([]ui.Option{v.option("Not set", "")}, v.options(importances, limits.Low, limits.Normal, limits.High)...)
		} else if attribute != limits.Messages {
			f = f.Hinting(v.T("A size, such as 256KiB or 10MiB."))
		}
		a.fields, change[attribute] = append(a.fields, f), v.param(attribute)
	}
	a.do = func() error { return errorOf(v.Limits.Set(v.ctx, v.caller, kind, name, change)) }
	return a, err
}

func (v *view) pinDegradation() (*action, error) {
	d, err := v.Limits.Degradation(v.ctx, v.caller)
	return &action{
		title: v.T("Pin a step"), back: at("limits"), undo: v.T("Let each node choose again."),
		effect: v.T("Keeps all nodes at a step of degradation, also after a restart. Each step includes those before it."),
		fields: []ui.Field{v.choice("Step", "step", d.Setting, v.options(degradationSteps, limiting.Steps()...)...)},
		do:     func() error { return v.Limits.Pin(v.ctx, v.caller, v.param("step")) },
	}, err
}
