package broker

import (
	"container/heap"
	"context"
	"errors"
	"time"

	"github.com/metaqio/metaq/internal/entry"
	"github.com/metaqio/metaq/internal/shard"
	"github.com/metaqio/metaq/internal/view/offset"
	"github.com/metaqio/metaq/internal/view/queue"
	"github.com/metaqio/metaq/internal/waiters"
	"github.com/metaqio/metaq/message"
)

// popWait is the part of a Waiting that is about a pop.
type popWait struct {
	r      PopRequest // with names of its own
	by     *popper
	queues []waiters.Waiter // one in the list of each queue; the Waiting itself is in the popper's
	until  time.Time        // the request's deadline; that of the Waiting may be sooner, because a queue is blocked until then
}

// Clone copies a request with everything that it refers to.
func (r *PopRequest) Clone() PopRequest {
	own := *r
	for _, b := range []*[]byte{&own.Group, &own.Topic, &own.ExpressionType, &own.Expression, &own.Attempt} {
		*b = append([]byte(nil), *b...)
	}
	return own
}

// ParkPop lets the request of a Pop wait that gave nothing. It reports false when too many wait already.
func (p *Pass) ParkPop(r *PopRequest, got *Popped, reply any) (*Waiting, bool) {
	if !p.mayPark() {
		return nil, false
	}
	w := &Waiting{Reply: reply, client: r.Client, pop: &popWait{r: r.Clone(), by: got.by, until: time.Now().Add(r.Wait)}}
	w.Notify = func() { p.waits.notify(w) }
	w.setPopDeadline(got, p.b.now())
	heap.Push(&p.waits.deadlines, w)
	p.waits.setNext()
	p.watchDeadlines()
	got.by.waits(max(r.QueueID, -1), 1)
	got.by.waiters.Park(&w.Waiter)
	d := p.find(r.Topic)
	queues := d.queues.Queues[:min(int(d.topic.ReadQueues), len(d.queues.Queues))]
	if r.QueueID >= 0 {
		queues = queues[r.QueueID : r.QueueID+1]
	}
	w.pop.queues = make([]waiters.Waiter, len(queues))
	for i, q := range queues {
		w.pop.queues[i].Notify = w.Notify
		q.Waiters.Park(&w.pop.queues[i])
	}
	return w, true
}

// Bytes is how many the messages have.
func (g *Popped) Bytes() int { return g.bytes }

// Pops says whether it is a pop of a group that waits.
func (w *Waiting) Pops(group string) bool { return w.pop != nil && string(w.pop.r.Group) == group }

// setPopDeadline is when the pop is looked at again though nothing arrives.
func (w *Waiting) setPopDeadline(got *Popped, now int64) {
	w.deadline = w.pop.until
	if got.Blocked != 0 {
		if free := time.Now().Add(time.Duration(max(got.Blocked-now, 0)+1) * time.Millisecond); free.Before(w.deadline) {
			w.deadline = free
		}
	}
}

// leave takes a waiting pop out of all lists.
func (w *popWait) leave() {
	w.by.waits(max(w.r.QueueID, -1), -1)
	for i := range w.queues {
		w.queues[i].Leave()
	}
}

// popWaiting looks again for a waiting pop. over is false when it goes on waiting.
func (p *Pass) popWaiting(w *Waiting) (got *Popped, over bool, err error) {
	got, err = p.Pop(&w.pop.r)
	if errors.Is(err, ErrCold) { // the client is to ask again at once, and is served beside the passes then
		got, err = p.askAgain(w), nil
	}
	if err != nil || got.count > 0 || got.More || got.Full || !time.Now().Before(w.pop.until) {
		p.end(w)
		return got, true, err
	}
	w.setPopDeadline(got, p.b.now())
	heap.Fix(&p.waits.deadlines, w.index)
	p.waits.setNext()
	p.Spare(got)
	return nil, false, nil
}

// askAgain is an answer without messages, although there may be some.
func (p *Pass) askAgain(w *Waiting) *Popped {
	got := p.popped()
	*got = Popped{Time: p.b.now(), Invisible: w.pop.r.Invisible, Order: w.pop.r.Order, More: true, by: w.pop.by}
	return got
}

// aheadEntries is how much of a queue's index is read at once for pops.
const aheadEntries = 4096

