package timers

import (
	"context"
	"sync/atomic"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/observe/search"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/clock"
	"github.com/metaqio/metaq/internal/storage/view/timer"
)

// Service delivers delayed messages when they are due.
type Service struct {
	Due clock.Trigger

	store    *store.Store
	registry *registry.Registry
	sending  *sending.Service
	search   *search.Service
	meters   *metrics.Meters
	timers   *timer.View

	deliverer *deliverer // belongs to Run
	wake      chan struct{}
	recalls   chan *recall
	next      atomic.Int64
}

// New makes the service.
func New(st *store.Store, reg *registry.Registry, send *sending.Service, find *search.Service, m *metrics.Meters, view *timer.View) *Service {
	s := &Service{
		store: st, registry: reg, sending: send, search: find, meters: m, timers: view,
		Due: make(clock.Trigger), wake: make(chan struct{}, 1), recalls: make(chan *recall),
	}
	s.deliverer = &deliverer{s: s, agenda: timer.NewAgenda(view, st.Shard), unread: store.Backoff{}, limit: deliverBatch}
	return s
}

// Next returns when the next message is due, in ms. It is 0 if there is none, or if another node delivers.
func (s *Service) Next() int64 { return s.next.Load() }

// Folded wakes Run if a new message is due before Run's next check. The goroutine that applies log entries calls it.
func (s *Service) Folded() {
	if s.timers.Woken() {
		select {
		case s.wake <- struct{}{}:
		default:
		}
	}
}

// Tend delivers the messages that are due. It is one round of Run, for callers that do not start Run.
func (s *Service) Tend(ctx context.Context) error {
	_, err := s.deliverer.tend(ctx, nil)
	return err
}
