package deferred

import (
	"context"
	"math"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// Abandoned is a transaction that the server has given up, and that nobody has resumed or dismissed.
type Abandoned struct {
	manage.Ref
	Group     string    `json:"group" doc:"Of producers."`
	Topic     string    `json:"topic"`
	ID        string    `json:"id"`
	Keys      string    `json:"keys,omitempty"`
	Abandoned time.Time `json:"abandoned"`
}

var abandonedOp = manage.DefineRead("abandoned-transactions", func(ctx context.Context, s manage.Shard, in listing) (p manage.Part[Abandoned], _ error) {
	a := s.Admin(s.Caller)
	set, err := a.Letters().Read(letters.Abandoned)
	if err != nil {
		return p, err
	}
	p.Shard, p.Total = s.Name, int(set.Counts().New)
	scanned, err := a.Scan(ctx, &admin.Scan{
		Topic: message.TopicTransactionStale, From: message.Position(in.At[s.Name][0]), Until: math.MaxInt64, UntilOffset: math.MaxInt64,
		State: letters.New, Letters: set, Max: in.Limit,
	}, func(r *message.Record) bool {
		p.Items = append(p.Items, Abandoned{
			Ref: manage.Ref{Shard: s.Name, Position: int64(r.Position)}, Group: manage.Property(r, message.PropertyProducerGroup),
			Topic: manage.Property(r, message.PropertyRealTopic), ID: manage.Property(r, message.PropertyUniqueKey), Keys: manage.Property(r, message.PropertyKeys),
			Abandoned: manage.TimeFromMillis(r.StoreTime),
		})
		return true
	})
	p.Next, p.More = manage.CursorPosition{int64(scanned.Next)}, scanned.More
	return p, err
})

// AbandonedTransactions lists the abandoned transactions, the oldest first.
func (m *Service) AbandonedTransactions(ctx context.Context, c *broker.Caller, p manage.Paging) (manage.Page[Abandoned], error) {
	return list(ctx, m, c, abandonedOp, p, admission.Producer, "", func(t *Abandoned) (time.Time, manage.CursorPosition) {
		return t.Abandoned, manage.CursorPosition{t.Position}
	})
}

var dismissOp = manage.Define("dismiss-transaction", func(ctx context.Context, s manage.Shard, position int64) (done struct{}, _ error) {
	return done, manage.WithDefaultReason(s.Admin(s.Caller).DismissTransaction(ctx, message.Position(position)), refusal.NoTransaction)
})

// DismissTransaction takes an abandoned transaction out of the list and the alarm. Retention may then delete its message.
func (m *Service) DismissTransaction(ctx context.Context, c *broker.Caller, at manage.Ref) error {
	_, err := dismissOp.Admitted(ctx, m.manage, c, admission.Intervene, admission.Producer.Any(), at.Shard, at.Position)
	return err
}
