package popping

import (
	"errors"
	"math/rand/v2"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/match"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/filter"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/group"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// Request asks to lease messages, which no other member of the group then gets for a while. The slices are kept only while Pop runs.
type Request struct {
	Group, Topic []byte
	QueueID      int32 // negative: any
	Max          int32
	Invisible    int64         // ms until unacknowledged messages are redelivered
	Wait         time.Duration // how long to wait when there is nothing; 0 = not at all
	FromEnd      bool          // where a new group begins, unless the topic is young
	// Expression filters; empty: everything matches.
	ExpressionType, Expression []byte
	Order                      bool   // queue by queue, one batch after the other
	Attempt                    []byte // names a request in order, which may be repeated
	Only                       Only
	// Renew has the gateway's session extend the lease, by Invisible at a time, until the client settles the message.
	Renew bool
	// ByMessageGroup delivers each message group in order; a blocked message group does not block the others. A repeated Attempt gets the
	// same messages, and with RepeatOnly no others.
	ByMessageGroup, RepeatOnly bool
	// WorkQueue delivers the lowest offsets that have no lease, so a returned message keeps its place and blocks no other. It excludes a
	// filter, Order, Attempt and Subscriber.
	WorkQueue bool `cbor:",omitempty"`
	// Subscriber, if set, is the ID of a client that receives its lite topics below Topic. Only a blocking receive serves that.
	Subscriber string
	// Member is the ID of a gRPC client. Its calls may come through several connections and nodes.
	Member string
	// ByCommand says that one of MetaQ's commands receives.
	ByCommand bool `cbor:",omitempty"`
	// Worker says that the consumer has no connection, so the group's other pops leave it its messages for a while.
	Worker bool `cbor:",omitempty"`

	Client    *clients.Client // set by the broker
	Exclusive bool            // set by the broker for gRPC: the request is refused while members pull the topic, and follows a FIFO group
}

var commandsOnly = map[string]string{entry.AttributeCommandsOnly: "true"}

// GroupAttributes returns those that the request asks for if it creates its group. They must not be changed.
func (r *Request) GroupAttributes() map[string]string {
	if r.ByCommand {
		return commandsOnly
	}
	return nil
}

// Only selects whether a pop leases messages, or only looks at them.
type Only byte

// The modes of a pop.
const (
	Take Only = iota // leases messages
	Peek             // shows messages that a pop would give
	Ask              // tells in Popped.More whether there are any, in order or not; a filter is not looked at
)

// MaxPop is how many messages a pop may ask for.
const MaxPop = 32

// attempt is the working state of one pop, whose names are resolved and checked.
type attempt struct {
	*Request
	admitted        admission.AdmittedRead // zero while the request is only prepared
	split           *clients.Split
	workers         *workerList
	rivals          []*filter.Filter
	stoppedForRival bool // the scan of the current queue has stopped at a message for a rival
	group           *group.Group
	dest            *store.Topic
	filter          filter.Filter
	by              *popper
	got             *Popped
	cold            error // why a queue could not be looked at

	end       message.QueueOffset // of what it may take of the queue at hand, if positive
	max       int                 // messages that the answer may have
	asked     bool                // the read gates have been asked
	noRetries bool                // the read gates allow no retries
	headsOnly bool                // one message of each message group, because the client processes an answer in parallel

	ranked     bool // see priority.go
	unfinished bool // a queue may have more for it than it took
}

// oneGroup reports whether the answer may have only one message group.
func (q *attempt) oneGroup() bool { return q.Renew && !q.headsOnly && !q.WorkQueue }

// checkPop checks a request in the order of the protocol.
func (p *Pass) checkPop(r *Request) (q attempt, err error) {
	q.Request, q.max = r, max(int(r.Max), 1)
	if p.tx.Config.Permission&config.PermRead == 0 {
		return q, refusal.New(refusal.NoPermission, "the broker[%s] pop message is forbidden", p.tx.Config.Name)
	}
	if limit := r.MaxMessages(); r.Max > limit {
		return q, refusal.New(refusal.InvalidParameter, "the broker[%s] pop message's num is greater than %d: maxMsgNums is %d", p.tx.Config.Name, limit, r.Max)
	}
	if r.WorkQueue && (r.Order || len(r.Expression)+len(r.Attempt)+len(r.Subscriber) > 0) {
		return q, refusal.New(refusal.InvalidParameter, "a pop of a work queue has no filter, no order of queues, no attempt ID and no lite topics")
	}
	r.ByMessageGroup = r.ByMessageGroup || r.WorkQueue
	if r.Invisible < 0 || r.Invisible > maxInvisible {
		return q, refusal.New(refusal.InvalidParameter, "invisibleTime is %d ms, 0 to %d (a month) are possible", r.Invisible, int64(maxInvisible))
	}
	if q.dest = p.tx.Find(r.Topic); q.dest == nil {
		return q, refusal.Missing(refusal.TopicNotFound, "topic[%s] not exist, apply first please!", r.Topic)
	}
	if q.dest.Queues.Light() && r.Subscriber == "" {
		return q, refusal.New(refusal.Unsupported, "%s is a light queue: those are pulled, not popped", r.Topic)
	}
	if q.dest.Config.Compacted() {
		return q, refusal.New(refusal.Unsupported, "topic %s keeps the newest message of each key (cleanup.policy=COMPACTION): such topics are pulled, not popped", r.Topic)
	}
	if q.dest.Queues.CreatedCompacted() { // an acknowledgement would release the record that the queue keeps
		return q, refusal.New(refusal.Unsupported, "topic %s was created with cleanup.policy=COMPACTION: such topics are pulled, not popped", r.Topic)
	}
	if !q.dest.Config.Readable() {
		return q, refusal.New(refusal.NoPermission, "the topic[%s] peeking message is forbidden", r.Topic)
	}
	if r.QueueID >= q.dest.Config.ReadQueues {
		return q, refusal.New(refusal.InvalidQueue, "queueId[%d] is illegal, topic:[%s] topicConfig.readQueueNums:[%d]", r.QueueID, r.Topic, q.dest.Config.ReadQueues)
	}
	if err := p.tx.Admit(nil, admission.Use, admission.Resource{Kind: admission.Group, Name: r.Group, Topic: r.Topic}); err != nil {
		return q, err
	}
	if q.group = p.store.Groups.Get(r.Group); q.group == nil {
		if p.tx.Config.MayCreateGroup(string(r.Group)) {
			return q, store.ErrNewGroup
		}
		return q, refusal.Missing(refusal.GroupNotFound, "subscription group [%s] does not exist, apply first please!", r.Group)
	}
	if p.store.MustEstablish(q.group, r.GroupAttributes()) {
		return q, store.ErrNewGroup
	}
	if r.Exclusive && r.Subscriber == "" && (q.group.Orderly || clients.OrdersTopic(&q.group.Group, &q.dest.Config.Topic)) {
		r.ByMessageGroup, q.headsOnly = true, r.Renew && !q.group.Orderly // a node that has just started may not know the group yet
	}
	if !q.group.ConsumeEnable {
		return q, refusal.New(refusal.NoPermission, "subscription group no permission, %s", r.Group)
	}
	if q.group.Forbids(r.Topic) {
		return q, refusal.New(refusal.NoPermission, "the consumer group[%s] is forbidden for topic[%s]", r.Group, r.Topic)
	}
	if len(r.Expression) > 0 && (string(r.Expression) != "*" || !filter.IsTag(r.ExpressionType)) {
		q.filter, err = p.clients.ParseFilter(r.ExpressionType, r.Expression)
	}
	return q, err
}

// maxInvisible limits the invisible time, in ms, and thus how long leased messages pin the log.
const maxInvisible = 30 * 24 * 60 * 60 * 1000

// Pop finds messages in the topic's queues and in the group's retry topics for it, and adds their leases to the pass's batch. The answer
// may be sent once the batch is done, and the result has to be recycled with Recycle. After ErrNewGroup, create the group and pop again;
// after another ErrCold, call [Service.Warm] and pop again. After an empty result the pop may wait; see Park.
func (p *Pass) Pop(admitted admission.AdmittedRead, r *Request) (*Popped, error) {
	q, err := p.checkPop(r)
	if err != nil {
		return nil, err
	}
	q.admitted = admitted
	if err := p.checkPopper(q.group.Name, q.dest.Config.Name); err != nil {
		return nil, err
	}
	if r.Exclusive {
		if err := p.checkExclusive(q.group.Name, q.dest.Config.Name); err != nil {
			return nil, err
		}
	}
	q.by = p.poppers.find(r.Group, r.Topic)
	p.findRivals(&q)
	return p.pop(&q)
}

func (p *Pass) pop(q *attempt) (*Popped, error) {
	q.got = p.popped()
	*q.got = Popped{
		Time: p.store.Now(), Invisible: q.Invisible, Order: q.Order, by: q.by, store: p.store, takes: q.Only == Take,
		Parts: q.got.Parts[:0], offsets: q.got.offsets[:0], entries: q.got.entries[:0],
	}
	w := q.by
	w.recordUse(q.Request, q.got.Time)
	q.got.signals = w.signals.Load()
	if served, err := p.popFIFO(q); err != nil {
		p.Recycle(q.got)
		return nil, err
	} else if served {
		return p.counted(q), nil
	}
	w.mu.Lock()
	w.popCount++
	q.ranked = q.byPriority() && q.drawRanked()
	if q.ranked && q.FromEnd && q.Only == Take && q.QueueID < 0 {
		p.commitStartOffsets(q)
	}
	retryFirst := p.retriesFirst(q)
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
		p.Recycle(q.got)
		return nil, q.cold
	}
	return p.counted(q), nil
}

