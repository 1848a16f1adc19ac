package deferred

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/kafkatxn"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// KafkaTransactions lists the open transactions of Kafka's producers, the oldest first.
func (m *Service) KafkaTransactions(ctx context.Context, c *broker.Caller, p manage.Paging) (manage.Page[kafkatxn.Transaction], error) {
	all, missing, err := m.kafka.Open(ctx, c)
	page := manage.PageOf(all, p, func(t kafkatxn.Transaction) string { return fmt.Sprintf("%016d %s", t.Began.UnixMilli(), t.ID) })
	page.Missing = missing
	return page, err
}

// KafkaTransaction returns the open transaction of a transactional ID.
func (m *Service) KafkaTransaction(ctx context.Context, c *broker.Caller, id string) (kafkatxn.Transaction, error) {
	all, missing, err := m.kafka.Open(ctx, c)
	if i := slices.IndexFunc(all, func(t kafkatxn.Transaction) bool { return t.ID == id }); i >= 0 {
		return all[i], nil
	}
	return kafkatxn.Transaction{}, cmp.Or[error](manage.RequireAll(missing, err), refusal.New(refusal.NoTransaction, "the transactional ID %.200q has no open transaction", id))
}

// AbortKafkaTransaction is [kafkatxn.Service.Abort].
func (m *Service) AbortKafkaTransaction(ctx context.Context, c *broker.Caller, ref kafkatxn.Ref) error {
	return m.kafka.Abort(ctx, c, ref)
}
