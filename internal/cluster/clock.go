package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// A node has one clock for the raft groups of all its shards. While all are quiescent it does not wake for each tick, but makes up for them with the
// next heartbeat. Heartbeats follow the wall clock, as other periodic work does. Ticks do not, or all nodes would campaign at the same moment.

const (
	ticksPerBeat = 2
	beatPeriod   = ticksPerBeat * shard.TickTime
)

type raftClock struct {
	mu        sync.Mutex // guards the following
	next      time.Time  // time of the next tick; zero before the clock runs
	quiescent bool       // all shards were quiescent at the last tick
	changes   uint64     // sum of the shards' counts of status changes
}

// runClock ticks the shards that run, and sends heartbeats, until ctx ends. The shards have to be opened with ExternalClock.
func (n *Node) runClock(ctx context.Context) {
	n.clock.mu.Lock()
	n.clock.next = time.Now().Add(time.Duration(n.Self().ID%1000) * shard.TickTime / 1000)
	n.clock.mu.Unlock()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for beat := time.Now(); ; {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		if !time.Now().Before(beat) { // before a tick, which gives a leader work
			n.sendBeats()
			beat = time.Now().Add(period.Until(beatPeriod))
		}
		tick, quiescent := n.advanceClock()
		if quiescent || beat.Before(tick) {
			tick = beat
		}
		timer.Reset(time.Until(tick))
	}
}

// advanceClock gives the shards the ticks that are due, and returns when the next one is. Ticks that a stalled process has missed are dropped: the
// heartbeats of that time have not been read either.
func (n *Node) advanceClock() (next time.Time, quiescent bool) {
	c := &n.clock
	c.mu.Lock()
	defer c.mu.Unlock()
	late := time.Since(c.next)
	if c.next.IsZero() || late < 0 {
		return c.next, c.quiescent
	}
	due, ticks := late/shard.TickTime+1, 1
	c.next = c.next.Add(due * shard.TickTime)
	if c.quiescent {
		ticks = min(int(due), ticksPerBeat)
	}
	changes := uint64(0)
	c.quiescent = true
	for _, r := range n.attached() {
		s := r.shard.Load()
		if s.Running() && !s.TickQuiescent(ticks) {
			c.quiescent = false
			for range ticks {
				s.Tick()
			}
		}
		changes += s.StatusChanges()
	}
	if changes != c.changes {
		c.changes = changes
		n.Refresh()
	}
	return c.next, c.quiescent
}