// counted adds an answer to the metrics, and reports it to the read gates.
func (p *Pass) counted(q *attempt) *Popped {
	if q.got.count > 0 && q.Only == Take {
		q.got.probe = p.gets.Count(q.dest.Config.Name, q.group.Name, q.got.count, q.got.bytes)
		q.admitted.Delivered(p.asReader(q), q.got.asDelivery())
	}
	return q.got
}

// full reports whether the answer takes no more.
func (q *attempt) full(p *Pass) bool {
	return q.got.count >= q.max || q.got.bytes >= p.tx.Config.MaxPullBytes || q.ranked && q.unfinished
}

// findTopic returns one of the topics that a popper reads, or nil. If a group is named group_topic, the retry topic of that name is its own.
func (p *Pass) findTopic(by *popper, kind Kind) *store.Topic {
	d := p.tx.Find(by.names[kind])
	if d != nil && kind == PopRetryV1 && p.store.Groups.Get(d.Name[len(message.RetryPrefix):]) != nil {
		return nil
	}
	return d
}

// popTopic takes messages of a topic until the answer is full. The first queue rotates from pop to pop, unless the pop is by priority.
func (p *Pass) popTopic(q *attempt, kind Kind) {
	if q.full(p) {
		return
	}
	d := q.dest
	if kind != PopTopic {
		if d = p.findTopic(q.by, kind); d == nil {
			return
		}
	}
	c := &p.command
	c.Items, p.locations = c.Items[:0], p.locations[:0]
	before := len(q.got.Parts)
	switch n := min(d.Config.ReadQueues, int32(len(d.Queues.Queues))); {
	case n <= 0:
	case kind == PopTopic && q.QueueID >= 0:
		p.popQueue(q, kind, d, q.QueueID)
	case q.ranked:
		for i := int32(0); i < n && !q.full(p); i++ {
			p.popQueue(q, kind, d, p.queueByUrgency(i, n))
		}
	default:
		for i, first := int32(0), rand.Int32N(n); i < n && !q.full(p); i++ {
			p.popQueue(q, kind, d, (first+i)%n)
		}
	}
	if len(q.got.Parts) == before || q.Only != Take {
		return
	}
	c.Group, c.Topic, c.Time, c.Invisible = q.group.Name, d.Config.Name, q.got.Time, q.Invisible
	c.Order, c.Attempt, c.Count = q.Order, "", 0
	if q.Order {
		p.commandInOrder(q, q.got.Parts[before:])
	} else {
		p.tx.Batch.Command(c)
	}
}

