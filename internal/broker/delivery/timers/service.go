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

// Next is when the next message is to be delivered, in ms; 0: none is, or another node does that.
func (s *Service) Next() int64 { return s.next.Load() }

// Folded wakes Run when a message has come that is due before it looks again. It is for the tail's holder.
func (s *Service) Folded() {
	if s.timers.Woken() {
		select {
		case s.wake <- struct{}{}:
		default:
		}
	}
}

// Tend is one round of Run, for who does not call that: it delivers what is due.
func (s *Service) Tend(ctx context.Context) error {
	_, err := s.deliverer.tend(ctx, nil)
	return err
}
