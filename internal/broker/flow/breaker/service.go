package breaker

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/broker/flow/readgate"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// Attributes of a group, which reach all shards.
const (
	AttributeMode = "breaker.mode" // ModeAlarm, the default, or ModeHold
	AttributeOpen = "breaker.open" // "true" while an operator keeps the breaker open
)

// The values of AttributeMode: a breaker that trips either only raises an alarm, or also blocks delivery.
const (
	ModeAlarm = "alarm"
	ModeHold  = "hold"
)

// KeptOpen reports whether an operator keeps a group's breaker open.
func KeptOpen(g *entry.Group) bool { return g.Attributes[AttributeOpen] == "true" }

// Held reports whether an operator keeps all messages from a group.
func Held(g *entry.Group) bool { return KeptOpen(g) || !g.ConsumeEnable }

func blocksOnTrip(g *entry.Group) bool { return g.Attributes[AttributeMode] == ModeHold }

// Service manages the circuit breakers of one shard. It is safe for concurrent use. The lock order is the shard's state lock, then mu, then
// a circuit's lock.
type Service struct {
	store   *store.Store
	records *records.Store
	wake    chan struct{}
	busy    atomic.Bool // active is not empty

	mu       sync.RWMutex
	circuits map[string]*circuit
	active   map[string]*circuit // those that have tripped, or have a change to store
}

// New creates the breakers of a shard, as they were stored.
func New(st *store.Store, r *records.Store) *Service {
	s := &Service{store: st, records: r, wake: make(chan struct{}, 1)}
	s.TakeOver()
	return s
}

func (s *Service) find(group string) *circuit {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.circuits[group]
}

// circuit finds or creates the circuit of a group.
func (s *Service) circuit(group string) *circuit {
	if c := s.find(group); c != nil {
		return c
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.circuits[group] == nil {
		s.circuits[group] = &circuit{window: window{newest: s.store.Now() / bucketTime}}
	}
	return s.circuits[group]
}

// update calls f with the circuit locked, and schedules any change for Run to store. It does nothing if c is nil.
func (s *Service) update(group string, c *circuit, f func(now int64)) {
	if c == nil {
		return
	}
	c.mu.Lock()
	was := c.changed
	f(s.store.Now())
	changed := c.changed && !was
	c.mu.Unlock()
	if changed {
		s.activate(group, c)
	}
}

// Allow implements [readgate.Gate]. A tripped breaker does not block broadcast readers, because they report no failures.
func (s *Service) Allow(r readgate.Reader) (g readgate.Grant) {
	switch {
	case KeptOpen(&r.Group.Group):
		return readgate.Grant{Wait: time.Second}
	case s.busy.Load() && !r.Broadcast && blocksOnTrip(&r.Group.Group):
		c := s.find(r.Group.Name)
		s.update(r.Group.Name, c, func(now int64) {
			c.advance(now, true)
			c.probe.retract(r)
			g = c.grant(now, message.IsRetryTopic(r.Topic.Name))
		})
	}
	return g
}

// Delivered implements [readgate.Gate].
func (s *Service) Delivered(r readgate.Reader, d readgate.Delivery) {
	if !r.Broadcast && !message.IsLight(r.Group.Name) {
		c := s.circuit(r.Group.Name)
		s.update(r.Group.Name, c, func(now int64) { c.deliver(now, r, d) })
	}
}

// NotDelivered takes back the first deliveries of a pop that was refused when its entry was applied. Its messages are popped again.
func (s *Service) NotDelivered(group string, messages int, popped int64) {
	c := s.find(group)
	s.update(group, c, func(int64) { c.window.retract(popped, messages) })
}

// Failure is a delivery that a consumer has sent back, or whose lease has ended.
type Failure struct {
	First     bool  // the delivery was not a retry
	Delivered int64 // ms; 0: unknown
}

// Failed counts a failure.
func (s *Service) Failed(group string, f Failure) {
	c := s.find(group)
	s.update(group, c, func(now int64) {
		f.Delivered = cmp.Or(f.Delivered, now)
		c.fail(now, f)
	})
}

// Acknowledged reports the success of a popped message.
func (s *Service) Acknowledged(group string) {
	if !s.busy.Load() {
		return
	}
	c := s.find(group)
	s.update(group, c, func(now int64) {
		if c.Trip != nil && c.probe.last != 0 && c.blocks {
			c.close(now, Recovered, "")
		}
	})
}

// Blocks reports whether the breaker blocks delivery to a group. While it does, failures do not use up delivery attempts.
func (s *Service) Blocks(g *entry.Group) (blocked bool) {
	if s.busy.Load() && blocksOnTrip(g) {
		c := s.find(g.Name)
		s.update(g.Name, c, func(int64) { blocked = c.Trip != nil })
	}
	return blocked || KeptOpen(g)
}

// Resumed reports whether delivery to a group was blocked after the given time (ms) and has since resumed. It serves failures that are
// detected late.
func (s *Service) Resumed(g *entry.Group, after int64) (resumed bool) {
	c := s.find(g.Name)
	s.update(g.Name, c, func(int64) {
		for _, e := range slices.Backward(c.History) {
			if e.What == Closed || e.What == Recovered && blocksOnTrip(g) {
				resumed = e.At.UnixMilli() >= after
				return
			}
		}
	})
	return resumed
}

// RecordOperatorChange records that a user has set or removed AttributeOpen. Removing the attribute also closes a tripped breaker.
func (s *Service) RecordOperatorChange(group string, open bool, user string) {
	c := s.circuit(group)
	s.update(group, c, func(now int64) {
		if open {
			c.recordEvent(Event{At: timeOf(now), What: Opened, User: user})
		} else {
			c.close(now, Closed, user)
		}
	})
	s.store.Gates.Wake()
}

// Forget clears the breaker of a deleted group.
func (s *Service) Forget(group string) {
	c := s.find(group)
	s.update(group, c, func(int64) {
		c.changed = c.changed || len(c.History) > 0
		c.record, c.window, c.probe = record{}, window{}, probe{}
	})
}

// Status returns the state of a group's breaker, whatever AttributeOpen says, and its history with the oldest event first.
func (s *Service) Status(g *entry.Group) (b sample.Breaker, history []Event) {
	b.State = sample.BreakerClosed
	c := s.find(g.Name)
	s.update(g.Name, c, func(now int64) {
		c.advance(now, blocksOnTrip(g))
		b, history = c.status(now), c.History
	})
	b.Group, b.Shard = g.Name, s.store.Config().Name
	return b, history
}

// Tripped lists the breakers that have tripped, by group.
func (s *Service) Tripped() (list []sample.Breaker) {
	for _, name := range slices.Sorted(maps.Keys(s.activeCircuits())) {
		if g, ok := s.store.Group(name); ok {
			if b, _ := s.Status(&g); b.State != sample.BreakerClosed {
				list = append(list, b)
			}
		}
	}
	return list
}

// Tidy drops the circuits of groups that have no history and have stopped reading.
func (s *Service) Tidy() {
	oldest := s.store.Now()/bucketTime - keptBuckets
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.circuits, func(_ string, c *circuit) bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.window.newest < oldest && len(c.History) == 0 && !c.changed
	})
}
