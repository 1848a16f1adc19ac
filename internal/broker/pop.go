package broker

import (
	"bytes"
	"context"
	"math/rand/v2"
	"time"

	"github.com/metaqio/metaq/internal/entry"
	"github.com/metaqio/metaq/internal/filter"
	"github.com/metaqio/metaq/internal/view/group"
	"github.com/metaqio/metaq/internal/view/offset"
	"github.com/metaqio/metaq/internal/view/queue"
	"github.com/metaqio/metaq/message"
)

// PopRequest asks for messages that nobody else of the group gets for a while. The slices are kept only while Pop runs.
type PopRequest struct {
	Group, Topic []byte
	QueueID      int32 // negative: any
	Max          int32
	Invisible    int64         // ms until the messages that were not acknowledged come again
	Wait         time.Duration // how long to wait when there is nothing; 0 = not at all
	FromEnd      bool          // where a new group begins, unless the topic is young
	// Expression filters; empty: everything matches.
	ExpressionType, Expression []byte
	Order                      bool   // queue by queue, one batch after the other
	Attempt                    []byte // names a request in order, which may be repeated
	Client                     *Client
	Only                       Only
}

// Only says that a pop takes nothing.
type Only byte

// What such a pop does.
const (
	Take Only = iota // it is a real one
	Peek             // shows messages that a pop would give
	Ask              // tells in Popped.More whether there are any, in order or not; a filter is not looked at
)

// MaxPop is how many messages a pop may ask for.
const MaxPop = 32

// Popped is what a pop gives. It belongs to the pass that made it, until [Pass.Spare].
type Popped struct {
	Time, Invisible int64 // ms
	Order           bool
	Parts           []PoppedPart
	Rest            int64 // messages that are left for the group in the queues that were looked at
	More            bool  // some of them were not looked at, so it makes no sense to wait
	Full            bool  // there are some that the group does not get, because it has as many of a queue as it may (max-popped)
	Blocked         int64 // ms, when the first queue may give something that gives nothing now; 0: none is blocked

	by      *popper
	count   int
	bytes   int
	offsets []message.QueueOffset
	entries []queue.Entry
}

// PoppedPart is the messages of one queue.
type PoppedPart struct {
	Kind  PopKind
	Queue int32
	Count int32 // so often they were popped before; in order only
	Void  bool  // it does not count: the messages are still there

	from    message.QueueOffset // the group's offset before
	at, end int                 // in offsets and entries
}

// Count is how many messages there are.
func (g *Popped) Count() int { return g.count }

// Topic is the one that was asked for.
func (g *Popped) Topic() []byte { return g.by.names[PopTopic] }

// Offsets are those of a part's messages.
func (g *Popped) Offsets(i int) []message.QueueOffset { return g.offsets[g.Parts[i].at:g.Parts[i].end] }

// popping is a request whose names are looked up and checked.
type popping struct {
	*PopRequest
	split  *split
	rivals []*filter.Filter
	held   bool // it has stopped in the queue at hand for one of them
	group  *group.Group
	dest   *destination
	filter filter.Filter
	by     *popper
	got    *Popped
	cold   error // why a queue could not be looked at
}

