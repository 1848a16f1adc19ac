package popping

import (
	"math/rand/v2"
	"strconv"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/storage/view/offset"
)

// In a topic of type PRIORITY each queue is a priority. A ranked pop takes nothing of a queue while a more urgent one has something for it.

// AttributePriorityFactor is the attribute of a group that says how many of 100 pops are ranked; by default all.
const AttributePriorityFactor = "priority.factor"

// byPriority says whether the pop may be ranked.
func (q *attempt) byPriority() bool {
	return q.dest.Config.Attributes[sending.AttributeMessageType] == sending.TypePriority && !q.Order
}

// drawRanked decides whether this one is.
func (q *attempt) drawRanked() bool {
	text, set := q.group.Attributes[AttributePriorityFactor]
	if !set {
		return true
	}
	percent, err := strconv.Atoi(text)
	return err != nil || rand.IntN(100) < percent // earlier versions stored any text
}

// urgent is the queue of n that is the i-th in urgency.
func (p *Pass) urgent(i, n int32) int32 {
	if p.tx.Config.PriorityAscending {
		return n - 1 - i
	}
	return i
}

// retriesFirst says whether the pop looks at the retry topics before the topic itself. Those that do are evenly spread.
func (p *Pass) retriesFirst(q *attempt) bool {
	percent := uint32(p.tx.Config.PopRetryPercent)
	if q.ranked {
		percent = uint32(p.tx.Config.PriorityRetryPercent)
	}
	return q.by.turn%100*percent%100 < percent
}

// maxPlaced bounds the offsets that one pop commits in place.
const maxPlaced = 256

// place commits where a group that begins at the end starts in each queue. Ranked pops may not reach a queue for long, and would then skip
// what has arrived there meanwhile.
func (p *Pass) place(q *attempt) {
	offsets, placed := p.store.Offsets.Of(q.Group, q.dest.Name), 0
	for id := range min(q.dest.Config.ReadQueues, int32(len(q.dest.Queues.Queues))) {
		if offsets.At(id) != offset.None || q.by.cursor(PopTopic, id).flying > 0 {
			continue
		}
		start, err := p.popStart(q, PopTopic, q.dest.Queues.Queues[id], offset.None)
		if err != nil {
			q.cold, q.unfinished = err, true
			return
		}
		p.tx.Forward(q.group.Name, q.dest.Config.Name, id, start)
		if placed++; placed == maxPlaced {
			return
		}
	}
}
