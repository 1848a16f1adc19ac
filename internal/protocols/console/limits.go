package console

import (
	"cmp"
	"strconv"

	"github.com/metaqio/metaq/internal/base/names"
	sizes "github.com/metaqio/metaq/internal/base/units"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/limiting"
)

var (
	limitNames = map[string]kit.Phrase{
		limitconfig.Messages: "Messages a second", limitconfig.Bytes: "Bytes a second", limitconfig.Size: "Largest body", limitconfig.Importance: "Importance",
		diskbudget.Attribute: "Disk bytes a second", limitconfig.Degradation: "Degradation", sample.DiskLimit: "Disk reads",
	}
	importances      = map[string]kit.Phrase{limitconfig.Low: "Low", limitconfig.Normal: "Normal", limitconfig.High: "High"}
	degradationSteps = map[string]kit.Phrase{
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
	p := v.LivePage("Limits", "Who is slowed, by which limit, and for how long.")
	p.Actions = []ui.Link{v.button(admission.Change, ui.Accent, "Set limits", at("limits", "set"))}
	open := v.breakerTable(breakers)
	open.Empty = v.Empty("All breakers are closed.", "metaq breaker list")
	return p.Add(v.missing(missing), v.Card("Slowed in the last 10 minutes", v.slowedTable(slowed)), v.Card("Breakers", open),
		v.Card("Limits", v.Continued(v.limitTable(set.Items), set.Next, set.Total)), v.degradation()), nil
}

func (v *view) limited(kind, name string) ui.Cell {
	return kit.Text(names.Shown(kind, name)).To(v.existingAt(kind, name)).WithNote(v.Named(changeKinds, kind))
}

func (v *view) slowedTable(list []limiting.Slowed) *ui.Table {
	t := v.Table("Name", "Limit", "Shard", "Allowed rate", "State", "Delayed", "Refused")
	t.Empty = v.Empty("Nobody has been slowed.", "metaq limit slowed")
	for _, s := range kit.Paged(v.Kit, t, "slowed", kit.CardRows, kit.HighestFirst(list, func(s limiting.Slowed) float64 { return float64(s.Last.Unix()) })) {
		requests, allowed, state := v.T("Senders wait"), optional(s.Share, kit.Throughput), v.Badge(ui.Neutral, "Ended")
		if s.Reads {
			requests = v.T("Readers wait")
		}
		if s.SharePerHour > 0 {
			allowed = kit.Figure(limitconfig.HourlyText(s.SharePerHour))
		} else if s.Limit == limitconfig.Messages {
			allowed = optional(s.Share, kit.Rate)
		}
		if s.Ongoing {
			state = v.Badge(ui.Warn, "Slowed")
		}
		t.Add(v.limited(s.Kind, s.Name), kit.Text(v.Named(limitNames, s.Limit)).WithNote(requests), kit.Text(s.Shard), allowed,
			state.WithNote(v.T("For %s", v.Duration(s.Last.Sub(s.Since).Seconds()))), kit.Number(s.Delayed), kit.Number(s.Refused+s.Dropped))
	}
	return t
}

// optional returns a cell with a formatted number, or an empty cell for 0.
func optional(n int64, format func(float64) string) ui.Cell {
	if n == 0 {
		return kit.Figure("")
	}
	return kit.Figure(format(float64(n)))
}

func (v *view) limitTable(list []limiting.Limits) *ui.Table {
	t := v.Table("Name", "Messages a second", "Bytes a second", "Largest body", "Disk bytes a second", "Importance", "Actions")
	t.Empty = v.Empty("No limit is set.", "metaq limit set topic orders --messages 5000")
	for _, l := range list {
		name := v.limited(l.Kind, l.Name)
		if l.Shard != "" {
			name.Note += " · " + l.Shard
		}
		if l.Warning != "" {
			name.Note += " · " + v.caveat(l.Warning)
		}
		messages := optional(l.Messages, kit.Amount)
		if l.MessagesPerHour > 0 {
			messages = kit.Figure(l.MessagesText())
		}
		t.Add(name, messages, optional(l.Bytes, kit.Size), optional(l.Size, kit.Size), optional(l.DiskBytes, kit.Size), kit.Text(v.Named(importances, l.Importance)),
			kit.Buttons(v.button(admission.Change, "", "Edit", kit.With(at("limits", "set"), "kind", l.Kind, "subject", l.Name))))
	}
	return t
}

func (v *view) degradation() ui.Block {
	d, err := v.Limits.Degradation(v.ctx, v.caller)
	if err != nil {
		return v.errorBlock(err)
	}
	t := v.Table("Node", "Step", "Sends wait", "Held sends")
	t.Empty = v.Empty("Not measured yet", "metaq limit degradation")
	for _, n := range d.Nodes {
		step := kit.Text(v.Named(degradationSteps, strconv.Itoa(n.Step)))
		if n.Pinned {
			step = step.WithNote(v.T("Pinned"))
		}
		t.Add(kit.Mono(n.Node), step, kit.Figure(kit.Milliseconds(n.WaitMillis/1000)), kit.Figure(kit.Size(float64(n.HeldBytes))))
	}
	return v.Card("Degradation", t).With(v.button(admission.Operate, "", "Pin a step", at("limits", "pin")))
}

// setLimits first asks which topic, group or user to limit, and then shows the limits that apply to that kind.
func (v *view) setLimits() (*action, error) {
	kind, name := v.Param("kind"), names.Stored(v.Param("kind"), v.Param("subject"))
	a := &action{
		title: v.T("Set limits"), subject: names.Shown(kind, name), back: at("limits"), undo: v.T("Set the limits again."),
		effect: v.T("Slows the sends to a topic, the reads of a group, or both of a user. Rates are for the whole cluster. An empty field is no limit."),
	}
	if name == "" || limiting.Attributes[kind] == nil {
		who := v.Filters(v.Choice("Kind", "kind", limiting.Topic, v.NamedOptions(changeKinds, limiting.Kinds...)...), v.Field("Name", "subject", "").Needed())
		who.Submit.Text = v.T("Continue")
		a.preview = []ui.Block{kit.Panel(who)}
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
		limitconfig.Messages: now.MessagesText(), limitconfig.Bytes: exact(now.Bytes, sizes.FormatSize), limitconfig.Size: exact(now.Size, sizes.FormatSize),
		diskbudget.Attribute: exact(now.DiskBytes, sizes.FormatSize), limitconfig.Importance: now.Importance,
	}, limiting.Change{}
	for _, attribute := range limiting.Attributes[kind] {
		f := v.Field(limitNames[attribute], attribute, presets[attribute])
		switch attribute {
		case limitconfig.Importance:
			f.Options = append([]ui.Option{v.Option("Not set", "")}, v.NamedOptions(importances, limitconfig.Low, limitconfig.Normal, limitconfig.High)...)
		case limitconfig.Messages:
			f = f.WithHint(v.T("A number, or a rate by the minute or hour, such as 20/m or 100/h."))
		default:
			f = f.WithHint(v.T("A size, such as 256KiB or 10MiB."))
		}
		a.fields, change[attribute] = append(a.fields, f), v.Param(attribute)
	}
	if kind == limiting.Group && err == nil {
		a.preview = []ui.Block{v.caveatNotice(v.Manage.Caveats(v.ctx, v.caller, name).Limits)}
	}
	a.do = func() error { return errorOf(v.Limits.Set(v.ctx, v.caller, kind, name, change)) }
	return a, err
}

func (v *view) pinDegradation() (*action, error) {
	d, err := v.Limits.Degradation(v.ctx, v.caller)
	return &action{
		title: v.T("Pin a step"), back: at("limits"), undo: v.T("Let each node choose again."),
		effect: v.T("Keeps all nodes at a step of degradation, also after a restart. Each step includes those before it."),
		fields: []ui.Field{v.Choice("Step", "step", d.Setting, v.NamedOptions(degradationSteps, limiting.Steps()...)...)},
		do:     func() error { return v.Limits.Pin(v.ctx, v.caller, v.Param("step")) },
	}, err
}
