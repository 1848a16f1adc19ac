package origin

import (
	"context"
	"errors"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/client/internal/backoff"
	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/client/internal/group"
	"github.com/metaqio/metaq/client/internal/progress"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/message"
)

// From is where a group begins in a queue in which it has no offset.
type From int

// The positions at which a group can begin.
const (
	Default From = iota // as RocketMQ: the oldest message of a young topic, else the end
	First
	Last
	Time
)

// Options describe a member.
type Options struct {
	Progress  *progress.Store
	From      From
	At        time.Time // the start time, if From is Time
	Broadcast bool
	Joined    time.Time // when the member was made
}

// Origin is the moment at which a member was made, with the ends of its queues at that moment.
type Origin struct {
	Options
	m    *group.Member
	time time.Time

	mu      sync.Mutex // guards the recording of end offsets; afterwards only the rebalancing goroutine writes
	awaited []string   // topics that were not there, until the group's start in them is committed
	// By topic, if the name servers answered, and by broker: where the queues ended, or nil if the broker did not tell.
	ends map[string]map[*cluster.Broker][]int64
}

// New creates an Origin without contacting a server.
func New(m *group.Member, o Options) *Origin {
	return &Origin{Options: o, m: m, time: o.Joined, ends: map[string]map[*cluster.Broker][]int64{}}
}

// clockSlack is how far the clock of a broker that gets a topic later may lag behind the client's.
const clockSlack = time.Minute

// RecordEndOffsets records the end offsets of the topics' queues. Everything sent after it returns comes after the origin.
func (o *Origin) RecordEndOffsets(ctx context.Context, topics iter.Seq[string]) {
	if o.From != Last && (o.From != Default || !o.Broadcast) {
		return
	}
	o.time = time.UnixMilli(o.Joined.UnixMilli() + 1) // brokers count milliseconds: in this one, nothing was sent before the call
	ctx, cancel := context.WithTimeout(ctx, o.m.Timeout)
	defer cancel()
	var asking sync.WaitGroup
	for topic := range topics {
		if !message.IsRetryTopic(topic) {
			asking.Go(func() { o.recordTopicEnds(ctx, topic) })
		}
	}
	asking.Wait()
	_ = o.Progress.Flush()                // the next commit tries again, and tells
	period.Sleep(ctx, time.Until(o.time)) // when ctx ends, that time has come, or the member is closed
}

func (o *Origin) recordTopicEnds(ctx context.Context, topic string) {
	counts := map[*cluster.Broker]int32{}
	r, err := o.m.Routes.Fresh(ctx, topic)
	switch {
	case err == nil:
		for _, p := range slices.Concat(r.Read, r.Write) {
			counts[p.Broker] = max(counts[p.Broker], p.ID+1)
		}
	case !errors.Is(err, cluster.ErrNoTopic):
		o.m.Log.Warn("cannot ask where a topic ends; a new group begins by the time", "topic", o.m.Namespace.Unwrap(topic), "error", err)
		return
	}
	byBroker := map[*cluster.Broker][]int64{}
	var asking sync.WaitGroup
	for b, n := range counts {
		asking.Go(func() {
			queues := make([]group.Queue, n)
			for id := range n {
				queues[id] = o.m.Queue(b, topic, id)
			}
			ends, err := endsOf(ctx, queues)
			if err == nil && !r.Template {
				err = o.pin(ctx, queues, ends)
			}
			if err != nil && !errors.Is(ctx.Err(), context.Canceled) {
				o.m.Log.Warn("cannot note yet where a new group begins", "topic", o.m.Namespace.Unwrap(topic), "broker", b.Name, "error", err)
			}
			o.mu.Lock()
			defer o.mu.Unlock()
			byBroker[b] = ends
		})
	}
	asking.Wait()
	o.mu.Lock()
	defer o.mu.Unlock()
	o.ends[topic] = byBroker
	if r == nil || r.Template {
		o.awaited = append(o.awaited, topic)
	}
}

// endsOf asks where the queues of a topic at one broker end.
func endsOf(ctx context.Context, queues []group.Queue) ([]int64, error) {
	ends := make([]int64, len(queues))
	err := forAll(queues, func(q group.Queue) (err error) {
		ends[q.Name.ID], err = q.End(ctx)
		return err
	})
	if err != nil {
		return nil, err
	}
	return ends, nil
}

