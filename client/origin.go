package client

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/client/internal/backoff"
	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// origin is the moment at which a member was made, for queues that begin with "what is sent from now on". They become ours later, maybe much later, and
// their end at that time would leave out what came in between.
type origin struct {
	time time.Time

	mu      sync.Mutex // for mark; afterwards only who shares the queues changes anything
	awaited []string   // topics that were not there, until the group's start in them is committed
	// By topic, if the name servers answered, and by broker: where the queues ended, or nil if the broker did not tell.
	ends map[string]map[*cluster.Broker][]int64
}

// clockSlack is how far the clock of a broker may be behind ours that gets a topic later.
const clockSlack = time.Minute

// mark notes the origin of m.
func (m *member) mark() {
	o := &m.origin
	o.time, o.ends = m.joined, map[string]map[*cluster.Broker][]int64{}
	if m.o.start.at != startLast && (m.o.start.at != startDefault || !m.o.broadcast) {
		return
	}
	o.time = time.UnixMilli(m.joined.UnixMilli() + 1) // brokers count milliseconds: in this one, nothing was sent before the call
	ctx, cancel := context.WithTimeout(m.ctx, m.c.o.timeout)
	defer cancel()
	var asking sync.WaitGroup
	for topic := range m.subs {
		if !message.IsRetryTopic(topic) {
			asking.Go(func() { m.markTopic(ctx, topic) })
		}
	}
	asking.Wait()
	_ = m.file.Write()                    // the next commit tries again, and tells
	period.Sleep(ctx, time.Until(o.time)) // when ctx ends, that time has come, or m is closed
}