// popQueue takes messages of one queue.
func (p *Pass) popQueue(q *attempt, kind Kind, d *store.Topic, id int32) {
	from := d.Queues.Queues[id]
	c := q.by.cursor(kind, id)
	at := c.next
	if c.inFlight == 0 {
		at = p.store.Offsets.Of(q.Group, d.Name).At(id)
	}
	if at == from.StableEnd() && !q.Order {
		return
	}
	if c.broken || q.Order && (c.inFlight > 0 || p.pops.FIFO(q.Group, d.Name, id) != nil) {
		q.got.Rest++ // there is something, and it is not known yet who has it
		return
	}
	if q.Order {
		if o, ok := p.pops.InOrder(q.Group, d.Name, id); ok {
			p.popAgain(q, kind, d, id, at, &o)
			return
		}
	}
	start, err := p.popStart(q, kind, from, at)
	if err != nil {
		q.cold, q.unfinished = err, true
		return
	}
	if start >= from.StableEnd() || !p.beforeBarrier(q, kind, from, start) || !p.passesGates(q) || q.noRetries && kind != PopTopic {
		p.beginEmpty(q, kind, id, at, start)
		return
	}
	if q.Only == Ask {
		q.got.More = true
		return
	}
	if !q.Order && p.pops.Out(q.Group, d.Name, id) >= p.tx.Config.MaxPopped {
		q.got.Rest += int64(from.StableEnd() - start)
		q.got.Full = true
		return
	}
	next, err := p.pick(q, from, c, start)
	if err != nil {
		q.cold, q.unfinished = err, errors.Is(err, store.ErrCold)
		return
	}
	q.got.Rest += int64(from.StableEnd() - next)
	q.unfinished = next < from.StableEnd() && !q.stoppedForRival
	n := len(q.got.offsets)
	last := 0
	if k := len(q.got.Parts); k > 0 {
		last = q.got.Parts[k-1].end
	}
	if n == last {
		q.got.More = q.got.More || q.unfinished
		if c.inFlight == 0 && next > at && q.Only == Take {
			p.passOver(q.group.Name, d.Config.Name, id, next)
		}
		return
	}
	p.addToAnswer(q, kind, id, at, next, last)
	if q.Only != Take {
		return
	}
	if !q.Order {
		c.next = next
	}
	c.inFlight++
	if p.hasRivals(q) { // others may have stopped in front of these
		q.by.waiters.NotifyAll()
	}
}

