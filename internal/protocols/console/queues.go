package console

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/queues"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

// declaredQueueAt is the page of a queue. The name of its topic is safe in a path, which its own name need not be.
func declaredQueueAt(topic string) string { return at("queues", topic) }

// queueNotice names the queue whose topic or group a page shows, if there is one.
func (v *view) queueNotice(topic string) ui.Block {
	q := v.Queues.OfTopic(topic)
	if q == nil {
		return nil
	}
	return ui.Notice{
		Tone: ui.Accent, Title: v.T("This belongs to the AMQP queue %s in the virtual host %s.", q.Name, q.Host),
		Actions: []ui.Link{v.Link("Show the queue", declaredQueueAt(topic))},
	}
}

// messageCount is empty if a shard of the queue has not answered.
func messageCount(q *queues.Summary, n int64) ui.Cell {
	if len(q.Missing) > 0 {
		return kit.Figure("")
	}
	return kit.Number(n)
}

func (v *view) declaredQueues() (*ui.Page, error) {
	list, err := v.Queues.List(v.ctx, v.caller, queues.Query{Paging: v.paging(), Host: v.Param("vhost"), Search: v.Param("q")})
	if err != nil {
		return nil, err
	}
	t := v.Table("Queue", "Virtual host", "Ready messages", "Unacknowledged", "Consumers", "Topic")
	t.Empty = v.Empty("There are no queues yet. RabbitMQ's clients declare them, on a server with a port for AMQP.", "metaq server --amqp-port 5672", "q", "vhost")
	for i := range list.Items {
		q := &list.Items[i]
		consumers := kit.Number(q.Consumers)
		if q.Consumers == 0 && q.Ready > 0 {
			consumers.Tone = ui.Warn
		}
		features := strings.Join(append(q.Flags(), slices.Sorted(maps.Keys(q.Settings))...), " · ")
		t.Add(kit.Text(q.Name).To(declaredQueueAt(q.Topic)).WithNote(features), kit.Text(q.Host).To(kit.With(at("queues"), "vhost", q.Host)),
			messageCount(q, q.Ready), messageCount(q, q.Unacknowledged), consumers, topicLink(q.Topic))
	}
	form := v.Filters(v.Field("Name", "q", ""), v.Field("Virtual host", "vhost", ""))
	p := v.LivePage("AMQP queues", "What RabbitMQ's clients have declared. Each queue is a topic with a group.")
	return p.Add(v.missing(list.Missing), kit.Panel(form, v.Continued(t, list.Next, list.Total))), nil
}

// describeQueue describes the queue in the page's path.
func (v *view) describeQueue() (queues.Description, error) {
	q := v.Queues.OfTopic(v.name())
	if q == nil {
		return queues.Description{}, errorOf(v.notFound())
	}
	return v.Queues.Describe(v.ctx, v.caller, q.Host, q.Name)
}

func (v *view) declaredQueue() (*ui.Page, error) {
	d, err := v.describeQueue()
	if err != nil {
		return nil, err
	}
	address, group := declaredQueueAt(d.Topic), at("groups", d.Topic)
	p := &ui.Page{Title: d.Name, Lead: v.T("In the virtual host %s.", d.Host), Parent: v.Link("AMQP queues", at("queues")), Refresh: kit.Refresh}
	p.Actions = []ui.Link{
		v.Link("Browse messages", kit.With(at("messages"), "topic", d.Topic)), v.Link("Lag and history", group),
		v.button(admission.ChangeOffsets, ui.Bad, "Purge", address+"/purge"), v.button(admission.Delete, ui.Bad, "Delete", address+"/delete"),
	}
	topic := topicLink(d.Topic)
	if d.Adopted {
		topic = topic.WithNote(v.T("It is older than the queue, and outlives it."))
	}
	for name, value := range d.Settings {
		d.Settings[name] = cmp.Or(value, `""`) // the default exchange must not look like none
	}
	settings := append(ui.Facts{
		v.Fact("Durable", v.YesNo(d.Durable)), v.Fact("Exclusive", v.YesNo(d.Exclusive)), v.Fact("Ends with its last consumer", v.YesNo(d.AutoDelete)),
	}, v.Properties(d.Settings)...)
	storage := ui.Facts{
		v.Fact("Topic", topic), v.Fact("Group", groupLink(d.Topic)), v.Fact("Shards", kit.Text(strings.Join(d.Shards, ", "))), v.Fact("Declared by", kit.Text(d.Creator)),
	}
	if v.Manage.IsHeld(d.Topic) {
		p.Add(ui.Notice{Tone: ui.Warn, Title: v.T("Delivery held"), Text: v.T("By an operator"), Actions: []ui.Link{v.Link("Open group", group)}})
	}
	return p.Add(v.missing(d.Missing), v.groupAlarms(d.Topic),
		ui.Tiles{
			{Label: v.T("Ready messages"), Value: messageCount(&d.Summary, d.Ready).Text},
			{Label: v.T("Unacknowledged"), Value: messageCount(&d.Summary, d.Unacknowledged).Text},
			{Label: v.T("Consumers"), Value: kit.Count(d.Consumers)},
		},
		v.Card("Consumers", v.queueConsumers(&d)),
		v.Card("Bindings", v.queueBindings(&d)).With(v.buttonIf(len(d.Bindings) > 0, "", "Graph", routingOf(graph.Node(d.Topic)))),
		ui.Columns{v.Card("Settings", settings), v.Card("Storage", storage)}), nil
}

