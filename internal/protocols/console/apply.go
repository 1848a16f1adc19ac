package console

import (
	"cmp"
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/approval"
)

func (v *view) apply() (*action, error) {
	return v.request("Request approval", "The rules approve the application at once, refuse it, or hand it to a reviewer. Once approved, the topic or group is created.", v.Approval.Apply), nil
}

func (v *view) adopt() (*action, error) {
	return v.request("Adopt", "Gives an owner to something that exists. The rules apply as to any application, and the owner gets its alarms.", v.Approval.Adopt), nil
}

func (v *view) request(title, effect kit.Phrase, submit func(context.Context, *broker.Caller, approval.Request) (approval.Application, error)) *action {
	r := approval.Request{
		Kind: approval.Kind(v.Param("kind")), Name: v.Param("name"), Owner: v.Param("owner"), Purpose: v.Param("purpose"), Rate: v.IntOrZero("rate"),
		MessageBytes: v.IntOrZero("bytes"), Members: v.IntOrZero("members"), Queues: v.IntOrZero("queues"), RetentionHours: v.IntOrZero("retention"), Broadcast: v.On("broadcast"),
	}
	old, _ := v.Approval.Get(v.caller, r.Kind, r.Name) // if there is none, the form has its defaults
	ofTopics := v.T("For topics; 0 stands for the default.")
	return &action{
		title: v.T(title), back: at("applications"), then: applicationAt(r.Kind, r.Name), effect: v.T(effect), undo: v.T("End the application."),
		fields: []ui.Field{
			v.Choice("Kind", "kind", "topic", v.NamedOptions(resourceKinds, "topic", "group", "producer", "subscription")...),
			v.Field("Name", "name", "").Needed().WithHint(v.T("Of a subscription: TOPIC@GROUP.")),
			v.Field("Owner", "owner", cmp.Or(old.Owner, v.caller.User)).Needed(), v.Field("Purpose", "purpose", old.Purpose).Needed(),
			v.NumberField("Messages per second", "rate", cmp.Or(old.Rate, 10)), v.NumberField("Bytes per message", "bytes", cmp.Or(old.MessageBytes, 1024)),
			v.NumberField("Members", "members", cmp.Or(old.Members, 1)), v.Toggle("Broadcast", "broadcast", old.Broadcast),
			v.NumberField("Queues", "queues", old.Queues).WithHint(ofTopics), v.NumberField("Retention in hours", "retention", old.RetentionHours).WithHint(ofTopics),
		},
		do: func() error { return errorOf(submit(v.ctx, v.caller, r)) },
	}
}

// decide is an action on the application in the path.
func (v *view) decide(title, effect, undo kit.Phrase, do func(approval.Kind, string) error, fields ...ui.Field) (*action, error) {
	a, err := v.chosenApplication()
	return &action{
		title: v.T(title), subject: applicationName(&a), back: applicationAt(a.Kind, a.Name), effect: v.T(effect), undo: v.T(undo), fields: fields,
		do: func() error { return do(a.Kind, a.Name) },
	}, err
}

func (v *view) renew() (*action, error) {
	return v.decide("Renew", "Gives the application a full new term.", "End the application.", func(kind approval.Kind, name string) error {
		return errorOf(v.Approval.Renew(v.ctx, v.caller, kind, name))
	})
}

func (v *view) transfer() (*action, error) {
	return v.decide("Transfer", "The new owner gets the rights and the alarms.", "The new owner or an operator can transfer it back.", func(kind approval.Kind, name string) error {
		return errorOf(v.Approval.Transfer(v.ctx, v.caller, kind, name, v.Param("owner")))
	}, v.Field("Owner", "owner", "").Needed())
}

func (v *view) endApplication() (*action, error) {
	a, err := v.decide("End application",
		"Nothing is deleted, but the owner loses the rights, and a controlled environment refuses sends to the topic, or the requests of the group.", "Request approval again.",
		func(kind approval.Kind, name string) error {
			return errorOf(v.Approval.End(v.ctx, v.caller, kind, name))
		})
	a.danger = true
	return a, err
}
