package deferred

import (
	"cmp"
	"context"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/timers"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/view/timer"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// Timer is a delayed message that is not yet delivered.
type Timer struct {
	manage.Ref
	Due     time.Time `json:"due"`
	Stored  time.Time `json:"stored,omitzero"`
	Topic   string    `json:"topic"`
	ID      string    `json:"id"`
	Keys    string    `json:"keys,omitempty"`
	Size    int32     `json:"size" doc:"Of the record, in bytes."`
	Handle  string    `json:"recall_handle,omitempty"`
	Problem string    `json:"problem,omitempty" doc:"Why it cannot be read."`
}

func describeTimers(s manage.Shard, l timers.List) (list []Timer) {
	for _, t := range l.Timers {
		list = append(list, Timer{manage.Ref{Shard: s.Name, Position: int64(t.Position)}, manage.TimeFromMillis(t.Due), manage.TimeFromMillis(t.Stored), t.Topic,
			t.Key, t.Keys, t.Size, t.Handle, t.Problem})
	}
	return list
}

// TimerQuery selects timers.
type TimerQuery struct {
	manage.Paging
	Topic string `query:"topic"`
}

// listing is the request for a shard's part of a page.
type listing struct {
	At    manage.Cursor
	Limit int
	Of    string // a topic or a group; "": all
}

// list merges the shards' parts into one page.
func list[T any](
	ctx context.Context, m *Service, c *broker.Caller, op manage.Op[listing, manage.Part[T]], p manage.Paging, kind admission.Kind, of string,
	sortKey func(*T) (time.Time, manage.CursorPosition),
) (manage.Page[T], error) {
	at, err := manage.ParseCursor(p.Cursor)
	if err := cmp.Or(m.manage.Admit(c, admission.View, kind.Named(of)), err); err != nil {
		return manage.Page[T]{}, err
	}
	parts, missing, err := op.All(ctx, m.manage, c, listing{at, p.PageSize(), of})
	page := manage.Merge(parts, missing, at, p.PageSize(), sortKey)
	if of != "" { // the shards count all
		page.Total = 0
	}
	return page, err
}

var timersOp = manage.DefineRead("timers", func(_ context.Context, s manage.Shard, in listing) (manage.Part[Timer], error) {
	at := in.At[s.Name]
	from := timer.SortKey{Due: at[0], Position: message.Position(at[1])}
	l, err := s.Admin(s.Caller).Timers(timers.Query{From: from, Topic: in.Of, Limit: in.Limit})
	next := manage.CursorPosition{l.Next.Due, int64(l.Next.Position)}
	return manage.Part[Timer]{Shard: s.Name, Items: describeTimers(s, l), Next: next, More: l.More, Total: l.Pending}, err
})

// Timers lists delayed messages, the next one first.
func (m *Service) Timers(ctx context.Context, c *broker.Caller, q TimerQuery) (manage.Page[Timer], error) {
	return list(ctx, m, c, timersOp, q.Paging, admission.Topic, q.Topic,
		func(t *Timer) (time.Time, manage.CursorPosition) {
			return t.Due, manage.CursorPosition{t.Due.UnixMilli(), t.Position}
		})
}

var timerOp = manage.DefineRead("timer", func(_ context.Context, s manage.Shard, position int64) (Timer, error) {
	l, err := s.Admin(s.Caller).Timer(message.Position(position))
	if len(l.Timers) == 0 {
		return Timer{}, cmp.Or(err, refusal.New(refusal.NoMessage, "no message waits at position %d of shard %s", position, s.Name))
	}
	return describeTimers(s, l)[0], err
})

// Timer shows a delayed message, while it waits.
func (m *Service) Timer(ctx context.Context, c *broker.Caller, at manage.Ref) (Timer, error) {
	return timerOp.Admitted(ctx, m.manage, c, admission.View, admission.Topic.Any(), at.Shard, at.Position)
}

var recallOp = manage.Define("recall", func(ctx context.Context, s manage.Shard, r timers.RecallRequest) (id string, _ error) {
	return s.RecallAsOperator(ctx, s.Caller, &r)
})

// RecallTimer cancels a delayed message.
func (m *Service) RecallTimer(ctx context.Context, c *broker.Caller, at manage.Ref) error {
	t, err := timerOp.Admitted(ctx, m.manage, c, admission.Intervene, admission.Topic.Any(), at.Shard, at.Position)
	if err == nil {
		_, err = recallOp.On(ctx, m.manage, c, t.Shard, timers.RecallRequest{Topic: t.Topic, Handle: t.Handle})
	}
	return err
}