// checkPop checks a request in the order of the protocol.
func (p *Pass) checkPop(r *PopRequest) (q popping, err error) {
	q.PopRequest = r
	if p.conf.Permission&permRead == 0 {
		return q, refuse(NoPermission, "the broker[%s] pop message is forbidden", p.conf.Name)
	}
	if r.Max > MaxPop {
		return q, refuse(InvalidParameter, "the broker[%s] pop message's num is greater than %d: maxMsgNums is %d", p.conf.Name, MaxPop, r.Max)
	}
	if r.Invisible < 0 || r.Invisible > maxInvisible {
		return q, refuse(InvalidParameter, "invisibleTime is %d ms, 0 to %d (a month) are possible", r.Invisible, int64(maxInvisible))
	}
	if q.dest = p.find(r.Topic); q.dest == nil {
		return q, refuse(TopicNotFound, "topic[%s] not exist, apply first please!", r.Topic)
	}
	if q.dest.queues.Light() {
		return q, refuse(Unsupported, "%s is a light queue: those are pulled, not popped", r.Topic)
	}
	if q.dest.topic.Compacted() {
		return q, refuse(Unsupported, "topic %s keeps the newest message of each key (cleanup.policy=COMPACTION): such topics are pulled, not popped", r.Topic)
	}
	if !q.dest.topic.Readable() {
		return q, refuse(NoPermission, "the topic[%s] peeking message is forbidden", r.Topic)
	}
	if r.QueueID >= q.dest.topic.ReadQueues {
		return q, refuse(InvalidQueue, "queueId[%d] is illegal, topic:[%s] topicConfig.readQueueNums:[%d]", r.QueueID, r.Topic, q.dest.topic.ReadQueues)
	}
	if q.group = p.b.groups.Get(r.Group); q.group == nil {
		if p.mayCreateGroup(string(r.Group)) {
			return q, ErrNewGroup
		}
		return q, refuse(GroupNotFound, "subscription group [%s] does not exist, apply first please!", r.Group)
	}
	if !q.group.ConsumeEnable {
		return q, refuse(NoPermission, "subscription group no permission, %s", r.Group)
	}
	if q.group.Forbids(r.Topic) {
		return q, refuse(NoPermission, "the consumer group[%s] is forbidden for topic[%s]", r.Group, r.Topic)
	}
	if len(r.Expression) > 0 && (string(r.Expression) != "*" || !filter.IsTag(r.ExpressionType)) {
		q.filter, err = p.b.parse(r.ExpressionType, r.Expression)
	}
	q.rivals = p.rivals(&q)
	return q, err
}

// maxInvisible bounds the time for which popped messages, and the log that has them, are held.
const maxInvisible = 30 * 24 * 60 * 60 * 1000

// Pop looks for messages, in the queues of the topic and of the group's retry topics of it, and puts into the pass's batch that the group has
// them: the answer may leave once the batch is done. What it gives is to be given back with Spare. ErrNewGroup: make the group and pop again;
// another ErrCold: call WarmPop, and pop again. An empty result may be waited for, see ParkPop.
func (p *Pass) Pop(r *PopRequest) (*Popped, error) {
	q, err := p.checkPop(r)
	if err != nil {
		return nil, err
	}
	if err := p.checkPopper(q.group.Name, q.dest.topic.Name); err != nil {
		return nil, err
	}
	q.by = p.b.poppers.find(r.Group, r.Topic)
	return p.pop(&q)
}

// retryTurn is how often a pop looks at the retry topics first: one in so many. The others look there when the topic has not filled them.
const retryTurn = 5

func (p *Pass) pop(q *popping) (*Popped, error) {
	q.got = p.popped()
	*q.got = Popped{
		Time: p.b.now(), Invisible: q.Invisible, Order: q.Order, by: q.by,
		Parts: q.got.Parts[:0], offsets: q.got.offsets[:0], entries: q.got.entries[:0],
	}
	w := q.by
	w.mu.Lock()
	w.turn++
	retryFirst := w.turn%retryTurn == 0
	if retryFirst && !q.Order {
		p.popTopic(q, PopRetryV2)
		p.popTopic(q, PopRetryV1)
	}
	p.popTopic(q, PopTopic)
	if !retryFirst && !q.Order {
		p.popTopic(q, PopRetryV2)
		p.popTopic(q, PopRetryV1)
	}
	w.mu.Unlock()
	if q.got.count == 0 && q.cold != nil {
		p.Spare(q.got)
		return nil, q.cold
	}
	if q.got.count > 0 && q.Only == Take {
		p.pickedOf, p.pickedFor = q.dest.topic, q.group
		p.countGot(q.got.count, q.got.bytes)
	}
	return q.got, nil
}

// full says whether the answer takes no more.
func (q *popping) full(p *Pass) bool {
	return q.got.count >= max(int(q.Max), 1) || q.got.bytes >= p.conf.MaxPullBytes
}

