package popping

import (
	"cmp"
	"math/rand/v2"
	"strconv"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/storage/view/offset"
)

// In a topic of type PRIORITY each queue is a priority. A ranked pop takes nothing of a queue while a more urgent one has something for it.

// AttributePriorityFactor is the attribute of a group that says how many of 100 pops are ranked; by default all.
const AttributePriorityFactor = "priority.factor"

// byPriority reports whether the pop may be ranked.
func (q *attempt) byPriority() bool {
	return q.dest.Config.Attributes[sending.AttributeMessageType] == sending.TypePriority && !q.Order
}

// drawRanked decides at random, by the group's priority factor, whether this pop goes by priority.
func (q *attempt) drawRanked() bool {
	text, set := q.group.Attributes[AttributePriorityFactor]
	if !set {
		return true
	}
	percent, err := strconv.Atoi(text)
	return err != nil || rand.IntN(100) < percent // earlier versions stored any text
}

// queueByUrgency returns the i-th most urgent of n queues.
func (p *Pass) queueByUrgency(i, n int32) int32 {
	if p.tx.Config.PriorityAscending {
		return n - 1 - i
	}
	return i
}

// compareUrgency orders the queues of a pop by message group, the most urgent first.
func (p *Pass) compareUrgency(a, b fifoQueue) int {
	return cmp.Or(cmp.Compare(b.kind, a.kind), cmp.Compare(p.queueByUrgency(a.id, 0), p.queueByUrgency(b.id, 0)))
}

// retriesFirst reports whether the pop looks at the retry topics before the topic itself. Those that do are evenly spread.
func (p *Pass) retriesFirst(q *attempt) bool {
	percent := uint32(p.tx.Config.PopRetryPercent)
	if q.ranked {
		percent = uint32(p.tx.Config.PriorityRetryPercent)
	}
	return q.by.popCount%100*percent%100 < percent
}

// maxStartOffsets limits the offsets that one pop commits in commitStartOffsets.
const maxStartOffsets = 256

// commitStartOffsets commits the first offset in each queue for a group that begins at the end. Pops by priority may not reach a queue for
// a long time, and would then skip the messages that have arrived there meanwhile.
func (p *Pass) commitStartOffsets(q *attempt) {
	offsets, committed := p.store.Offsets.Of(q.Group, q.dest.Name), 0
	for id := range min(q.dest.Config.ReadQueues, int32(len(q.dest.Queues.Queues))) {
		if offsets.At(id) != offset.None || q.by.cursor(PopTopic, id).inFlight > 0 {
			continue
		}
		start, err := p.popStart(q, PopTopic, q.dest.Queues.Queues[id], offset.None)
		if err != nil {
			q.cold, q.unfinished = err, true
			return
		}
		p.tx.Forward(q.group.Name, q.dest.Config.Name, id, start)
		if committed++; committed == maxStartOffsets {
			return
		}
	}
}
