package broker

import (
	"context"

	"github.com/metaqio/metaq/internal/entry"
	"github.com/metaqio/metaq/internal/view/offset"
	"github.com/metaqio/metaq/internal/view/queue"
	"github.com/metaqio/metaq/message"
)

// pendingCommit is an offset that this pass commits.
type pendingCommit struct {
	group, topic string
	at           entry.QueueAt
	known        *offset.Table // what is known of the group's offsets in the topic
}

// named finds the offsets that are kept under a name; a request needs the same ones several times.
func (p *Pass) named(name, topic string) *offset.Table {
	if of := (pair{name, topic}); p.lastTable == nil || p.lastPair != of {
		p.lastPair, p.lastTable = of, p.b.offsets.Named(name, topic)
	}
	return p.lastTable
}

// table has the offset that counts for a group or a subgroup: one that has none of its own is where its group is.
func (p *Pass) table(name string, o committed) *offset.Table {
	t := p.named(name, o.topic)
	if name != o.group && t.At(o.queue) == offset.None {
		return p.b.offsets.Named(o.group, o.topic)
	}
	return t
}

// forward notes an offset of a group or a subgroup for the pass's batch. It takes none back.
func (p *Pass) forward(name string, o committed, off message.QueueOffset) {
	p.note(pendingCommit{name, o.topic, entry.QueueAt{Queue: o.queue, Offset: off}, p.named(name, o.topic)})
}

// note keeps an offset for the batch, the largest for each queue.
func (p *Pass) note(n pendingCommit) {
	for i := range p.commits {
		if c := &p.commits[i]; c.at.Queue == n.at.Queue && c.topic == n.topic && c.group == n.group {
			c.at.Offset = max(c.at.Offset, n.at.Offset)
			return
		}
	}
	p.prompt = p.prompt || n.known.At(n.at.Queue) == offset.None
	p.commits = append(p.commits, n)
}

// flushCommits puts the noted offsets into the batch. When it has nothing else, and nobody is told of them, it may come late.
func (p *Pass) flushCommits() {
	p.batch.Lazy = !p.durable && len(p.batch.Msgs) == 0
	p.batch.Late = p.batch.Lazy && !p.prompt && p.batch.Empty() && len(p.acks)+len(p.endings) == 0
	p.durable, p.prompt = false, false
	for i := range p.commits {
		c := &p.commits[i]
		if p.batch.Late {
			c.known.Announce(c.at.Queue, c.at.Offset)
		}
		p.items[0] = c.at
		p.commitCommand = entry.CommitOffsets{Group: c.group, Topic: c.topic, Items: p.items[:]}
		p.batch.Command(&p.commitCommand)
	}
	clear(p.commits)
	p.commits = p.commits[:0]
}

// ResetOffset sets offsets by order of actor, back or forth. Pending makes it bind
// the group's next pulls.
func (b *Broker) ResetOffset(ctx context.Context, group, topic string, items []entry.QueueAt, pending bool, actor string) error {
	reset := entry.ResetOffsets{Group: group, Topic: topic, Items: items, Pending: pending, Actor: actor}
	return b.do(ctx, append(b.resetSubgroups(reset), &reset)...)
}

// Offset is how far a group has consumed a queue, or the client that asks, where the server keeps that for each member. A group without an offset begins
// with the queue's first message if that is young, or still to come; else the error's reason is NoOffset
// and the client decides where to begin. ErrCold: call ColdOffset.
func (p *Pass) Offset(group, topic []byte, queueID int32, zeroIfNone bool, client *Client) (message.QueueOffset, error) {
	o := committed{string(group), string(topic), queueID}
	t := p.table(p.b.clients.role(client, o.group).name, o)
	if m := p.b.memberOf(p.b.groupOf(group), client); m != "" {
		t = p.b.offsets.Named(m, o.topic)
	}
	if at := t.At(queueID); at != offset.None {
		return at, nil
	}
	d := p.find(topic)
	if !zeroIfNone || d == nil || queueID < 0 || int(queueID) >= len(d.queues.Queues) {
		return 0, errNoOffset
	}
	q := d.queues.Queues[queueID]
	if q.Min() == q.End() { // told that there is none, the client would ask for the end, and skip what came in between
		return q.End(), nil
	}
	if q.Min() > 0 {
		return 0, errNoOffset
	}
	var first [1]queue.Entry
	if _, err := q.Read(0, first[:]); err != nil {
		return 0, ErrCold
	}
	return 0, p.b.mustBeYoung(first[0])
}

var errNoOffset = refuse(NoOffset, "Not found, V3_0_6_SNAPSHOT maybe this group consumer boot first")

func (b *Broker) mustBeYoung(first queue.Entry) error {
	if int64(b.shard.Applied()-first.Position) > b.young {
		return errNoOffset
	}
	return nil
}

// ColdOffset is Offset for a group without one, when the queue's first index entry is not in memory.
func (b *Broker) ColdOffset(topic string, queueID int32) (message.QueueOffset, error) {
	w, ok := b.window(topic, queueID)
	if !ok || w.low > 0 || w.high == 0 {
		return 0, errNoOffset
	}
	first, err := w.entry(0)
	if err != nil {
		return 0, err
	}
	return 0, b.mustBeYoung(first)
}

// Bounds are the smallest offset of a queue and the one that its next message gets; 0, 0 for an unknown queue.
func (p *Pass) Bounds(topic []byte, queueID int32) (low, high message.QueueOffset) {
	d := p.find(topic)
	if d == nil || queueID < 0 || int(queueID) >= len(d.queues.Queues) {
		return 0, 0
	}
	q := d.queues.Queues[queueID]
	return q.Min(), q.End()
}
