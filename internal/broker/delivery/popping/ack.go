package popping

import (
	"bytes"
	"math/bits"

	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/pop"
	queues "github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// Acked is an acknowledgement, or a change of the invisible time, that is being written to the log.
type Acked struct {
	Group, Topic string
	entry.Acked
	Invisible int64 // ms, as the receipt says
	Order     bool  // of a pop in order
	Hidden    bool  // the message gets another time; it is not acknowledged
	Renewed   int64 // ms, the time of its new receipt then
	// Void is set if some leases expired before the acknowledgement was stored. Those messages are redelivered.
	Void bool
}

// overlap returns the bits of r whose messages are also in the bitmap b, which starts at base.
func (r *Acked) overlap(base message.QueueOffset, b uint64) (found uint64) {
	for ; b != 0; b &= b - 1 {
		if i := base + message.QueueOffset(bits.TrailingZeros64(b)) - r.Base; i >= 0 && i < 64 {
			found |= r.Bits & (1 << i)
		}
	}
	return found
}

// pendingAck collects the acknowledgements of one pop in the current pass.
type pendingAck struct {
	group, topic string
	entry.Acked
}

// Ack adds an acknowledgement to the pass's batch. The batch does not wait for a sync, so after a power cut the last acknowledged messages
// may be redelivered. The acknowledgement is final once the batch is done, unless Void is then set. put is false if all messages were
// acknowledged before.
func (p *Pass) Ack(r *Receipt) (a Acked, put bool, err error) {
	d, g, err := p.receipts(r)
	if err != nil {
		return a, false, err
	}
	a = Acked{Group: g, Topic: d.Config.Name, Invisible: r.Invisible, Order: r.Order, Acked: entry.Acked{Queue: r.Queue, Time: r.Time, Base: r.Base}}
	a.Bits = p.pops.Has(r.Group, d.Name, r.Queue, r.Base, r.Bits, r.Time)
	now := p.store.Now()
	for rest := r.Bits &^ a.Bits; rest != 0; rest &= rest - 1 {
		off := r.Base + message.QueueOffset(bits.TrailingZeros64(rest))
		out, e := p.isLeased(r, d, off, now)
		if e != nil && err == nil {
			err = e
		}
		if out {
			a.Bits |= rest & -rest
		}
	}
	if a.Bits == 0 {
		return a, false, err
	}
	p.acknowledge(&a)
	p.breakers.Acknowledged(g)
	p.gets.Acked(a.Topic, a.Group, a.Queue, a.Base, a.Bits)
	return a, true, err
}

// receipts checks the names in a receipt.
func (p *Pass) receipts(r *Receipt) (d *store.Topic, name string, err error) {
	if r.Broker != nil && string(r.Broker) != p.tx.Config.Name {
		return nil, "", refusal.New(refusal.BadReceipt, "the receipt is from broker %s, this is %s", r.Broker, p.tx.Config.Name)
	}
	if r.Time >= pop.PinnedTime {
		return nil, "", ErrNoReceipt
	}
	group, topic, queue := r.Group, p.topicOf(r.Group, r.Topic, r.Kind), r.Queue
	if r.Lite != "" {
		topic = []byte(queues.LiteQueue(string(r.Topic), r.Lite))
	}
	if d = p.tx.Find(topic); d == nil && r.Lite != "" {
		return nil, "", refusal.New(refusal.BadReceipt, "the receipt is for lite topic %.64s of %s, which has expired or was deleted", r.Lite, r.Topic)
	} else if d == nil {
		return nil, "", refusal.Missing(refusal.TopicNotFound, "the topic %s not exist, apply first please!", topic)
	}
	if queue < 0 || int(queue) >= len(d.Queues.Queues) {
		return nil, "", refusal.New(refusal.MessageIllegal, "queueId[%d] is illegal, topic:[%s] topicConfig.readQueueNums:[%d]", queue, topic, d.Config.ReadQueues)
	}
	g := p.store.Groups.Get(group)
	if g == nil {
		return nil, "", refusal.New(refusal.BadReceipt, "the consumer group %s, for which the receipt is said to be, does not exist", group)
	}
	return d, g.Name, nil
}

// isLeased reports whether the group still has the lease that a receipt names. For an acknowledged message it returns false without an
// error.
func (p *Pass) isLeased(r *Receipt, d *store.Topic, off message.QueueOffset, now int64) (bool, error) {
	q := d.Queues.Queues[r.Queue]
	if off < q.Min() || off >= q.End() {
		if h := p.pops.LeaseState(r.Group, d.Name, r.Queue, off, r.Time); h == pop.LeaseActive { // retention has given it up, the group has it
			return true, nil
		}
		return false, refusal.New(refusal.BadReceipt, "offset is illegal, key:%s %s@%d, commit:%d, store:%d~%d", r.Group, d.Name, r.Queue, off, q.Min(), q.End())
	}
	switch h := p.pops.LeaseState(r.Group, d.Name, r.Queue, off, r.Time); {
	case h == pop.LeaseActive:
		return true, nil
	case h == pop.LeaseOfOtherPop:
		return false, refusal.New(refusal.BadReceipt, "the receipt is not for message %d of queue %d of %s as group %s has it now: it is part of a prepared XA branch, or it was popped again since, or the receipt is forged",
			off, r.Queue, d.Name, r.Group)
	case h == pop.LeaseExpired && r.Flags&Renewed != 0:
		return false, refusal.New(refusal.BadReceipt, "the receipt for message %d of queue %d of %s is over: the server has stopped renewing it, and the message comes again", off, r.Queue, d.Name)
	case h == pop.LeaseExpired && now < r.Time+r.Invisible:
		return false, refusal.New(refusal.BadReceipt, "the receipt for message %d of queue %d of %s is over: its time (invisibleTime) was made shorter, and it comes again", off, r.Queue, d.Name)
	case r.Time+r.Invisible <= now && r.Flags&Renewed == 0:
		return false, refusal.New(refusal.BadReceipt, "the receipt for message %d of queue %d of %s is over: the message was popped at %d for %d ms (invisibleTime), and it is %d",
			off, r.Queue, d.Name, r.Time, r.Invisible, now)
	case r.Time+r.Invisible <= p.opened && r.Flags&Renewed != 0:
		return false, refusal.New(refusal.BadReceipt, "the receipt for message %d of queue %d of %s is over: the message was acknowledged before, or comes again", off, r.Queue, d.Name)
	case off >= p.poppedUpTo(r, d), r.Time > now+1000:
		return false, refusal.New(refusal.BadReceipt, "group %s has not popped message %d of queue %d of %s: the receipt is forged, or another group's", r.Group, off, r.Queue, d.Name)
	}
	return false, nil
}

// poppedUpTo is the offset behind the messages that the group of a receipt has got. An ordered pop keeps the group's offset back.
func (p *Pass) poppedUpTo(r *Receipt, d *store.Topic) message.QueueOffset {
	o, _ := p.pops.InOrder(r.Group, d.Name, r.Queue)
	return max(o.Next, p.store.Offsets.Of(r.Group, d.Name).At(r.Queue))
}

// acknowledge collects an acknowledgement for the pass's batch.
func (p *Pass) acknowledge(a *Acked) {
	if n := len(p.acks); n > 0 {
		last := &p.acks[n-1]
		d := a.Base + message.QueueOffset(bits.TrailingZeros64(a.Bits)) - last.Base
		if d >= 0 && d+message.QueueOffset(bits.Len64(a.Bits)-bits.TrailingZeros64(a.Bits)) <= 64 &&
			last.Time == a.Time && last.Queue == a.Queue && last.topic == a.Topic && last.group == a.Group {
			last.Bits |= a.Bits >> bits.TrailingZeros64(a.Bits) << d
			return
		}
	}
	first := bits.TrailingZeros64(a.Bits)
	p.acks = append(p.acks, pendingAck{a.Group, a.Topic, entry.Acked{Queue: a.Queue, Time: a.Time, Base: a.Base + message.QueueOffset(first), Bits: a.Bits >> first}})
}

// Flush adds the collected acknowledgements to the batch.
func (p *Pass) Flush() {
	c := &p.ackCommand
	for i := 0; i < len(p.acks); {
		c.Group, c.Topic, c.Items = p.acks[i].group, p.acks[i].topic, c.Items[:0]
		for ; i < len(p.acks) && p.acks[i].topic == c.Topic && p.acks[i].group == c.Group; i++ {
			c.Items = append(c.Items, p.acks[i].Acked)
		}
		p.tx.Batch.Command(c)
	}
	clear(p.acks)
	p.acks = p.acks[:0]
}

// Hide adds a command to the pass's batch that makes a message invisible for this many ms from now.
func (p *Pass) Hide(r *Receipt, invisible int64) (Acked, error) { return p.hide(r, invisible, false) }

// Postpone is like Hide, but the next delivery does not count as an attempt. REQUIRES: the data format allows entry.KindPostponePop.
func (p *Pass) Postpone(r *Receipt, invisible int64) (Acked, error) {
	if r.Order && r.Lite == "" {
		return Acked{}, errOrdered
	}
	return p.hide(r, invisible, true)
}

func (p *Pass) hide(r *Receipt, invisible int64, uncounted bool) (a Acked, err error) {
	if invisible < 0 || invisible > maxInvisible {
		return a, refusal.New(refusal.InvalidParameter, "invisibleTime is %d ms, 0 to %d (a month) are possible", invisible, int64(maxInvisible))
	}
	d, g, err := p.receipts(r)
	if err != nil {
		return a, err
	}
	now := p.store.Now()
	out, err := p.isLeased(r, d, r.Base, now)
	if err != nil {
		return a, err
	}
	if !out {
		return a, refusal.New(refusal.BadReceipt, "message %d of queue %d of %s was acknowledged before", r.Base, r.Queue, d.Name)
	}
	a = Acked{Group: g, Topic: d.Config.Name, Invisible: invisible, Order: r.Order, Hidden: true, Acked: entry.Acked{Queue: r.Queue, Time: r.Time, Base: r.Base, Bits: 1}}
	c := entry.HidePop{Group: g, Topic: d.Config.Name, Queue: r.Queue, Offset: r.Base, Was: r.Time, Time: now, Invisible: invisible}
	if r.Order { // the receipt keeps its time, and tells from there
		c.Time, c.Invisible = r.Time, now+invisible-r.Time
		a.Invisible = c.Invisible
	}
	p.Flush() // what was acknowledged in this pass is first
	if uncounted {
		p.tx.Batch.Command(&entry.PostponePop{HidePop: c})
	} else {
		p.tx.Batch.Command(&c)
	}
	a.Renewed = c.Time
	return a, nil
}

// topicOf is the topic that a receipt is for: the one that the group pops, or its retry topic of that. Old clients name the first in both cases.
func (p *Pass) topicOf(group, topic []byte, kind Kind) []byte {
	if kind == PopTopic || kind >= popKinds || bytes.HasPrefix(topic, []byte(message.RetryPrefix)) {
		return topic
	}
	if g, t := p.store.Groups.Get(group), p.store.Topics.Get(topic); g == nil || t == nil || p.checkPopper(g.Name, t.Name) != nil { // nobody has popped them, so nothing is kept
		return topic
	}
	return p.poppers.find(group, topic).names[kind]
}

// Err returns why a stored acknowledgement had no effect, or nil.
func (r *Acked) Err() error {
	if !r.Void {
		return nil
	}
	return refusal.New(refusal.BadReceipt, "the receipt for messages of queue %d of %s is over: their time of %d ms (invisibleTime) ended before this could be stored", r.Queue, r.Topic, r.Invisible)
}
