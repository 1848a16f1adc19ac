package broker

import (
	"math/bits"

	"github.com/metaqio/metaq/internal/entry"
	"github.com/metaqio/metaq/internal/view/pop"
	"github.com/metaqio/metaq/message"
)

// Receipts are for messages that a pop gave: bit i of Bits is the one at Base+i.
type Receipts struct {
	Group, Topic string
	entry.Acked
	Invisible int64 // ms, as the receipt says
	Order     bool  // of a pop in order
	Hidden    bool  // the message gets another time; it is not acknowledged
	// Void is set when the time of some was over before the acknowledgement was stored: they come again.
	Void bool
}

// among gives those of its bits whose messages are among others.
func (r *Receipts) among(base message.QueueOffset, b uint64) (found uint64) {
	for ; b != 0; b &= b - 1 {
		if i := base + message.QueueOffset(bits.TrailingZeros64(b)) - r.Base; i >= 0 && i < 64 {
			found |= r.Bits & (1 << i)
		}
	}
	return found
}

// pendingAck is what this pass acknowledges of a pop.
type pendingAck struct {
	group, topic string
	entry.Acked
}

// AckRequest says that a group is done with messages of one pop.
type AckRequest struct {
	Group, Topic    []byte // the topic as the receipt has it: a retry topic is named itself
	Queue           int32
	Time, Invisible int64 // ms, as the receipts say
	Base            message.QueueOffset
	Bits            uint64
	Order           bool // of a pop in order
}

// Ack puts an acknowledgement into the pass's batch, which does not wait for a sync: after a power cut the last ones may come again. It is
// final once the batch is done, unless the receipts are void then. put is false when
// nothing is left to do, because all messages were acknowledged before.
func (p *Pass) Ack(r *AckRequest) (a Receipts, put bool, err error) {
	d, g, err := p.receipts(r.Group, r.Topic, r.Queue)
	if err != nil {
		return a, false, err
	}
	a = Receipts{Group: g, Topic: d.topic.Name, Invisible: r.Invisible, Order: r.Order, Acked: entry.Acked{Queue: r.Queue, Time: r.Time, Base: r.Base}}
	a.Bits = p.b.pops.Has(r.Group, r.Topic, r.Queue, r.Base, r.Bits, r.Time)
	now := p.b.now()
	for rest := r.Bits &^ a.Bits; rest != 0; rest &= rest - 1 {
		off := r.Base + message.QueueOffset(bits.TrailingZeros64(rest))
		out, e := p.held(r, d, off, now)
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
	return a, true, err
}

// receipts checks the names in a receipt.
func (p *Pass) receipts(group, topic []byte, queue int32) (d *destination, name string, err error) {
	if d = p.find(topic); d == nil {
		return nil, "", refuse(TopicNotFound, "the topic %s not exist, apply first please!", topic)
	}
	if queue < 0 || int(queue) >= len(d.queues.Queues) {
		return nil, "", refuse(MessageIllegal, "queueId[%d] is illegal, topic:[%s] topicConfig.readQueueNums:[%d]", queue, topic, d.topic.ReadQueues)
	}
	g := p.b.groups.Get(group)
	if g == nil {
		return nil, "", refuse(BadReceipt, "the consumer group %s, for which the receipt is said to be, does not exist", group)
	}
	return d, g.Name, nil
}

// held says whether the group has a message by the receipt at hand. It does not, without an error, if it has acknowledged it.
func (p *Pass) held(r *AckRequest, d *destination, off message.QueueOffset, now int64) (bool, error) {
	q := d.queues.Queues[r.Queue]
	if off < q.Min() || off >= q.End() {
		if h := p.b.pops.Held(r.Group, r.Topic, r.Queue, off, r.Time); h == pop.HeldOut { // retention has given it up, the group has it
			return true, nil
		}
		return false, refuse(BadReceipt, "offset is illegal, key:%s %s@%d, commit:%d, store:%d~%d", r.Group, r.Topic, r.Queue, off, q.Min(), q.End())
	}
	switch h := p.b.pops.Held(r.Group, r.Topic, r.Queue, off, r.Time); {
	case h == pop.HeldOut:
		return true, nil
	case h == pop.HeldOther:
		return false, refuse(BadReceipt, "the receipt is not for message %d of queue %d of %s as group %s has it now: it was popped again since, or the receipt is forged",
			off, r.Queue, r.Topic, r.Group)
	case h == pop.HeldEnded && now < r.Time+r.Invisible:
		return false, refuse(BadReceipt, "the receipt for message %d of queue %d of %s is over: its time (invisibleTime) was made shorter, and it comes again", off, r.Queue, r.Topic)
	case r.Time+r.Invisible <= now:
		return false, refuse(BadReceipt, "the receipt for message %d of queue %d of %s is over: the message was popped at %d for %d ms (invisibleTime), and it is %d",
			off, r.Queue, r.Topic, r.Time, r.Invisible, now)
	case off >= p.b.offsets.Of(r.Group, r.Topic).At(r.Queue), r.Time > now+1000:
		return false, refuse(BadReceipt, "group %s has not popped message %d of queue %d of %s: the receipt is forged, or another group's", r.Group, off, r.Queue, r.Topic)
	}
	return false, nil
}

// acknowledge notes receipts for the pass's batch.
func (p *Pass) acknowledge(a *Receipts) {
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

// flushAcks puts the noted receipts into the batch.
func (p *Pass) flushAcks() {
	c := &p.ackCommand
	for i := 0; i < len(p.acks); {
		c.Group, c.Topic, c.Items = p.acks[i].group, p.acks[i].topic, c.Items[:0]
		for ; i < len(p.acks) && p.acks[i].topic == c.Topic && p.acks[i].group == c.Group; i++ {
			c.Items = append(c.Items, p.acks[i].Acked)
		}
		p.batch.Command(c)
	}
	clear(p.acks)
	p.acks = p.acks[:0]
}

// HideRequest asks for more, or less, time for a popped message.
type HideRequest struct {
	AckRequest       // of one message
	For        int64 // ms from now
}

// Hide puts into the pass's batch that a message comes again after another time. Its new receipt says that it was popped at a time.
func (p *Pass) Hide(r *HideRequest) (a Receipts, popped int64, err error) {
	if r.For < 0 || r.For > maxInvisible {
		return a, 0, refuse(InvalidParameter, "invisibleTime is %d ms, 0 to %d (a month) are possible", r.For, int64(maxInvisible))
	}
	d, g, err := p.receipts(r.Group, r.Topic, r.Queue)
	if err != nil {
		return a, 0, err
	}
	now := p.b.now()
	out, err := p.held(&r.AckRequest, d, r.Base, now)
	if err != nil {
		return a, 0, err
	}
	if !out {
		return a, 0, refuse(BadReceipt, "message %d of queue %d of %s was acknowledged before", r.Base, r.Queue, r.Topic)
	}
	a = Receipts{Group: g, Topic: d.topic.Name, Invisible: r.For, Order: r.Order, Hidden: true, Acked: entry.Acked{Queue: r.Queue, Time: r.Time, Base: r.Base, Bits: 1}}
	c := entry.HidePop{Group: g, Topic: d.topic.Name, Queue: r.Queue, Offset: r.Base, Was: r.Time, Time: now, Invisible: r.For}
	if r.Order { // the receipt keeps its time, and tells from there
		c.Time, c.Invisible = r.Time, now+r.For-r.Time
		a.Invisible = c.Invisible
	}
	p.flushAcks() // what was acknowledged in this pass is first
	p.batch.Command(&c)
	return a, c.Time, nil
}
