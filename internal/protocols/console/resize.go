package console

import (
	"strings"

	"github.com/metaqio/metaq/internal/broker/lifecycle/resizing"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// resizeNotice says how far the resize of a topic is, if there is one.
func (v *view) resizeNotice(r *manage.Resize) ui.Block {
	if r == nil {
		return nil
	}
	if r.Draining() {
		return ui.Notice{Tone: ui.Neutral, Title: v.T("The queues that are only read are removed when nothing is pending there."), Facts: v.pendingFacts(r.Plan)}
	}
	describe := func(route resizing.Route) ui.Cell {
		return kit.Text(kit.Digits(route.Len()) + ": " + strings.Join(route.Shards(), ", "))
	}
	return ui.Notice{
		Tone: ui.Neutral, Title: v.T("The topic is being resized: step %s of %s.", kit.Digits(max(r.Step, 1)), kit.Digits(len(r.Routes)-1)),
		Text:  v.T("Producers go on. Ordered consumers get some messages later, so that each key keeps its order."),
		Facts: ui.Facts{v.Fact("Write queues now", describe(r.Routes[r.Step])), v.Fact("Write queues afterwards", describe(r.Routes[len(r.Routes)-1]))},
	}
}

func (v *view) resizeTopic() (*action, error) {
	t, err := v.Manage.Topic(v.ctx, v.caller, v.name())
	var written int64
	var queues int32
	for _, shard := range t.Shards {
		if n := t.ConfigOn(shard).WriteQueues; n > 0 {
			written, queues = written+1, max(queues, n)
		}
	}
	var r manage.ResizeRequest
	if shards := v.Optional("shards"); shards != nil {
		r.Shards = int(*shards)
	}
	if queues := v.Optional("queues"); queues != nil {
		r.Queues = *queues
	}
	if v.Param("shards") != "" && r.Shards == 0 || v.Param("queues") != "" && r.Queues == 0 {
		v.Reject("A topic needs at least one shard and one queue.")
	}
	r.KeepOrder, r.Drain = v.isOn("keep-order"), v.isOn("drain")
	return &action{
		title: v.T("Resize topic"), subject: v.shownName(), back: at("topics", t.Name),
		effect: v.T("Changes where the topic is written, while its producers go on. Queues that are no longer written are still read."),
		undo:   v.T("Resize it again with the old numbers."),
		fields: []ui.Field{
			v.NumberField("Shards", "shards", written),
			v.NumberField("Queues", "queues", int64(queues)).WithHint(v.T("On each shard. Members of a group divide the queues among themselves.")),
			v.Toggle("Keep the order of each key", "keep-order", false).WithHint(v.T("This takes up to 80 seconds. It is kept anyway if a consumer may need it.")),
			v.Toggle("Remove the old queues", "drain", false).WithHint(v.T("The queues that are only read are removed when nothing is pending there.")),
		},
		do: func() error { return errorOf(v.Manage.ResizeTopic(v.ctx, v.caller, t.Name, r)) },
	}, err
}