func (v *view) queueConsumers(d *queues.Description) *ui.Table {
	t := v.Table("Consumer", "Address", "User", "Prefetch", "Priority", "State", "Since")
	t.Empty = v.Empty("The queue has no consumers. Clients that only ask for single messages are not listed.", "")
	for _, c := range kit.Paged(v.Kit, t, "consumers", kit.CardRows, d.Clients) {
		prefetch, state := kit.Number(c.Prefetch), v.Badge(ui.Good, "Active")
		if c.Prefetch == 0 {
			prefetch = kit.Figure(v.T("No limit"))
		}
		if !c.Active {
			state = v.Badge(ui.Neutral, "Stands by")
		} else if c.Exclusive {
			state = v.Badge(ui.Good, "Exclusive")
		}
		t.Add(kit.Mono(c.Tag), kit.Mono(c.Address).WithNote(c.Protocol), kit.Text(c.User), prefetch, kit.Number(c.Priority), state, kit.Text(v.Relative(c.Since)))
	}
	t.Summary = strings.TrimSpace(t.Summary + " " + v.LeftOut(d.Consumers-len(d.Clients)))
	return t
}

func (v *view) queueBindings(d *queues.Description) *ui.Table {
	t := v.Table("Source", "Filter", "State", "Binding")
	t.Empty = v.Empty("The queue has no bindings. The default exchange reaches it by its name.", "")
	for _, b := range kit.Paged(v.Kit, t, "bindings", kit.CardRows, d.Bindings) {
		t.Add(v.nodeLink(b.From), kit.Mono(ui.Clip(previewBytes, b.Filter.String())), v.bindingState(&b), kit.Text(b.Name).To(bindingAt(b.Name)))
	}
	t.Summary = strings.TrimSpace(t.Summary + " " + v.LeftOut(d.BindingsOmitted))
	return t
}

func (v *view) purgeQueue() (*action, error) {
	d, err := v.describeQueue()
	return v.confirmByName(&action{
		title: v.T("Purge queue"), subject: d.Name, back: declaredQueueAt(d.Topic), preview: []ui.Block{v.missing(d.Missing)},
		effect: v.T("Drops the ready messages (%s). Unacknowledged messages stay with their consumers.", kit.Count(d.Ready)),
		undo:   v.T("Until retention deletes them, a reset of the group brings them back. Reset it to the oldest unacknowledged message, or those are skipped."),
		do:     func() error { return errorOf(v.Queues.Purge(v.ctx, v.caller, d.Host, d.Name)) },
	}), err
}

func (v *view) deleteQueue() (*action, error) {
	d, err := v.describeQueue()
	a := &action{
		title: v.T("Delete queue"), subject: d.Name, back: declaredQueueAt(d.Topic), then: at("queues"), preview: []ui.Block{v.missing(d.Missing)},
		effect: v.T("Deletes the queue with its topic, its group, its bindings and its messages (%s), and cancels its consumers (%s).",
			kit.Count(d.Ready+d.Unacknowledged), kit.Count(d.Consumers)),
		undo: v.T("This cannot be undone."),
		do:   func() error { return v.Queues.Delete(v.ctx, v.caller, d.Host, d.Name, queues.Conditions{}) },
	}
	if d.Adopted {
		a.effect = v.T("Deletes the queue with its declared bindings, and cancels its consumers (%s). The topic stays, and its group skips the ready messages (%s).",
			kit.Count(d.Consumers), kit.Count(d.Ready))
	}
	return v.confirmByName(a), err
}
