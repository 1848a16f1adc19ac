package popping

import (
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"github.com/metaqio/metaq/internal/broker/delivery/match"
	"github.com/metaqio/metaq/internal/broker/delivery/retries"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/flow/breaker"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/clock"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/pop"
	"github.com/metaqio/metaq/internal/storage/view/queue"
)

// Service leases messages to the members of a group, and redelivers the unacknowledged ones.
type Service struct {
	Due clock.Trigger

	store    *store.Store
	registry *registry.Registry
	clients  *clients.Table
	sending  *sending.Service
	retries  *retries.Service
	breakers *breaker.Service
	meters   *metrics.Meters
	pops     *pop.View
	opened   int64 // ms; the view may not remember the leases that ended earlier

	poppers   poppers
	returning *semaphore.Weighted         // held exclusively while messages are returned; see giveback.go and branch.go
	returns   store.Backoff               // guarded by returning
	scans     map[*queue.Queue]*retryScan // likewise
	inFlight  chan struct{}               // likewise; closed when an entry is done for which its writer has stopped waiting
	wake      chan struct{}
	until     atomic.Int64 // ms, when Run looks again

	orderedChange func(group, topic string) // see OnOrderedChange
}

// New makes the service.
func New(st *store.Store, reg *registry.Registry, t *clients.Table, send *sending.Service, retry *retries.Service, b *breaker.Service, m *metrics.Meters,
	pops *pop.View,
) *Service {
	return &Service{
		store: st, registry: reg, clients: t, sending: send, retries: retry, breakers: b, meters: m, pops: pops, opened: st.Now(),
		Due: make(clock.Trigger), returning: semaphore.NewWeighted(exclusiveWeight), returns: store.Backoff{}, wake: make(chan struct{}, 1),
		orderedChange: func(string, string) {},
	}
}

// Tidy forgets the pairs of group and topic that nobody has popped since the last call.
func (s *Service) Tidy() { s.poppers.tidy(s.store.Now()) }

// Pass serves pops and acknowledgements in a Tx. It never blocks.
type Pass struct {
	*Service
	tx     *store.Tx
	picker *match.Picker
	gets   metrics.Gets

	scan       match.Scan  // of the current queue
	command    entry.Pop   // of the current pop
	locations  []byte      // the encoded log locations of the current pop's messages
	queues     []fifoQueue // see fifoQueues
	spare      []*Popped
	acks       []pendingAck
	ackCommand entry.AckPops
}

// In returns a Pass that works in a Tx.
func (s *Service) In(tx *store.Tx, picker *match.Picker) *Pass {
	return &Pass{Service: s, tx: tx, picker: picker, gets: s.meters.Gets(tx)}
}
