package forwarder

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/broker/transfer/routed"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

// queue forwards one source queue during one term. Only its goroutine uses the fields, unless a comment says otherwise.
type queue struct {
	*shard
	id    routed.Source
	index routed.Queue
	wake  chan struct{}

	progress  progress         // its Next is that of the last checkpoint
	bindings  []*graph.Binding // that have a start, the oldest first
	main      cursor
	links     map[routed.Topic]*link
	unsettled map[*link]struct{} // those with cursors, saved cursors or ended epochs

	inherited offset          // earlier leaders may have sent copies up to here
	synced    offset          // the messages before it survive a power cut
	unstored  <-chan struct{} // closed when the epochs are stored; may be nil
	savedAt   time.Time
	dirty     bool // something has moved since then

	status     atomic.Pointer[status] // for any goroutine; nil until the bindings have started
	deliveries panics.Tasks
	mu         sync.Mutex // guards answered
	answered   []*batch
}

func (q *queue) notify() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// run forwards until ctx ends.
func (q *queue) run(ctx context.Context) {
	defer q.deliveries.Wait()
	defer q.index.Watch(q.notify)()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for ctx.Err() == nil {
		if q.round(ctx) {
			continue
		}
		var due <-chan time.Time
		if at := q.nextDue(); !at.IsZero() {
			timer.Reset(time.Until(at))
			due = timer.C
		}
		select {
		case <-ctx.Done():
		case <-q.wake:
		case <-due:
		}
	}
}

// round takes one step with each cursor that can, and reports whether there was one.
func (q *queue) round(ctx context.Context) (worked bool) {
	q.applyAnswers()
	if !time.Now().Before(q.main.retryAt) {
		if err := q.startBindings(ctx); err != nil {
			q.main.wait(err)
		}
	}
	bounds := q.index.Bounds()
	q.fitCursors(bounds)
	if q.main.next >= bounds.Stable {
		q.main.head = head{}
	} else if len(q.bindings) > 0 && !time.Now().Before(q.main.retryAt) {
		worked = true
		q.forward(ctx, []*cursor{&q.main}, bounds.Stable)
	}
	for _, together := range q.readyCursors() {
		worked = true
		q.forward(ctx, together, q.main.next)
	}
	if q.dirty && time.Since(q.savedAt) >= checkpointPeriod {
		q.checkpoint(ctx)
	}
	q.publish()
	return worked
}

// cursors yields the cursors of the targets that are behind.
func (q *queue) cursors(yield func(*cursor) bool) {
	for l := range q.unsettled {
		for _, c := range l.behind {
			if !yield(c) {
				return
			}
		}
	}
}

// readyCursors ends the cursors that have caught up, and groups those that may go on by their offsets.
func (q *queue) readyCursors() (groups [][]*cursor) {
	var ready []*cursor
	now := time.Now()
	for c := range q.cursors {
		switch {
		case c.busy || now.Before(c.retryAt):
		case c.next >= q.main.next:
			delete(c.link.behind, c.shard)
			q.dirty = true
		default:
			ready = append(ready, c)
		}
	}
	slices.SortFunc(ready, func(a, b *cursor) int { return cmp.Compare(a.next, b.next) })
	for i, c := range ready {
		if i == 0 || c.next != ready[i-1].next {
			groups = append(groups, nil)
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], c)
	}
	return groups
}

// nextDue returns when a pause ends or a checkpoint is due; zero if nothing waits for a time.
func (q *queue) nextDue() (at time.Time) {
	consider := func(t time.Time) {
		if at.IsZero() || t.Before(at) {
			at = t
		}
	}
	if q.dirty {
		consider(q.savedAt.Add(checkpointPeriod))
	}
	if !q.main.retryAt.IsZero() {
		consider(q.main.retryAt)
		if !time.Now().Before(q.main.retryAt) { // one more round follows
			q.main.retryAt = time.Time{}
		}
	}
	for c := range q.cursors {
		if !c.busy {
			consider(c.retryAt.Add(time.Nanosecond))
		}
	}
	return at
}

// linkTo returns the link to a topic, which has no epoch if it is new.
func (q *queue) linkTo(topic routed.Topic) *link {
	if q.links[topic] == nil {
		q.links[topic] = &link{topic: topic, key: queueKey(&q.id) + topic.Key(), behind: map[string]*cursor{}, marks: map[string][]routed.Mark{}}
	}
	return q.links[topic]
}

// detach gives a target a cursor of its own.
func (q *queue) detach(l *link, shard string, next offset) *cursor {
	l.behind[shard], q.unsettled[l] = &cursor{link: l, shard: shard, next: next}, struct{}{}
	return l.behind[shard]
}

// beginEpoch ends the link's epoch, and lets all targets of the new one begin at the link's last cursor, or at an earlier offset.
func (q *queue) beginEpoch(l *link, to placement, from offset, above int64) {
	to.Origin = q.originFor(l, &to)
	e := epoch{Number: max(l.current()+1, above+1, q.broker.Records.Now().UnixMicro()), placement: to}
	from = min(from, l.lowest(q.main.next))
	if l.current() != 0 || from < q.main.next {
		e.Ends = &ended{Number: l.current(), Next: q.main.next, Behind: l.positions(), Until: q.index.Bounds().End}
		if l.current() != 0 {
			e.Ends.placement = *l.placer.placement
		}
		for id := range q.progress.Starts {
			e.Ends.Binding = max(e.Ends.Binding, id)
		}
		q.unsettled[l] = struct{}{}
	}
	l.setEpochs(append(l.epochs, e), &q.id)
	clear(l.marks)
	clear(l.behind)
	if from < q.main.next {
		for _, shard := range l.placer.shards {
			q.detach(l, shard, from)
		}
	}
	q.writer.AddLazily(epochTable.Put(l.epochKey(e.Number), e))
	q.unstored, q.dirty = q.writer.Add(l.save()...), true
}

// awaitStored waits for the changes that no copy may overtake. It returns false if ctx ends first.
func (q *queue) awaitStored(ctx context.Context) bool {
	if q.unstored != nil {
		select {
		case <-q.unstored:
			q.unstored = nil
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}

// fitCursors moves the cursors into the bounds of the queue, and counts what the bindings have lost.
func (q *queue) fitCursors(bounds routed.Bounds) {
	lowest := q.main.next
	for c := range q.cursors {
		lowest = min(lowest, c.next)
	}
	if lowest >= bounds.Min && q.main.next <= bounds.End || len(q.bindings) == 0 {
		return
	}
	if t, _ := q.broker.Topic(q.id.Topic.Name); !t.Compacted() {
		q.countLost()
	}
	for _, c := range append(slices.Collect(q.cursors), &q.main) {
		if fitted := min(max(c.next, bounds.Min), bounds.End); fitted != c.next {
			c.next, c.head, q.dirty = fitted, head{}, true
		}
	}
}

func (q *queue) countLost() {
	now, starts := q.snapshot(), maps.Clone(q.progress.Starts)
	for _, b := range q.bindings {
		last, _ := now.lastFor(b, q.destinationsOf(b))
		if _, lost := q.index.Behind(last.next); lost > 0 {
			starts[b.ID] = start{starts[b.ID].Offset, starts[b.ID].Lost + lost, q.broker.Records.Now().UnixMilli()}
			q.opts.Log.Warn("messages were deleted before a binding had forwarded them", "binding", b.Name, "topic", q.id.Topic.Name, "shard", q.id.Shard,
				"queue", q.id.Queue, "messages", lost)
		}
	}
	q.progress.Starts = starts
}