// WarmPop reads what a Pop needs that was not in memory, for one queue at least. Then the pop is to be tried again, in a pass.
func (b *Broker) WarmPop(ctx context.Context, r *PopRequest) error {
	leave, err := b.cold.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	p := b.coldPass()
	look, err := p.lookColdPop(r)
	if err != nil || look == nil {
		return err
	}
	if look.unplaced {
		at, err := b.ColdOffset(string(look.pull.dest.name), look.pull.queue.ID())
		if err != nil {
			at = look.high - 1
		}
		return b.do(ctx, &entry.CommitOffsets{Group: string(r.Group), Topic: string(look.pull.dest.name), Items: []entry.QueueAt{{Queue: look.pull.queue.ID(), Offset: at}}})
	}
	found := make([]queue.Entry, min(aheadEntries, int(look.high-look.pull.offset)))
	n, err := look.stored.Read(look.pull.offset, found)
	if err != nil {
		return err
	}
	a, err := p.chooseAhead(look, found[:n], r)
	if err != nil {
		return err
	}
	look.by.mu.Lock()
	look.by.cursor(look.kind, look.pull.queue.ID()).ahead = a
	look.by.mu.Unlock()
	return b.cold.spend(ctx, p.scanned)
}

// coldPop is a queue whose index, or whose records as far as a filter needs them, are not in memory.
type coldPop struct {
	pull     pull
	by       *popper
	kind     PopKind
	high     message.QueueOffset
	stored   queue.Stored
	unplaced bool // the group has no offset, and its first one depends on how old the queue's first message is
}

// lookColdPop finds the first queue that a pop cannot look at in memory; nil: there is none any more.
func (p *Pass) lookColdPop(r *PopRequest) (*coldPop, error) {
	p.b.shard.RLock()
	defer p.b.shard.RUnlock()
	p.batch, p.conf = &shard.Batch{}, p.b.conf.Load()
	q, err := p.checkPop(r)
	if err != nil {
		return nil, err
	}
	by := p.b.poppers.find(r.Group, r.Topic)
	by.mu.Lock()
	defer by.mu.Unlock()
	for kind := range popKinds {
		d := p.find(by.names[kind])
		if d == nil || kind != PopTopic && r.Order {
			continue
		}
		for id := range min(d.topic.ReadQueues, int32(len(d.queues.Queues))) {
			if kind == PopTopic && r.QueueID >= 0 && r.QueueID != id {
				continue
			}
			from, c := d.queues.Queues[id], by.cursor(kind, id)
			at := c.next
			if c.flying == 0 {
				at = p.b.offsets.Of(r.Group, d.name).At(id)
			}
			look := &coldPop{by: by, kind: kind, high: from.End(), stored: from.Stored(), pull: pull{dest: d, group: q.group, queue: from, filter: q.filter, rivals: q.rivals, role: role{split: q.split}}}
			start, err := p.popStart(&q, kind, from, at)
			if err != nil {
				look.unplaced = at == offset.None
				return look, nil
			}
			look.pull.offset = start
			if start >= from.End() || c.ahead != nil && c.ahead.covers(start, &q) {
				continue
			}
			var one [1]queue.Entry
			if _, err := from.Read(start, one[:]); err != nil || !q.filter.All() {
				return look, nil
			}
		}
	}
	return nil, nil
}

func (a *ahead) covers(start message.QueueOffset, q *popping) bool {
	return a.begin <= start && (start < a.next || a.held && start == a.next) && a.split == q.split && a.filter == string(q.ExpressionType)+string(q.Expression)
}

// chooseAhead picks what a pop wants of index entries, which may take the disk.
func (p *Pass) chooseAhead(look *coldPop, found []queue.Entry, r *PopRequest) (*ahead, error) {
	start := look.pull.offset
	a := &ahead{begin: start, next: start, filter: string(r.ExpressionType) + string(r.Expression), split: look.pull.role.split, entries: found}
	if len(found) > 0 {
		a.next = found[len(found)-1].Offset + 1
	} else if look.pull.queue.Sparse() {
		a.next = look.stored.End()
	}
	if look.pull.filter.All() {
		return a, nil
	}
	look.pull.max = len(found)
	res := PullResult{Max: a.next}
	conf := *p.conf
	conf.MaxPullBytes = 1 << 30
	p.conf = &conf
	if err := p.choose(&look.pull, &res, found, false); err != nil {
		return nil, err
	}
	a.next, a.entries, a.held = res.Next, p.entries, look.pull.held
	return a, nil
}
