package deferred

import (
	"context"
	"fmt"

	"github.com/metaqio/metaq/internal/broker"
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

// AbortKafkaTransaction is [kafkatxn.Service.Abort].
func (m *Service) AbortKafkaTransaction(ctx context.Context, c *broker.Caller, ref kafkatxn.Ref) error {
	return m.kafka.Abort(ctx, c, ref.ID)
}