// passOver commits an offset to skip messages that the group's filter has rejected. It ends a pending reset first, because the log ignores
// commits until then.
func (p *Pass) passOver(group, topic string, id int32, next message.QueueOffset) {
	if t := p.store.Offsets.Named(group, topic); t.Pending(id) {
		p.tx.Batch.Command(&entry.ResetOffsets{Group: group, Topic: topic, Items: []entry.QueueAt{{Queue: id, Offset: t.At(id)}}, Actor: entry.ActorTold})
		t.AnnounceResetEnd(id)
	}
	p.tx.Forward(group, topic, id, next)
}

// beginEmpty commits where a group without an offset starts in a queue that gives nothing now, so that it is not new there when messages arrive.
func (p *Pass) beginEmpty(q *attempt, kind Kind, id int32, at, start message.QueueOffset) {
	if at == offset.None && kind == PopTopic && q.Only == Take && q.by.cursor(kind, id).inFlight == 0 {
		p.tx.Forward(q.group.Name, q.dest.Config.Name, id, start)
	}
}

// popStart returns the first offset to examine, for a group whose committed offset is at.
func (p *Pass) popStart(q *attempt, kind Kind, from *queue.Queue, at message.QueueOffset) (message.QueueOffset, error) {
	low, high := from.Min(), from.End()
	switch {
	case at > high: // it is from another topic with this name
		return low, nil
	case at != offset.None:
		return max(at, low), nil
	case kind != PopTopic || !q.FromEnd || high == 0:
		return low, nil
	case from.Indexed() == 0:
		var first [1]queue.Entry
		if _, err := from.Read(0, first[:]); err != nil {
			return 0, store.ErrCold
		}
		if p.store.MustBeYoung(first[0]) == nil {
			return 0, nil
		}
	}
	return max(high-1, low), nil
}

