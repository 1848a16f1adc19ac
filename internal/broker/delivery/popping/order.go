package popping

import (
	"math/bits"

	"github.com/metaqio/metaq/internal/broker/flow/breaker"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/pop"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// resetPauseMillis is when a pop looks again at a queue that is being reset.
const resetPauseMillis = 50

// popAgain serves an ordered pop of a queue in which the group has unacknowledged messages. It returns nothing until their lease expires,
// and then those messages. A repeated request gets them again at once.
func (p *Pass) popAgain(q *attempt, kind Kind, d *store.Topic, id int32, at message.QueueOffset, o *pop.InOrder) {
	again := len(q.Attempt) > 0 && o.Attempt == string(q.Attempt)
	if !again && o.Until > q.got.Time {
		q.blockedUntil(o.Until)
		q.got.Rest++
		return
	}
	if !again && q.got.count > 0 && q.got.count+bits.OnesCount64(o.Left) > q.max { // they cannot be split, so the next pop gets them
		q.got.Rest++
		return
	}
	spent := !again && p.spendsAttempt(q.by.cursor(kind, id), &q.group.Group, o)
	if !again && (!p.passesGates(q) || q.noRetries) {
		return
	}
	if q.Only == Ask {
		q.got.More = true
		return
	}
	// Behind a reset to the same offset, the command would count and skip the acknowledged messages.
	release := p.tx.BlockResets(q.group.Name, d.Config.Name)
	if release == nil {
		q.blockedUntil(q.got.Time + resetPauseMillis)
		q.got.Rest++
		return
	}
	before := len(q.got.offsets)
	locations := p.pops.Locations(nil, q.Group, d.Name, id)
	for i, rest := 0, o.Left; rest != 0; i, rest = i+1, rest&(rest-1) {
		q.got.take(queue.Entry{Offset: o.Base + message.QueueOffset(bits.TrailingZeros64(rest)), Position: locations[i].Position, Size: locations[i].Size})
	}
	count := o.Count
	if spent {
		count++
	}
	start := len(p.locations)
	last := entry.Location{}
	for _, at := range locations {
		p.locations = entry.AppendLocation(p.locations, last, at)
		last = at
	}
	p.command.Items = append(p.command.Items, entry.Popped{Queue: id, From: at, Next: o.Next, Base: o.Base, Bits: o.Left, Places: p.locations[start:]})
	q.got.Parts = append(q.got.Parts, Part{Kind: kind, Queue: id, Count: count, from: at, at: before, end: len(q.got.offsets), release: release})
	q.by.cursor(kind, id).inFlight++
}

// commandInOrder adds the pending command to the batch. A command has one count of attempts, so queues that differ in that get separate commands.
func (p *Pass) commandInOrder(q *attempt, parts []Part) {
	c, all := &p.command, p.command.Items
	c.Attempt = string(q.Attempt)
	for from, to := 0, 1; to <= len(parts); to++ {
		if to == len(parts) || parts[to].Count != parts[from].Count {
			c.Items, c.Count = all[from:to], parts[from].Count
			p.tx.Batch.Command(c)
			from = to
		}
	}
	c.Items = all
}

// spendsAttempt reports whether an ordered pop whose time is over counts as an attempt. Such pops have no timer, so this also tells the breaker
// of the failure, once. REQUIRES: the mu of the cursor's popper.
func (s *Service) spendsAttempt(c *cursor, g *entry.Group, o *pop.InOrder) bool {
	switch {
	case o.Uncounted:
		return false
	case o.Count < 0: // it was no delivery: package lite restarts the count
		return true
	case s.breakers.Resumed(g, o.Time):
		return false
	}
	if c.failed != o.Time {
		c.failed = o.Time
		for range bits.OnesCount64(o.Left) {
			s.breakers.Failed(g.Name, breaker.Failure{First: o.Count == 0, Delivered: o.Time})
		}
	}
	return !s.breakers.Blocks(g)
}

// blockedUntil records the time, in ms, at which a blocked queue may have messages again.
func (q *attempt) blockedUntil(ms int64) {
	if q.got.Blocked == 0 || ms < q.got.Blocked {
		q.got.Blocked = ms
	}
}
