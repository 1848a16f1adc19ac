package deferred

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/transactions"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// Transaction is an open transaction: neither committed nor rolled back.
type Transaction struct {
	manage.Ref
	Group     string    `json:"group" doc:"Of producers."`
	Topic     string    `json:"topic"`
	ID        string    `json:"id"`
	Keys      string    `json:"keys,omitempty"`
	Offset    int64     `json:"offset" doc:"Among the half messages."`
	Online    int       `json:"online" doc:"Producers of the group that are connected."`
	Checks    int32     `json:"checks" doc:"How often one was asked."`
	Stored    time.Time `json:"stored"`
	NextCheck time.Time `json:"next_check,omitzero"`
	Problem   string    `json:"problem,omitempty" doc:"Why its message cannot be read."`
}

// TransactionQuery selects open transactions.
type TransactionQuery struct {
	manage.Paging
	Group string `query:"group" doc:"Of producers."`
}

func openTransactions(s manage.Shard, from int64, group string, limit int) manage.Part[Transaction] {
	l := s.Admin(s.Caller).Transactions(message.Position(from-1), group, limit)
	p := manage.Part[Transaction]{Shard: s.Name, Next: manage.CursorPosition{max(from, int64(l.Next)+1)}, More: l.Next != 0, Total: l.Open}
	for _, t := range l.Transactions {
		p.Next[0] = max(p.Next[0], int64(t.Position)+1)
		p.Items = append(p.Items, Transaction{
			Ref: manage.Ref{Shard: s.Name, Position: int64(t.Position)}, Group: t.Group, Topic: t.Topic, ID: t.Key, Keys: t.Keys,
			Offset: int64(t.Offset), Online: t.Online,
			Checks: t.Checks, Stored: manage.TimeFromMillis(t.Stored), NextCheck: manage.TimeFromMillis(t.NextCheck), Problem: t.Problem,
		})
	}
	return p
}

var transactionsOp = manage.DefineRead("transactions",
	func(_ context.Context, s manage.Shard, in listing) (manage.Part[Transaction], error) {
		return openTransactions(s, in.At[s.Name][0], in.Of, in.Limit), nil
	})

// Transactions lists open transactions, the oldest first.
func (m *Service) Transactions(ctx context.Context, c *broker.Caller, q TransactionQuery) (manage.Page[Transaction], error) {
	return list(ctx, m, c, transactionsOp, q.Paging, admission.Producer, q.Group,
		func(t *Transaction) (time.Time, manage.CursorPosition) {
			return t.Stored, manage.CursorPosition{t.Position}
		})
}

var transactionOp = manage.DefineRead("transaction", func(_ context.Context, s manage.Shard, position int64) (Transaction, error) {
	if found := openTransactions(s, position, "", 1).Items; len(found) > 0 && found[0].Position == position {
		return found[0], nil
	}
	return Transaction{}, refusal.New(refusal.NoTransaction, "no transaction is open at position %d of shard %s", position, s.Name)
})

// Transaction returns one open transaction.
func (m *Service) Transaction(ctx context.Context, c *broker.Caller, at manage.Ref) (Transaction, error) {
	return transactionOp.Admitted(ctx, m.manage, c, admission.View, admission.Producer.Any(), at.Shard, at.Position)
}

var endOp = manage.Define("end-transaction", func(ctx context.Context, s manage.Shard, r transactions.EndRequest) (done struct{}, _ error) {
	return done, s.EndAsOperator(ctx, s.Caller, &r)
})

// EndTransaction commits an open transaction, or rolls it back, in place of its producer.
func (m *Service) EndTransaction(ctx context.Context, c *broker.Caller, at manage.Ref, commit bool) error {
	t, err := transactionOp.Admitted(ctx, m.manage, c, admission.Intervene, admission.Producer.Any(), at.Shard, at.Position)
	if err != nil {
		return err
	}
	r := transactions.EndRequest{Half: message.Position(t.Position), Offset: message.QueueOffset(t.Offset), Group: t.Group, Decision: entry.Rollback}
	if commit {
		r.Decision = entry.Commit
	}
	_, err = endOp.On(ctx, m.manage, c, t.Shard, r)
	return err
}

var resumeOp = manage.Define("resume-transaction", func(ctx context.Context, s manage.Shard, position int64) (done struct{}, _ error) {
	return done, manage.WithDefaultReason(s.Admin(s.Caller).ResumeTransaction(ctx, message.Position(position)), refusal.NoTransaction)
})

// ResumeTransaction restarts the status checks with producers for a message in [message.TopicTransactionStale].
func (m *Service) ResumeTransaction(ctx context.Context, c *broker.Caller, at manage.Ref) error {
	_, err := resumeOp.Admitted(ctx, m.manage, c, admission.Intervene, admission.Producer.Any(), at.Shard, at.Position)
	return err
}
