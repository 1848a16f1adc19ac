package console

import (
	"slices"

	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

// filterFields returns the fields of a filter, and the filter that the form has.
func (v *view) filterFields(old *graph.Filter) ([]ui.Field, graph.Filter) {
	fields := []ui.Field{
		v.Field("Tags", "tags", old.Tags).WithHint(v.T("From a topic: tags, joined by ||.")),
		v.Field("SQL92 filter", "sql", old.SQL).WithHint(v.T("From a topic: a condition on properties, such as region = 'eu'.")),
		v.Field("Pattern", "pattern", old.Pattern).WithHint(v.T("From a topic or a topic exchange: the words of the tag, with * for one and # for any number.")),
		v.Field("Routing key", "key", old.Key).WithHint(v.T("From a direct exchange: the tag.")),
		v.PairsField("Headers", "headers", old.Headers).WithHint(v.T("From a headers exchange: one name=value in each line. An empty value stands for any.")),
		v.Toggle("One of the headers is enough", "any", old.Any),
		v.Field("JMS selector", "selector", old.Selector).WithHint(v.T("From a selector exchange: the Erlang term that RabbitMQ's JMS client makes of a selector.")),
	}
	return fields, graph.Filter{
		Tags: v.Param("tags"), SQL: v.Param("sql"), Pattern: v.Param("pattern"), Key: v.Param("key"), Headers: v.AllPairs("headers"), Any: v.On("any"),
		Selector: v.Param("selector"),
	}
}

// filterFieldsOf names the fields that the bindings of a source can have, if the caller may see its type.
func (v *view) filterFieldsOf(source graph.Node) (fields []string, ok bool) {
	name, isExchange := source.Exchange()
	if !isExchange {
		return graph.FilterFields(""), true
	}
	e, err := v.Routing.Exchange(v.caller, name)
	return graph.FilterFields(e.Type), err == nil
}

func (v *view) createBinding() (*action, error) {
	fields, filter := v.filterFields(&graph.Filter{})
	r := routing.BindRequest{
		Definition: graph.Definition{Name: v.Param("name"), From: graph.Node(v.Param("from")), To: graph.Node(v.Param("to")), Filter: filter}, Since: v.QueuePosition("since"),
	}
	hint := v.T("Topic, or exchange:NAME")
	a := &action{
		title: v.T("Create a binding"), back: at("routing"), undo: v.T("Remove the binding. Its copies stay."),
		effect: v.T("The server copies each matching message of the source to the destination, once and with your rights."),
		fields: slices.Concat([]ui.Field{v.Field("Source", "from", "").Needed().WithHint(hint), v.Field("Destination", "to", "").Needed().WithHint(hint), v.Field("Name", "name", "")},
			fields, []ui.Field{v.Field("Start", "since", "").WithHint(v.T("Empty for now. From a topic also earliest, a time, or an age such as 2h."))}),
	}
	a.do = func() error {
		b, err := v.Routing.Bind(v.ctx, v.caller, r)
		a.then = bindingAt(b.Name)
		return err
	}
	return a, nil
}

// bindingAction completes an action on the binding in the page's path.
func (v *view) bindingAction(describe func(*routing.Binding) *action) (*action, error) {
	b, err := v.Routing.Binding(v.ctx, v.caller, v.name())
	a := describe(&b)
	a.subject, a.back = b.Name, bindingAt(b.Name)
	return a, err
}

func (v *view) changeBinding(change routing.BindingChange) func() error {
	return func() error { return errorOf(v.Routing.Update(v.ctx, v.caller, v.name(), change)) }
}

func (v *view) editBinding() (*action, error) {
	return v.bindingAction(func(b *routing.Binding) *action {
		fields, filter := v.filterFields(&b.Filter)
		if known, ok := v.filterFieldsOf(b.From); ok {
			fields = slices.DeleteFunc(fields, func(f ui.Field) bool { return !slices.Contains(known, f.Name) })
		}
		return &action{
			title: v.T("Edit"), effect: v.T("Replaces the filter, also for the messages that wait. The binding then acts with your rights."), undo: v.T("Set the filter again."),
			fields: fields, do: v.changeBinding(routing.BindingChange{Filter: &filter, Adopt: true}),
		}
	})
}

func (v *view) pauseBinding() (*action, error) {
	return v.bindingAction(func(*routing.Binding) *action {
		return &action{
			title: v.T("Pause"), undo: v.T("Resume the binding."), do: v.changeBinding(routing.BindingChange{Paused: new(true)}),
			effect: v.T("The messages of a topic wait there. A binding from an exchange keeps its copies as dead letters, which an administrator can resend."),
		}
	})
}

func (v *view) resumeBinding() (*action, error) {
	return v.bindingAction(func(*routing.Binding) *action {
		return &action{title: v.T("Resume"), effect: v.T("The binding goes on where it stopped."), undo: v.T("Pause the binding."), do: v.changeBinding(routing.BindingChange{Paused: new(false)})}
	})
}

func (v *view) consentToBinding() (*action, error) {
	return v.bindingAction(func(b *routing.Binding) *action {
		return &action{
			title: v.T("Agree"), effect: v.T("The server copies the matching messages of %s into %s.", shownNode(b.From), shownNode(b.To)),
			undo: v.T("Remove the binding. Its copies stay."), do: func() error { return errorOf(v.Routing.Consent(v.ctx, v.caller, b.Name)) },
		}
	})
}

func (v *view) removeBinding() (*action, error) {
	return v.bindingAction(func(b *routing.Binding) *action {
		return &action{
			title: v.T("Remove"), danger: true, then: at("routing"), effect: v.T("The server makes no more copies. The copies and the dead letters stay."),
			undo:   v.T("Create the binding again, with a start in the past."),
			fields: []ui.Field{v.Toggle("Give up the messages that it has not forwarded", "discard", false)},
			do:     func() error { return v.Routing.Unbind(v.ctx, v.caller, b.Name, v.On("discard")) },
		}
	})
}

func (v *view) alternateField(preset string) ui.Field {
	return v.Field("Alternate", "alternate", preset).WithHint(v.T("The exchange that gets the messages which match no binding."))
}

func (v *view) createExchange() (*action, error) {
	e := graph.Exchange{Name: v.Param("name"), Type: graph.Type(v.Param("type")), Alternate: v.Param("alternate"), Delayed: v.On("delayed")}
	return &action{
		title: v.T("Create an exchange"), back: at("routing", "exchanges"), undo: v.T("Delete the exchange."),
		effect: v.T("An exchange passes messages on by its bindings, and stores none."),
		fields: []ui.Field{
			v.Field("Name", "name", "").Needed(), v.Choice("Type", "type", "direct", v.NamedOptions(exchangeTypes, "direct", "topic", "fanout", "headers", "selector")...), v.alternateField(""),
			v.Toggle("Delay AMQP messages by their header x-delay", "delayed", false),
		},
		do: func() error { return errorOf(v.Routing.CreateExchange(v.ctx, v.caller, e)) },
	}, nil
}

func (v *view) editExchange() (*action, error) {
	e, err := v.Routing.Exchange(v.caller, v.name())
	return &action{
		title: v.T("Edit"), subject: e.Name, back: at("routing", "exchanges"), effect: v.T("Changes where the messages without a match go."), undo: v.T("Set the alternate again."),
		fields: []ui.Field{v.alternateField(e.Alternate)},
		do: func() error {
			return errorOf(v.Routing.UpdateExchange(v.ctx, v.caller, e.Name, routing.ExchangeChange{Alternate: v.Param("alternate")}))
		},
	}, err
}

func (v *view) deleteExchange() (*action, error) {
	e, err := v.Routing.Exchange(v.caller, v.name())
	return &action{
		title: v.T("Delete"), subject: e.Name, back: at("routing", "exchanges"), danger: true, undo: v.T("Create the exchange and its bindings again."),
		effect: v.T("Producers can no longer publish to the exchange."), fields: []ui.Field{v.Toggle("Also remove its bindings", "discard", false)},
		do: func() error { return v.Routing.DeleteExchange(v.ctx, v.caller, e.Name, v.On("discard")) },
	}, err
}