func (m *member) markTopic(ctx context.Context, topic string) {
	queues := map[*cluster.Broker]int32{}
	r, err := m.c.routes.Fresh(ctx, topic)
	switch {
	case err == nil:
		for _, p := range slices.Concat(r.Read, r.Write) {
			queues[p.Broker] = max(queues[p.Broker], p.ID+1)
		}
	case !errors.Is(err, ErrNoTopic):
		m.c.o.log.Warn("cannot ask where a topic ends; a new group begins by the time", "topic", m.c.o.ns.Unwrap(topic), "error", err)
		return
	}
	o, byBroker := &m.origin, map[*cluster.Broker][]int64{}
	var asking sync.WaitGroup
	for b, n := range queues {
		asking.Go(func() {
			lanes := make([]*lane, n)
			for id := range n {
				lanes[id] = newLane(m, protocol.MessageQueue{Topic: topic, BrokerName: b.Name, QueueId: id}, b)
			}
			ends, err := endsOf(ctx, lanes)
			if err == nil && !r.Template {
				err = pin(ctx, lanes, ends)
			}
			if err != nil && m.ctx.Err() == nil {
				m.c.o.log.Warn("cannot note yet where a new group begins", "topic", m.c.o.ns.Unwrap(topic), "broker", b.Name, "error", err)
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
func endsOf(ctx context.Context, lanes []*lane) ([]int64, error) {
	ends := make([]int64, len(lanes))
	err := forAll(lanes, func(l *lane) (err error) {
		ends[l.queue.ID], err = l.bound(ctx)
		return err
	})
	if err != nil {
		return nil, err
	}
	return ends, nil
}

// pin commits the ends of those queues in which the group has no offset, so that they count as well for members that are made later. Queue 0 is looked at
// first and committed last: if it has an offset, the group is not new, and queues without one were added while it was away.
func pin(ctx context.Context, lanes []*lane, ends []int64) error {
	m := lanes[0].m
	first, err := lanes[0].storedByElders(ctx)
	if err != nil {
		return err
	}
	one := func(l *lane) error {
		at, err := l.stored(ctx, false)
		switch {
		case err != nil || at >= 0:
			return err
		case first >= 0 && m.file != nil:
			at, err = l.earliest(ctx)
		case first >= 0 || m.o.start.at == startDefault:
			at, err = l.stored(ctx, true)
		}
		if err != nil {
			return err
		}
		if at < 0 {
			at = ends[l.queue.ID]
		}
		return l.store(ctx, at)
	}
	if err := forAll(lanes[1:], one); err != nil {
		return err
	}
	return one(lanes[0])
}

// storedByElders is stored, but leaves older members a moment to commit their origin: they may have waited for the topic, and look for it again now that
// we have joined.
func (l *lane) storedByElders(ctx context.Context) (int64, error) {
	for until := time.Now().Add(l.m.c.o.timeout / 3); ; {
		at, err := l.stored(ctx, false)
		if err != nil || at >= 0 || l.m.o.broadcast || time.Now().After(until) {
			return at, err
		}
		if ids, err := l.m.memberIDs(ctx, l.b); err != nil || len(ids) < 2 {
			return at, err
		}
		if !period.Sleep(ctx, backoff.First) {
			return at, ctx.Err()
		}
	}
}

// pinAwaited commits our origin in all queues of a topic that has appeared, whoever gets them: younger members would begin later.
func (m *member) pinAwaited(ctx context.Context, r *cluster.Route) {
	i := slices.Index(m.origin.awaited, r.Topic)
	if i < 0 {
		return
	}
	for _, p := range slices.Backward(r.Read) { // queue 0 last, see pin
		l := newLane(m, protocol.MessageQueue{Topic: r.Topic, BrokerName: p.Name, QueueId: p.ID}, p.Broker)
		at, err := l.stored(ctx, false)
		if err == nil && at < 0 {
			if at, err = l.atOrigin(ctx); err == nil {
				err = l.store(ctx, at)
			}
		}
		if err != nil {
			m.c.o.log.Debug("cannot note yet where a new group begins", "queue", l.queue, "error", err)
			return
		}
	}
	m.origin.awaited = slices.Delete(m.origin.awaited, i, i+1)
}

// queuesAtOnce is about how many queues a broker is asked at a time.
const queuesAtOnce = 32

// forAll asks about queues side by side, until that fails.
func forAll(lanes []*lane, ask func(*lane) error) error {
	for some := range slices.Chunk(lanes, queuesAtOnce) {
		errs := make([]error, len(some))
		var asking sync.WaitGroup
		for i, l := range some {
			asking.Go(func() { errs[i] = ask(l) })
		}
		asking.Wait()
		if err := errors.Join(errs...); err != nil {
			return err
		}
	}
	return nil
}

// start finds out where to begin: at the committed offset, or where a new group is to begin.
func (l *lane) start(ctx context.Context) (int64, error) {
	from := &l.m.o.start
	if from.own != nil {
		at, known, err := from.own(ctx, l.queue)
		if err == nil && known && at < 0 {
			err = invalid("FromOwn: offset %d is less than 0", at)
		}
		if known || err != nil {
			return at, err
		}
	}
	at, err := l.stored(ctx, from.at == startDefault)
	switch {
	case err != nil, at == 0: // which servers also say without having stored it
		return at, err
	case at > 0:
		l.committed = at
		return at, nil
	case l.retries() && l.m.file == nil && !l.m.onServer(): // a broadcast member without progress would repeat the retries of its earlier runs
		return l.at(ctx, l.m.joined.Add(-clockSlack))
	case l.retries() || from.at == startFirst:
		return l.earliest(ctx)
	case from.at == startTime:
		return l.at(ctx, from.time)
	}
	at, err = l.atOrigin(ctx)
	if err == nil && l.store(ctx, at) == nil { // whoever has the queue next has another origin; after a failure the next commit tells
		l.committed = at
	}
	return at, err
}

// atOrigin is the offset of the first message that was sent after the member was made.
func (l *lane) atOrigin(ctx context.Context) (int64, error) {
	o := &l.m.origin
	brokers, asked := o.ends[l.key.Topic]
	ends, had := brokers[l.b]
	switch {
	case l.queue.ID < len(ends):
		return ends[l.queue.ID], nil
	case ends != nil: // the queue is new
		return l.earliest(ctx)
	case asked && !had: // the topic is new at this broker, or that was away with old messages
		return l.at(ctx, o.time.Add(-clockSlack))
	}
	return l.at(ctx, o.time)
}