// popTopic takes messages of a topic until the answer is full. The queues take turns in being the first.
func (p *Pass) popTopic(q *popping, kind PopKind) {
	if q.full(p) {
		return
	}
	d := q.dest
	if kind != PopTopic {
		if d = p.find(q.by.names[kind]); d == nil {
			return
		}
	}
	c := &p.command
	c.Items, p.popPlaces = c.Items[:0], p.popPlaces[:0]
	before := len(q.got.Parts)
	switch n := min(d.topic.ReadQueues, int32(len(d.queues.Queues))); {
	case n <= 0:
	case kind == PopTopic && q.QueueID >= 0:
		p.popQueue(q, kind, d, q.QueueID)
	default:
		for i, first := int32(0), rand.Int32N(n); i < n && !q.full(p); i++ {
			p.popQueue(q, kind, d, (first+i)%n)
		}
	}
	if len(q.got.Parts) == before || q.Only != Take {
		return
	}
	c.Group, c.Topic, c.Time, c.Invisible = q.group.Name, d.topic.Name, q.got.Time, q.Invisible
	c.Order, c.Attempt, c.Count = q.Order, "", 0
	if q.Order {
		c.Attempt, c.Count = string(q.Attempt), q.got.Parts[before].Count
	}
	p.batch.Command(c)
}

// popQueue takes messages of one queue.
func (p *Pass) popQueue(q *popping, kind PopKind, d *destination, id int32) {
	from := d.queues.Queues[id]
	c := q.by.cursor(kind, id)
	at := c.next
	if c.flying == 0 {
		at = p.b.offsets.Of(q.Group, d.name).At(id)
	}
	if at == from.End() && !q.Order {
		return
	}
	if c.broken || q.Order && c.flying > 0 {
		q.got.Rest++ // there is something, and it is not known yet who has it
		return
	}
	if q.Order {
		if o, ok := p.b.pops.InOrder(q.Group, d.name, id); ok {
			p.popAgain(q, kind, d, id, at, &o)
			return
		}
	}
	start, err := p.popStart(q, kind, from, at)
	if err != nil {
		q.cold = err
		return
	}
	if start >= from.End() {
		return
	}
	if q.Only == Ask {
		q.got.More = true
		return
	}
	if !q.Order && p.b.pops.Out(q.Group, d.name, id) >= p.conf.MaxPopped {
		q.got.Rest += int64(from.End() - start)
		q.got.Full = true
		return
	}
	next, err := p.pick4Pop(q, d, from, c, start)
	if err != nil {
		q.cold = err
		return
	}
	q.got.Rest += int64(from.End() - next)
	n := len(q.got.offsets)
	last := 0
	if k := len(q.got.Parts); k > 0 {
		last = q.got.Parts[k-1].end
	}
	if n == last {
		q.got.More = q.got.More || next < from.End() && !q.held
		if c.flying == 0 && next > at && q.Only == Take {
			p.forward(q.group.Name, committed{q.group.Name, d.topic.Name, id}, next) // nothing there was for the group
		}
		return
	}
	p.give(q, kind, id, at, next, last)
	if q.Only != Take {
		return
	}
	if !q.Order {
		c.next = next
	}
	c.flying++
	if q.split != nil { // others may have stopped in front of these
		q.by.waiters.NotifyAll()
	}
}

// popStart is the first offset to look at where a group's offset is at.
func (p *Pass) popStart(q *popping, kind PopKind, from *queue.Queue, at message.QueueOffset) (message.QueueOffset, error) {
	low, high := from.Min(), from.End()
	switch {
	case at > high: // it is from another topic with this name
		return low, nil
	case at != offset.None:
		return max(at, low), nil
	case kind != PopTopic || !q.FromEnd || high == 0:
		return low, nil
	case low == 0:
		var first [1]queue.Entry
		if _, err := from.Read(0, first[:]); err != nil {
			return 0, ErrCold
		}
		if p.b.mustBeYoung(first[0]) == nil {
			return 0, nil
		}
	}
	return max(high-1, low), nil
}

// pick4Pop appends the messages from an offset on that are for the group, as many as there is room for, and returns where to go on.
func (p *Pass) pick4Pop(q *popping, d *destination, from *queue.Queue, c *cursor, start message.QueueOffset) (next message.QueueOffset, err error) {
	got := q.got
	room := max(int(q.Max), 1) - got.count
	if a := c.ahead; a != nil {
		if a.covers(start, q) {
			q.held = start == a.next
			return got.takeAhead(a, start, room, p.conf.MaxPullBytes, q.Order), nil
		}
		if start >= a.next {
			c.ahead = nil
		}
	}
	look := pull{dest: d, group: q.group, queue: from, filter: q.filter, rivals: q.rivals, offset: start, max: room}
	res := look.bounds()
	if res, err = p.pick(&look, res); err != nil {
		return start, err
	}
	q.held = look.held
	first := message.QueueOffset(-1)
	for _, e := range p.entries {
		if first < 0 {
			first = e.Offset
		}
		if q.Order && e.Offset >= first+64 || got.count > 0 && got.bytes+int(e.Size) > p.conf.MaxPullBytes {
			return e.Offset, nil
		}
		got.take(e)
	}
	return res.Next, nil
}

