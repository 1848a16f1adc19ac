package popping

import (
	"context"
	"errors"
	"math"

	"github.com/cespare/xxhash/v2"

	"github.com/metaqio/metaq/internal/broker/delivery/match"
	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// maxReadAhead is how many messages one command appends to the message groups of a queue, or filters again.
const maxReadAhead = 256

// keyScan is a scan that records the message group of each message that it selects.
type keyScan struct {
	match.Scan
	keys []uint64
}

func (s *keyScan) claim(_ message.QueueOffset, props []byte) match.Verdict {
	key := uint64(0)
	if name, _ := message.Property(props, message.PropertyShardingKey); len(name) > 0 {
		key = xxhash.Sum64(name)
	}
	s.keys = append(s.keys, key)
	return match.Deliver
}

// queued pairs the entries that the scan has chosen with their message groups. In a work queue, each has one of its own.
func (s *keyScan) queued(chosen []queue.Entry) []entry.Queued {
	list := make([]entry.Queued, len(chosen))
	for i, e := range chosen {
		list[i] = entry.Queued{Offset: e.Offset, Place: entry.Location{Position: e.Position, Size: e.Size}, Key: workKey(e.Offset)}
		if s.Claim != nil {
			list[i].Key = s.keys[i]
		}
	}
	return list
}

// nextScan says what is to be read of a queue in which the group's offset is at; nil: nothing. ErrCold: see popStart.
func (p *Pass) nextScan(q *attempt, in *fifoQueue, at message.QueueOffset, limit int) (*keyScan, error) {
	if o, ok := p.pops.InOrder(q.Group, in.topic.Name, in.id); ok && o.Until > q.got.Time { // a classic consumer has the queue
		q.blockedUntil(o.Until)
		return nil, nil
	}
	from := in.topic.Queues.Queues[in.id]
	start, err := p.popStart(q, in.kind, from, at)
	if err != nil {
		return nil, err
	}
	if start >= from.StableEnd() || !p.beforeBarrier(q, in.kind, from, start) || !p.passesGates(q) {
		p.beginEmpty(q, in.kind, in.id, at, start)
		return nil, nil
	}
	q.got.Rest += int64(from.StableEnd() - start)
	capacity := p.tx.Config.MaxPopped - in.lists.Len()
	if capacity <= 0 { // an acknowledgement wakes the request
		return nil, nil
	}
	s := &keyScan{Scan: p.scanFrom(q, from, start, min(capacity, limit))}
	if !q.WorkQueue {
		s.Claim = s.claim
	}
	return s, nil
}

// readAhead reads up to limit next messages of a queue into a command, as far as they are in memory.
func (p *Pass) readAhead(q *attempt, in *fifoQueue, c *entry.PopFIFO, limit int) {
	s, err := p.nextScan(q, in, c.From, limit)
	if err != nil {
		q.cold = err
	}
	if s == nil || q.Only == Ask {
		q.got.More = q.got.More || s != nil
		return
	}
	start := s.Offset
	next, err := p.picker.Pick(&s.Scan)
	peeks := q.Only == Peek && q.WorkQueue // it stores no offset, so a repeat would find the same aborted or lost records
	for peeks && err == nil && len(p.picker.Entries) == 0 && s.Offset < next && next < s.Queue.StableEnd() {
		s.Offset = next
		next, err = p.picker.Pick(&s.Scan)
	}
	if err != nil {
		q.cold = err
		return
	}
	c.Next, c.Read, c.Filter = next, s.queued(p.picker.Entries), q.filterID()
	q.got.Rest -= int64(next - start)
	q.got.More = q.got.More || next < s.Queue.StableEnd() && !s.LeftToOther && (!peeks || len(c.Read) > 0)
}

// warmFIFO does what popFIFO cannot do in a pass, for one queue. done is false if the request is not concerned.
func (s *Service) warmFIFO(ctx context.Context, r *Request, permit *diskbudget.Permit) (done bool, err error) {
	if r.ByMessageGroup && !s.store.Allowed(entry.KindPopFIFO) {
		return true, s.store.Allow(entry.KindPopFIFO)
	}
	work, err := s.beginCold(permit).findColdFIFO(r)
	if err != nil || work == nil {
		return r.ByMessageGroup || err != nil, err
	}
	return true, work(ctx)
}

// findColdFIFO finds a queue that needs the disk, and releases the state lock. work reads the disk and stores the result; it is nil if
// there is no such queue.
func (p *Pass) findColdFIFO(r *Request) (work func(context.Context) error, err error) {
	defer p.tx.Unlock()
	q, err := p.checkPop(r)
	if err != nil {
		return nil, err
	}
	q.by, q.got = p.poppers.find(r.Group, r.Topic), &Popped{Time: p.store.Now()}
	p.findRivals(&q)
	q.asked = true // the pop has passed the gates, and reading ahead delivers nothing
	q.by.mu.Lock()
	defer q.by.mu.Unlock()
	for _, in := range p.fifoQueues(&q) {
		if work := p.refilter(&q, &in); work != nil {
			return work, nil
		}
		if !q.ByMessageGroup || q.by.cursor(in.kind, in.id).inFlight > 0 {
			continue
		}
		c := entry.PopFIFO{Group: q.group.Name, Topic: in.topic.Config.Name, Queue: in.id, From: p.fifoOffset(&q, &in), Filter: q.filterID()}
		s, err := p.nextScan(&q, &in, c.From, maxReadAhead)
		end := in.topic.Queues.Queues[in.id].End()
		if err != nil && c.From == offset.None {
			return func(ctx context.Context) error { return p.commitFirstOffset(ctx, c.Group, c.Topic, c.Queue, end) }, nil
		}
		if s == nil {
			continue
		}
		if _, err := p.picker.Pick(&s.Scan); errors.Is(err, store.ErrCold) {
			return func(ctx context.Context) error { return p.readCold(ctx, s, end, &c) }, nil
		}
		p.picker.Scanned = 0
	}
	return nil, nil
}

// readCold reads the next messages of a queue from the disk, and appends them to their message groups.
func (p *Pass) readCold(ctx context.Context, s *keyScan, end message.QueueOffset, c *entry.PopFIFO) error {
	found, err := p.store.RawEntriesIn(p.picker.Permit, s.Queue, s.Offset, make([]queue.Entry, s.Want(p.tx.Config)))
	if err != nil {
		return err
	}
	s.keys = nil
	if c.Next, err = p.picker.Choose(&s.Scan, found, end, math.MaxInt, false); err != nil {
		return err
	}
	c.Read = s.queued(p.picker.Entries)
	return p.storeCold(ctx, c)
}
