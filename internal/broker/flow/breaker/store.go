package breaker

import (
	"context"
	"maps"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/state/records"
)

// table has the breakers that have a history, by group. docs/formats/entries.md describes it.
const table records.Table[record] = "breakers"

// writeRetry is the pause after a failed write.
const writeRetry = 10 * time.Second

// TakeOver replaces all circuits with the stored ones, so that a group stays blocked across a restart or a change of leader.
func (s *Service) TakeOver() {
	circuits, active := map[string]*circuit{}, map[string]*circuit{}
	for row := range table.Ascend(s.records, "") {
		c := &circuit{record: row.Value, lastBad: s.store.Now()}
		if _, exists := s.store.Group(row.Key); !exists {
			c = &circuit{changed: true}
		}
		circuits[row.Key] = c
		if c.Trip != nil || c.changed {
			active[row.Key] = c
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.circuits, s.active = circuits, active
	s.busy.Store(len(active) > 0)
}

func (s *Service) activate(group string, c *circuit) {
	s.mu.Lock()
	if s.circuits[group] == c { // or it is from an earlier term
		s.active[group] = c
		s.busy.Store(true)
	}
	s.mu.Unlock()
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

func (s *Service) activeCircuits() map[string]*circuit {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return maps.Clone(s.active)
}

// Run advances the breakers that have tripped, and stores and logs their changes, until ctx ends. It is a duty of the leader.
func (s *Service) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		for group, c := range s.activeCircuits() {
			if err := s.advanceAndStore(ctx, group, c); err != nil && ctx.Err() == nil {
				s.store.Log.Warn("the state of a breaker is not stored yet; that is tried again", "group", group, "error", err)
				period.Sleep(ctx, writeRetry)
				break
			}
		}
		var tick <-chan time.Time
		if s.deactivate() {
			tick = time.After(time.Second)
		}
		select {
		case <-ctx.Done():
		case <-s.wake:
		case <-tick:
		}
	}
	return nil
}

// advanceAndStore advances a circuit, and stores its record if that has changed.
func (s *Service) advanceAndStore(ctx context.Context, group string, c *circuit) error {
	g, _ := s.store.Group(group)
	c.mu.Lock()
	c.advance(s.store.Now(), blocksOnTrip(&g))
	r, changed, state := c.record, c.changed, c.status(s.store.Now())
	c.changed = false
	c.mu.Unlock()
	if !changed {
		return nil
	}
	change := table.Delete(group)
	if len(r.History) > 0 {
		change = table.Put(group, r)
		if r.Trip != nil {
			s.store.Log.Warn("most deliveries to a group fail", "group", group, "breaker", state.State, "failed", state.Failed, "of", state.Delivered, "failed_probes", r.Probes)
		} else if r.History[len(r.History)-1].What == Recovered {
			s.store.Log.Info("deliveries to a group succeed again", "group", group)
		}
	}
	err := s.records.Write(ctx, change)
	if err != nil {
		c.mu.Lock()
		c.changed = true
		c.mu.Unlock()
	}
	return err
}

// deactivate drops the circuits that need no more attention, and reports whether any are left.
func (s *Service) deactivate() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.active, func(_ string, c *circuit) bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.Trip == nil && !c.changed
	})
	s.busy.Store(len(s.active) > 0)
	return len(s.active) > 0
}