func (g *Popped) take(e queue.Entry) {
	g.offsets, g.entries = append(g.offsets, e.Offset), append(g.entries, e)
	g.count++
	g.bytes += int(e.Size)
}

// takeAhead takes from what was read of the index before.
func (g *Popped) takeAhead(a *ahead, start message.QueueOffset, room, limit int, order bool) (next message.QueueOffset) {
	first := message.QueueOffset(-1)
	for _, e := range a.entries {
		off := e.Offset
		if off < start {
			continue
		}
		if first < 0 {
			first = off
		}
		if room == 0 || g.count > 0 && g.bytes+int(e.Size) > limit || order && off >= first+64 {
			return off
		}
		g.take(e)
		room--
	}
	return a.next
}

// give makes what was taken of a queue since number at a part of the answer and of the command: runs of 64 offsets at the most.
func (p *Pass) give(q *popping, kind PopKind, id int32, from, next message.QueueOffset, at int) {
	got, c := q.got, &p.command
	got.Parts = append(got.Parts, PoppedPart{Kind: kind, Queue: id, from: from, at: at, end: len(got.offsets)})
	for at < len(got.offsets) {
		item := entry.Popped{Queue: id, From: from, Next: next, Base: got.offsets[at]}
		places := len(p.popPlaces)
		before := entry.Place{}
		for ; at < len(got.offsets) && got.offsets[at] < item.Base+64; at++ {
			item.Bits |= 1 << (got.offsets[at] - item.Base)
			place := entry.Place{Position: got.entries[at].Position, Size: got.entries[at].Size}
			p.popPlaces = entry.AppendPlace(p.popPlaces, before, place)
			before = place
		}
		if at < len(got.offsets) {
			item.Next = got.offsets[at]
		}
		item.Places = p.popPlaces[places:]
		c.Items = append(c.Items, item)
		from = item.Next
	}
}

// AppendPopped appends the records of one part of what was popped, as they are stored. ErrCold, with dst as it was, when memory does not
// have them all.
func (p *Pass) AppendPopped(dst []byte, g *Popped, part int) ([]byte, error) {
	return p.b.appendRecords(dst, g.entries[g.Parts[part].at:g.Parts[part].end], true)
}

// ReadPopped is AppendPopped for what has to come from the disk, within the budget of such reads.
func (b *Broker) ReadPopped(ctx context.Context, dst []byte, g *Popped, part int) ([]byte, error) {
	leave, err := b.cold.enter(ctx)
	if err != nil {
		return dst, err
	}
	defer leave()
	start := len(dst)
	if dst, err = b.appendRecords(dst, g.entries[g.Parts[part].at:g.Parts[part].end], false); err != nil {
		return dst, err
	}
	return dst, b.cold.spend(ctx, len(dst)-start)
}

// PopTopic is the topic that a receipt is for: the one that the group pops, or its retry topic of that. Old clients name the first in both cases.
func (p *Pass) PopTopic(group, topic []byte, kind PopKind) []byte {
	if kind == PopTopic || kind >= popKinds || bytes.HasPrefix(topic, []byte(message.RetryPrefix)) {
		return topic
	}
	if g, t := p.b.groups.Get(group), p.b.topics.Get(topic); g == nil || t == nil || p.checkPopper(g.Name, t.Name) != nil { // nobody has popped them, so nothing is kept
		return topic
	}
	return p.b.poppers.find(group, topic).names[kind]
}

// popped is an empty answer.
func (p *Pass) popped() *Popped {
	n := len(p.sparePops)
	if n == 0 {
		return &Popped{}
	}
	g := p.sparePops[n-1]
	p.sparePops = p.sparePops[:n-1]
	return g
}

// Spare gives back what Pop gave.
func (p *Pass) Spare(g *Popped) {
	g.by = nil
	p.sparePops = append(p.sparePops, g)
}