// scanFrom leaves out what retention has given up: its segment may be gone already, and then no lease could keep the record.
func (p *Pass) scanFrom(q *attempt, from *queue.Queue, start message.QueueOffset, limit int) match.Scan {
	scan := match.Scan{Group: q.group.Name, Queue: from, Filter: q.filter, Rivals: q.rivals, Offset: start, End: q.end, Max: limit}
	if !from.Archived() {
		scan.Start = from.Topic().Start()
	}
	return scan
}

// pick appends the group's messages from an offset on, as many as fit into the answer, and returns the offset at which to continue.
func (p *Pass) pick(q *attempt, from *queue.Queue, c *cursor, start message.QueueOffset) (next message.QueueOffset, err error) {
	got := q.got
	p.scan = p.scanFrom(q, from, start, q.max-got.count)
	if a := c.ahead; a != nil {
		if a.covers(from, start, q) {
			q.stoppedForRival = start == a.next
			return got.takeAhead(a, &p.scan, p.tx.Config.MaxPullBytes, q.Order), nil
		}
		if start >= a.next {
			c.ahead = nil
		}
	}
	if next, err = p.picker.Pick(&p.scan); err != nil {
		return start, err
	}
	q.stoppedForRival = p.scan.LeftToOther
	first := message.QueueOffset(-1)
	for _, e := range p.picker.Entries {
		if first < 0 {
			first = e.Offset
		}
		if q.Order && e.Offset >= first+64 || got.count > 0 && got.bytes+int(e.Size) > p.tx.Config.MaxPullBytes {
			return e.Offset, nil
		}
		got.take(e)
	}
	return next, nil
}

// addToAnswer adds the messages taken from a queue, from index at on, to the answer and to the command, in runs of at most 64 offsets.
func (p *Pass) addToAnswer(q *attempt, kind Kind, id int32, from, next message.QueueOffset, at int) {
	got, c := q.got, &p.command
	got.Parts = append(got.Parts, Part{Kind: kind, Queue: id, from: from, at: at, end: len(got.offsets)})
	for at < len(got.offsets) {
		item := entry.Popped{Queue: id, From: from, Next: next, Base: got.offsets[at]}
		locations := len(p.locations)
		before := entry.Location{}
		for ; at < len(got.offsets) && got.offsets[at] < item.Base+64; at++ {
			item.Bits |= 1 << (got.offsets[at] - item.Base)
			location := entry.Location{Position: got.entries[at].Position, Size: got.entries[at].Size}
			p.locations = entry.AppendLocation(p.locations, before, location)
			before = location
		}
		if at < len(got.offsets) {
			item.Next = got.offsets[at]
		}
		item.Places = p.locations[locations:]
		c.Items = append(c.Items, item)
		from = item.Next
	}
}

// Clone copies a request with everything that it refers to.
func (r *Request) Clone() *Request {
	own := *r
	for _, b := range []*[]byte{&own.Group, &own.Topic, &own.ExpressionType, &own.Expression, &own.Attempt} {
		*b = append([]byte(nil), *b...)
	}
	return &own
}

// checkPopper is CheckSubscription for a pop, which takes memory for a while also when it finds nothing.
func (p *Pass) checkPopper(group, topic string) error {
	s, limit := p.Service, p.tx.Config.MaxSubscriptions
	if s.poppers.count.Load() >= int64(limit) && s.poppers.look(group, topic) == nil && s.store.Offsets.Named(group, topic) == nil {
		return store.TooManySubscriptions(group, topic, limit)
	}
	return s.store.CheckSubscription(group, topic)
}
