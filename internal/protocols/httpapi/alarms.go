package httpapi

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/usecases/alarm"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

type alarmID struct {
	ID string `path:"id"`
}

type receiverName struct {
	Name string `path:"name"`
}

// AlarmQuery chooses alarms.
type AlarmQuery struct {
	manage.Paging
	State    string `query:"state" enum:"pending,firing,resolved"`
	Kind     string `query:"kind"`
	Subject  string `query:"subject" doc:"A name, or a prefix that ends with *."`
	Owner    string `query:"owner"`
	Silenced string `query:"silenced" enum:"true,false" doc:"Only alarms that a silence covers, or only the others."`
}

// inPages adds pagination to a use case that returns a whole list sorted by key.
func inPages[T any](all func(*broker.Caller) ([]T, error), key func(T) string) func(context.Context, *broker.Caller, *manage.Paging) (manage.Page[T], error) {
	return func(_ context.Context, c *broker.Caller, p *manage.Paging) (manage.Page[T], error) {
		list, err := all(c)
		return manage.PageOf(list, *p, key), err
	}
}

func (a *API) alarmRoutes(r routes) {
	s := a.opts.Alarms
	if s == nil {
		return
	}
	list := func(_ context.Context, c *broker.Caller, q *AlarmQuery) (p manage.Page[alarm.Alarm], err error) {
		p.Items, p.Next, p.Total, err = s.List(c, alarm.Filter{
			State: q.State, Kind: q.Kind, Subject: q.Subject, Owner: q.Owner, Silenced: q.Silenced, After: q.Cursor, Limit: q.Limit,
		})
		return p, err
	}
	route(r, "GET /alarms", "list-alarms", "List alarms, firing ones first", list)
	streamRoute(r, "GET /alarms/events", "watch-alarms", "Watch a page of the list of alarms", func(ctx context.Context, to *stream, in *struct {
		AlarmQuery
		Lasting
	}) error {
		return watch(ctx, to, in.Lasting, "alarms", func(ctx context.Context) (manage.Page[alarm.Alarm], error) {
			return list(ctx, to.caller, &in.AlarmQuery)
		})
	}, eventsType)
	route(r, "GET /alarms/{id}", "get-alarm", "Show an alarm", func(_ context.Context, c *broker.Caller, in *alarmID) (alarm.Alarm, error) {
		return s.Get(c, in.ID)
	})
	routeNoContent(r, "POST /alarms/{id}/take", "take-alarm", "Take an alarm, which ends its reminders", func(ctx context.Context, c *broker.Caller, in *alarmID) (none, error) {
		return none{}, s.Take(ctx, c, in.ID)
	})
	routeNoContent(r, "POST /alarms/{id}/release", "release-alarm", "Give a taken alarm back", func(ctx context.Context, c *broker.Caller, in *alarmID) (none, error) {
		return none{}, s.Release(ctx, c, in.ID)
	})
	route(r, "GET /alarm-kinds", "list-alarm-kinds", "List the kinds of alarms", func(_ context.Context, c *broker.Caller, _ *none) (manage.Page[alarm.KindInfo], error) {
		return manage.Page[alarm.KindInfo]{Items: alarm.Kinds()}, a.opts.Manage.Admit(c, admission.View, admission.Alarm.Any())
	})
	route(r, "GET /alarm-outbox", "list-alarm-outbox", "List the receivers for which notifications wait", inPages(s.Outbox, func(b alarm.Backlog) string { return b.Receiver }))

	route(r, "GET /alarm-rules", "list-alarm-rules", "List the rules in force", inPages(s.Rules, func(r alarm.Rule) string { return string(r.Kind) + "," + r.Subject }))
	routeNoContent(r, "POST /alarm-rules", "set-alarm-rule", "Add or replace a rule", func(ctx context.Context, c *broker.Caller, in *struct{ Body alarm.Rule }) (none, error) {
		return none{}, s.SetRule(ctx, c, in.Body)
	})
	routeNoContent(r, "DELETE /alarm-rules/{kind}", "reset-alarm-rule", "Remove a rule, or restore the default", func(ctx context.Context, c *broker.Caller, in *struct {
		Kind    string `path:"kind"`
		Subject string `query:"subject"`
	}) (none, error) {
		return none{}, s.ResetRule(ctx, c, alarm.Kind(in.Kind), in.Subject)
	})

	route(r, "GET /silences", "list-silences", "List silences", inPages(s.Silences, func(q alarm.Silence) string { return q.ID }))
	route(r, "POST /silences", "create-silence", "Silence alarms", func(ctx context.Context, c *broker.Caller, in *struct{ Body alarm.Silence }) (alarm.Silence, error) {
		return s.Silence(ctx, c, in.Body)
	})
	routeNoContent(r, "DELETE /silences/{id}", "delete-silence", "End a silence", func(ctx context.Context, c *broker.Caller, in *alarmID) (none, error) {
		return none{}, s.Unsilence(ctx, c, in.ID)
	})

	route(r, "GET /receivers", "list-receivers", "List the receivers of alarms", inPages(s.Receivers, func(r alarm.Receiver) string { return r.Name }))
	routeNoContent(r, "POST /receivers", "set-receiver", "Add or replace a receiver", func(ctx context.Context, c *broker.Caller, in *struct{ Body alarm.Receiver }) (none, error) {
		return none{}, s.SetReceiver(ctx, c, in.Body)
	})
	routeNoContent(r, "DELETE /receivers/{name}", "delete-receiver", "Delete a receiver", func(ctx context.Context, c *broker.Caller, in *receiverName) (none, error) {
		return none{}, s.DeleteReceiver(ctx, c, in.Name)
	})
	routeNoContent(r, "POST /receivers/{name}/test", "test-receiver", "Send a test notification", func(ctx context.Context, c *broker.Caller, in *receiverName) (none, error) {
		return none{}, s.Test(ctx, c, in.Name)
	})
}
