package popping

import (
	"context"
	"math"

	"github.com/metaqio/metaq/internal/broker/delivery/match"
	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// aheadEntries is the number of index entries that are read from the disk at once for pops.
const aheadEntries = 4096

// Warm loads from the disk what a pop needs, for at least one queue. The caller then repeats the pop in a pass. [diskbudget.ErrLimited]
// means that the group got no permit to read the disk.
func (s *Service) Warm(ctx context.Context, r *Request) error {
	permit, err := s.store.GroupPermit(ctx, string(r.Group), diskbudget.Poll)
	if err != nil {
		return err
	}
	defer permit.Release()
	if done, err := s.warmFIFO(ctx, r, permit); done {
		return err
	}
	p := s.beginCold(permit)
	look, err := p.findColdPop(r)
	if err != nil || look == nil {
		return err
	}
	if look.needsFirstOffset {
		return p.commitFirstOffset(ctx, string(r.Group), string(look.topic), look.scan.Queue.ID(), look.high)
	}
	if look.coldIndex {
		n, err := s.store.ReadStored(permit, look.stored, look.scan.Offset, look.found[:cap(look.found)], false)
		if err != nil {
			return err
		}
		look.found, look.high = look.found[:n], look.stored.End()
	}
	a, err := p.chooseAhead(look, r)
	if err != nil {
		return err
	}
	look.by.mu.Lock()
	look.by.cursor(look.kind, look.scan.Queue.ID()).ahead = a
	look.by.mu.Unlock()
	return nil
}

// AwaitDiskPermit waits until the group may read the disk again. Waiting before the pop uses up no lease time. The errors are those of Warm.
func (s *Service) AwaitDiskPermit(ctx context.Context, r *Request) error {
	permit, err := s.store.GroupPermit(ctx, string(r.Group), diskbudget.Poll)
	if err == nil {
		permit.Release()
	}
	return err
}

// beginCold begins a pass that may read the disk.
func (s *Service) beginCold(permit *diskbudget.Permit) *Pass {
	tx := s.store.Begin()
	picker := match.NewPicker(s.store, tx)
	picker.Permit = permit
	return s.In(tx, picker)
}

// storeCold writes the result of a pass that has read the disk. It releases the disk permit first, so that a shard that cannot commit does
// not block the reads of other shards.
func (p *Pass) storeCold(ctx context.Context, commands ...entry.Command) error {
	p.picker.Permit.Release()
	return p.store.Do(ctx, commands...)
}

// commitFirstOffset commits the first offset of a group in a queue that ends at high.
func (p *Pass) commitFirstOffset(ctx context.Context, group, topic string, id int32, high message.QueueOffset) error {
	at, err := p.store.FirstOffset(topic, id)
	if err != nil {
		at = high - 1
	}
	return p.storeCold(ctx, &entry.CommitOffsets{Group: group, Topic: topic, Items: []entry.QueueAt{{Queue: id, Offset: at}}})
}

// coldPop is a queue whose index, or whose records as far as a filter needs them, are not in memory.
type coldPop struct {
	scan             match.Scan
	topic            []byte
	split            *clients.Split
	workers          *workerList
	by               *popper
	kind             Kind
	high             message.QueueOffset
	stored           queue.Stored
	needsFirstOffset bool // the group has no offset, and its first one depends on how old the queue's first message is

	found     []queue.Entry // from the offset on
	coldIndex bool          // they are yet to be read; otherwise the disk may not have them
}

// findColdPop finds the first queue for which a pop needs the disk, and releases the state lock. It returns nil if there is none.
func (p *Pass) findColdPop(r *Request) (*coldPop, error) {
	defer p.tx.Unlock()
	q, err := p.checkPop(r)
	if err != nil {
		return nil, err
	}
	by := p.poppers.find(r.Group, r.Topic)
	q.by = by
	p.findRivals(&q)
	by.mu.Lock()
	defer by.mu.Unlock()
	for kind := range popKinds {
		d := p.findTopic(by, kind)
		if d == nil || kind != PopTopic && r.Order {
			continue
		}
		n := min(d.Config.ReadQueues, int32(len(d.Queues.Queues)))
		for id := range n {
			if q.byPriority() {
				id = p.queueByUrgency(id, n)
			}
			if kind == PopTopic && r.QueueID >= 0 && r.QueueID != id {
				continue
			}
			from, c := d.Queues.Queues[id], by.cursor(kind, id)
			at := c.next
			if c.inFlight == 0 {
				at = p.store.Offsets.Of(r.Group, d.Name).At(id)
			}
			look := &coldPop{by: by, kind: kind, high: from.End(), stored: from.Stored(), topic: d.Name, split: q.split, workers: q.workers}
			look.scan = match.Scan{Group: q.group.Name, Queue: from, Filter: q.filter, Rivals: q.rivals}
			start, err := p.popStart(&q, kind, from, at)
			if err != nil {
				look.needsFirstOffset = at == offset.None
				return look, nil
			}
			look.scan.Offset = start
			if start >= from.StableEnd() || c.ahead != nil && c.ahead.covers(from, start, &q) {
				continue
			}
			var one [1]queue.Entry
			if _, err := from.Read(start, one[:]); err != nil || !q.filter.All() {
				found := make([]queue.Entry, min(aheadEntries, int(look.high-start)))
				n, err := from.Read(start, found)
				look.found, look.coldIndex = found[:n], err != nil
				return look, nil
			}
		}
	}
	return nil, nil
}

func (a *prefetched) covers(from *queue.Queue, start message.QueueOffset, q *attempt) bool {
	return a.queue == from && a.begin <= start && (start < a.next || a.stoppedForRival && start == a.next) && a.split == q.split && a.workers == q.workers &&
		a.filter == string(q.ExpressionType)+string(q.Expression)
}

// chooseAhead selects the index entries that match a pop's filter. It may read the disk.
func (p *Pass) chooseAhead(look *coldPop, r *Request) (*prefetched, error) {
	start, found := look.scan.Offset, look.found
	a := &prefetched{queue: look.scan.Queue, begin: start, next: start, filter: string(r.ExpressionType) + string(r.Expression), split: look.split, workers: look.workers, entries: found}
	if len(found) > 0 {
		a.next = found[len(found)-1].Offset + 1
	} else if look.scan.Queue.Sparse() {
		a.next = look.high
	} else if look.scan.Queue.Archived() { // an operator has given up the messages between
		a.next = max(start, look.scan.Queue.Indexed())
	}
	look.scan.Max = len(found)
	next, err := p.picker.Choose(&look.scan, found, a.next, math.MaxInt, false)
	if err != nil {
		return nil, err
	}
	a.next, a.entries, a.stoppedForRival = next, p.picker.Entries, look.scan.LeftToOther
	return a, nil
}