// pin commits the ends of those queues in which the group has no offset, so that they count as well for members that are made later. Queue 0 is looked at
// first and committed last: if it has an offset, the group is not new, and queues without one were added while it was away.
func (o *Origin) pin(ctx context.Context, queues []group.Queue, ends []int64) error {
	first, err := o.storedByElders(ctx, queues[0])
	if err != nil {
		return err
	}
	one := func(q group.Queue) error {
		at, err := o.Progress.Get(ctx, q, false)
		switch {
		case err != nil || at >= 0:
			return err
		case first >= 0 && o.Progress.File != nil:
			at, err = q.Earliest(ctx)
		case first >= 0 || o.From == Default:
			at, err = o.Progress.Get(ctx, q, true)
		}
		if err != nil {
			return err
		}
		if at < 0 {
			at = ends[q.Name.ID]
		}
		return o.Progress.Set(ctx, q, at)
	}
	if err := forAll(queues[1:], one); err != nil {
		return err
	}
	return one(queues[0])
}

// storedByElders reads the committed offset, but leaves older members a moment to commit their origin: they may have waited for the topic, and
// look for it again now that we have joined.
func (o *Origin) storedByElders(ctx context.Context, q group.Queue) (int64, error) {
	for until := time.Now().Add(o.m.Timeout / 3); ; {
		at, err := o.Progress.Get(ctx, q, false)
		if err != nil || at >= 0 || o.Broadcast || time.Now().After(until) {
			return at, err
		}
		if ids, err := o.m.Members(ctx, q.Broker); err != nil || len(ids) < 2 {
			return at, err
		}
		if !period.Sleep(ctx, backoff.First) {
			return at, ctx.Err()
		}
	}
}

// PinAwaited commits this member's start offsets in all queues of a newly appeared topic, also those of other members, because younger
// members would begin later.
func (o *Origin) PinAwaited(ctx context.Context, r *cluster.Route) {
	i := slices.Index(o.awaited, r.Topic)
	if i < 0 {
		return
	}
	for _, p := range slices.Backward(r.Read) { // queue 0 last, see pin
		q := o.m.Queue(p.Broker, r.Topic, p.ID)
		at, err := o.Progress.Get(ctx, q, false)
		if err == nil && at < 0 {
			if at, err = o.atOrigin(ctx, q); err == nil {
				err = o.Progress.Set(ctx, q, at)
			}
		}
		if err != nil {
			o.m.Log.Debug("cannot note yet where a new group begins", "queue", q.Name, "error", err)
			return
		}
	}
	o.awaited = slices.Delete(o.awaited, i, i+1)
}

// queuesAtOnce is about how many queues a broker is asked at a time.
const queuesAtOnce = 32

// forAll asks about queues side by side, until that fails.
func forAll(queues []group.Queue, ask func(group.Queue) error) error {
	for some := range slices.Chunk(queues, queuesAtOnce) {
		errs := make([]error, len(some))
		var asking sync.WaitGroup
		for i, q := range some {
			asking.Go(func() { errs[i] = ask(q) })
		}
		asking.Wait()
		if err := errors.Join(errs...); err != nil {
			return err
		}
	}
	return nil
}

// Start finds out where to begin: at the committed offset, or where a new group is to begin. committed says that the store has that offset.
func (o *Origin) Start(ctx context.Context, q group.Queue) (at int64, committed bool, err error) {
	at, err = o.Progress.Get(ctx, q, o.From == Default)
	switch {
	case err != nil, at == 0: // which servers also say without having stored it
	case at > 0:
		committed = true
	case q.Retries() && !o.Progress.Keeps(): // a broadcast member without progress would repeat the retries of its earlier runs
		at, err = q.At(ctx, o.Joined.Add(-clockSlack))
	case q.Retries() || o.From == First:
		at, err = q.Earliest(ctx)
	case o.From == Time:
		at, err = q.At(ctx, o.At)
	default:
		at, err = o.atOrigin(ctx, q)
		committed = err == nil && o.Progress.Set(ctx, q, at) == nil // whoever has the queue next has another origin; after a failure the next commit tells
	}
	return at, committed, err
}

// atOrigin is the offset of the first message that was sent after the member was made.
func (o *Origin) atOrigin(ctx context.Context, q group.Queue) (int64, error) {
	brokers, asked := o.ends[q.Key.Topic]
	ends, had := brokers[q.Broker]
	switch {
	case q.Name.ID < len(ends):
		return ends[q.Name.ID], nil
	case ends != nil: // the queue is new
		return q.Earliest(ctx)
	case asked && !had: // the topic is new at this broker, or that was away with old messages
		return q.At(ctx, o.time.Add(-clockSlack))
	}
	return q.At(ctx, o.time)
}
