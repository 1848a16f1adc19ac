package transactions

import (
	"github.com/metaqio/metaq/internal/base/keylock"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/clock"
	"github.com/metaqio/metaq/internal/storage/view/txn"
	"github.com/metaqio/metaq/message"
)

// Service ends transactions, and asks producers about those that they have not ended.
type Service struct {
	Due clock.Trigger

	store   *store.Store
	clients *clients.Table
	senders *clients.Senders
	sending *sending.Service
	meters  *metrics.Meters
	txns    *txn.View

	deciding keylock.Set[message.Position] // half messages
	halves   store.Backoff                 // belongs to Run
}

// New makes the service.
func New(st *store.Store, t *clients.Table, from *clients.Senders, send *sending.Service, m *metrics.Meters, txns *txn.View) *Service {
	return &Service{store: st, clients: t, senders: from, sending: send, meters: m, txns: txns, Due: make(clock.Trigger), halves: store.Backoff{}}
}

// Pass ends transactions in a Tx. It never blocks.
type Pass struct {
	*Service
	tx   *store.Tx
	send *sending.Pass

	endings []ending // in the batch
	scratch []byte   // the current half message
	props   []byte   // of its copy
}

// In returns a Pass that works in a Tx, and sends through send.
func (s *Service) In(tx *store.Tx, send *sending.Pass) *Pass {
	return &Pass{Service: s, tx: tx, send: send}
}
