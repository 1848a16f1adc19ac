package routed

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// Delivery is the next copies from one queue for one shard.
type Delivery struct {
	Source  Source
	Records [][]byte // the originals, in the classic encoding
	Senders []Sender
	Parts   []Part
}

func (d *Delivery) isConsistent() bool {
	within := func(indexes []int32, length int) bool {
		return !slices.ContainsFunc(indexes, func(i int32) bool { return i < 0 || int(i) >= length })
	}
	return !slices.ContainsFunc(d.Parts, func(p Part) bool {
		return len(p.Senders) != len(p.Records) || len(p.Queues) != len(p.Records) || !within(p.Records, len(d.Records)) || !within(p.Senders, len(d.Senders))
	})
}

// Sender is the binding that makes a copy, with the identity by whose rights it acts.
type Sender struct {
	Binding  string
	Identity admission.Identity
	// Stopped, if set, says why the binding does not act. Its copies then become dead letters.
	Stopped string
}

// Part is the copies for one topic, in the order of their originals. A part without copies only ends the earlier epochs.
type Part struct {
	Topic       Topic
	Epoch       int64
	OldestEpoch int64 // whose mark is still needed
	// These have an element for each copy: the index of its original, that of its sender, and its queue.
	Records, Senders, Queues []int32
}

// Result is the outcome of a [Part].
type Result struct {
	Handled  int            // the first copies, which are in their topic or are dead letters
	Repeated int            // the first of those, which an earlier delivery has handled
	Pause    time.Duration  // that a rate limit asks for
	Refusal  *refusal.Error // why the next copy has to wait; nil if it may follow
	Marks    []Mark
}

// Node is what a delivery needs of the node that leads the shard.
type Node struct {
	Control *Service       // of the node's replica of the control shard
	Host    netip.AddrPort // the store host of the shard's messages
}

// Service stores the copies for one shard. It is safe for concurrent use.
type Service struct {
	store    *store.Store
	registry *registry.Registry
	records  *records.Store
	sending  *sending.Service
	meters   *metrics.Meters

	turn    chan struct{} // a lock, whose holder stores all waiting deliveries
	mu      sync.Mutex    // guards waiting
	waiting []*job
}

// job is a delivery with its outcome.
type job struct {
	*Delivery
	results []Result
	err     error
	done    chan struct{}
}

// New creates the service.
func New(st *store.Store, reg *registry.Registry, rec *records.Store, send *sending.Service, m *metrics.Meters) *Service {
	return &Service{store: st, registry: reg, records: rec, sending: send, meters: m, turn: make(chan struct{}, 1)}
}

// Deliver stores copies, synced, and returns a result for each part. Concurrent deliveries share their entries. After an error, any prefix of
// a part may be stored, also later.
func (s *Service) Deliver(ctx context.Context, at Node, d *Delivery) ([]Result, error) {
	if !d.isConsistent() {
		return nil, refusal.New(refusal.InvalidParameter, "a delivery names originals, senders or queues that it does not have")
	}
	j := &job{Delivery: d, results: make([]Result, len(d.Parts)), done: make(chan struct{})}
	s.mu.Lock()
	s.waiting = append(s.waiting, j)
	s.mu.Unlock()
	select {
	case <-j.done:
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
		select {
		case <-j.done:
		default:
			s.storeWaiting(ctx, at)
		}
	case <-ctx.Done():
		s.mu.Lock()
		defer s.mu.Unlock()
		s.waiting = slices.DeleteFunc(s.waiting, func(other *job) bool { return other == j })
		return nil, context.Cause(ctx)
	}
	return j.results, j.err
}

var errAbandoned = refusal.New(refusal.Internal, "the copies were not stored: see the server's log")

func (s *Service) storeWaiting(ctx context.Context, at Node) {
	s.mu.Lock()
	jobs := s.waiting
	s.waiting = nil
	s.mu.Unlock()
	err := error(errAbandoned) // stays after a panic
	defer func() {
		for _, j := range jobs {
			j.err = err
			close(j.done)
		}
	}()
	err = s.storeAll(ctx, at, jobs)
}

func (s *Service) storeAll(ctx context.Context, at Node, jobs []*job) error {
	if err := s.store.RequireFormat(ctx, entry.FormatRouting); err != nil {
		return err
	}
	t, err := s.records.BeginTransfer(ctx)
	if err != nil {
		return err
	}
	defer t.End()
	b := builder{Service: s, control: at.Control, host: at.Host, transfer: t, pass: s.sending.In(t.Tx), changed: map[string]*cursor{}}
	for _, j := range jobs {
		if err := b.addJob(ctx, j); err != nil {
			return err
		}
	}
	return b.commit(ctx)
}
