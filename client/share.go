package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// share finds out which queues are ours, gives away those that are not any more, and begins with the new ones. An error says that something was
// missing, so that it has to be done again soon.
func (m *member) share(ctx context.Context) error {
	var missing []error
	m.waited = false
	fresh, count := map[*cluster.Route][]Queue{}, 0
	for topic := range m.subs {
		r, mine, err := m.shareTopic(ctx, topic)
		if err != nil {
			missing = append(missing, err)
			continue
		}
		m.giveAway(topic, mine)
		fresh[r] = m.unknown(mine)
		count += len(fresh[r])
	}
	m.fetcher.SetOwned(len(m.all()) + count) // before the first new one fills its buffer
	for r, queues := range fresh {
		missing = append(missing, m.take(ctx, r, queues))
	}
	if m.o.broadcast && m.kind == protocol.ConsumePassively && m.subs[message.RetryTopic(m.group)] == nil {
		missing = append(missing, m.shareRetries(ctx, fresh))
	}
	return errors.Join(missing...)
}

// shareTopic gives the queues of a topic that are ours.
func (m *member) shareTopic(ctx context.Context, topic string) (*cluster.Route, []Queue, error) {
	r, err := m.c.routes.Existing(ctx, topic)
	if err != nil {
		return nil, nil, err
	}
	if len(r.Read) == 0 {
		m.c.routes.Doubt(r.Topic) // somebody may make it now
		return nil, nil, fmt.Errorf("consume %s: %w", m.c.o.ns.Unwrap(r.Topic), ErrNoQueue)
	}
	queues := queuesOf(topic, r.Read)
	if !m.o.broadcast {
		m.origin.PinAwaited(ctx, r)
		queues, err = m.mine(ctx, r, queues)
	}
	return r, queues, err
}

// mine gives those of the queues that are ours.
func (m *member) mine(ctx context.Context, r *cluster.Route, queues []Queue) ([]Queue, error) {
	var problems []error
	var last *cluster.Broker
	for _, p := range r.Read { // brokers do not see each other's members at once: the first that answers counts
		if p.Broker == last {
			continue
		}
		last = p.Broker
		ask := m.members
		if m.o.byServer && !message.IsRetryTopic(r.Topic) {
			ask = m.assignment
		}
		mine, err := ask(ctx, last, r.Topic, queues)
		if err == nil {
			return mine, m.greetAll(ctx, r)
		}
		problems = append(problems, err)
	}
	return nil, errors.Join(problems...)
}

// greetAll makes sure that all brokers of a topic know that we consume it.
func (m *member) greetAll(ctx context.Context, r *cluster.Route) error {
	var last *cluster.Broker
	var problems []error
	for _, p := range r.Read {
		if p.Broker != last {
			last = p.Broker
			_, err := last.Greeted(ctx)
			problems = append(problems, err)
		}
	}
	return errors.Join(problems...)
}

// members has our rule choose, by the members that a broker knows.
func (m *member) members(ctx context.Context, b *cluster.Broker, topic string, queues []Queue) ([]Queue, error) {
	ids, err := m.remote.Members(ctx, b)
	if err != nil {
		return nil, err
	}
	if !slices.Contains(ids, m.c.id) {
		return nil, fmt.Errorf("broker %s does not know yet that %s consumes %s", b.Name, m.c.id, topic)
	}
	m.alone = len(ids) == 1
	return m.o.balance(m.c.id, ids, queues), nil
}

// assignment asks a broker which queues are ours.
func (m *member) assignment(ctx context.Context, b *cluster.Broker, topic string, queues []Queue) ([]Queue, error) {
	assigned, err := m.remote.Assignment(ctx, b, topic, m.o.model())
	return slices.DeleteFunc(slices.Clone(queues), func(q Queue) bool {
		return !slices.ContainsFunc(assigned, func(a protocol.MessageQueue) bool { return a.BrokerName == q.Broker && int(a.QueueId) == q.ID })
	}), err
}

// queuesOf are places as the application sees them.
func queuesOf(topic string, places []cluster.Place) []Queue {
	queues := make([]Queue, len(places))
	for i, p := range places {
		queues[i] = Queue{Topic: topic, Broker: p.Name, ID: int(p.ID)}
	}
	return queues
}

func queueKey(q Queue) protocol.MessageQueue {
	return protocol.MessageQueue{Topic: q.Topic, BrokerName: q.Broker, QueueId: int32(q.ID)}
}

// giveAway ends the lanes of a topic that are not ours any more.
func (m *member) giveAway(topic string, mine []Queue) {
	var lost []*lane
	m.mu.Lock()
	for key, l := range m.lanes {
		if key.Topic == topic && !slices.ContainsFunc(mine, func(q Queue) bool { return queueKey(q) == key }) {
			lost = append(lost, l)
			l.fetched.Stop() // who cannot seek any more must not get what is behind, either
			l.ceded.Store(true)
			m.parting[key] = l
			delete(m.lanes, key)
		}
	}
	m.mu.Unlock()
	for _, l := range lost {
		m.hold(l)
		m.c.o.log.Info("a queue goes to another member of the group", "group", m.c.o.ns.Unwrap(m.group), "queue", l.queue)
		m.running.Go(func() {
			if err := l.leave(); err != nil {
				m.c.o.log.Warn("cannot commit a queue that was given away: its last messages may come again", "queue", l.queue, "error", err)
			}
			m.mu.Lock()
			defer m.mu.Unlock()
			if m.parting[l.place.Key] == l {
				delete(m.parting, l.place.Key)
			}
		})
	}
}

// unknown gives those of our queues that we have not begun with.
func (m *member) unknown(mine []Queue) []Queue {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(mine), func(q Queue) bool { return m.lanes[queueKey(q)] != nil })
}

// handOverTime is how long we let other members finish with queues that are ours now, and commit them: what they have not committed by then comes
// twice. Servers tell them at the same time as us. Locks of ordered queues make that certain, and take no time.
const handOverTime = 200 * time.Millisecond

// handOver waits for the others, once for all queues that are shared at a time.
func (m *member) handOver(ctx context.Context) error {
	if len(m.subs) == 0 || m.waited || m.alone || m.o.ordered || m.o.broadcast { // first: who was assigned queues does not share, and has no say in the others
		return nil
	}
	m.waited = true
	period.Sleep(ctx, handOverTime)
	return ctx.Err()
}

// take begins with the queues that are new.
func (m *member) take(ctx context.Context, r *cluster.Route, mine []Queue) error {
	var problems []error
	for _, q := range m.unknown(mine) {
		if err := m.handOver(ctx); err != nil {
			return err
		}
		if err := m.takeQueue(ctx, r, q); err != nil {
			problems = append(problems, fmt.Errorf("begin with %v: %w", q, err))
		}
	}
	return errors.Join(problems...)
}

func (m *member) takeQueue(ctx context.Context, r *cluster.Route, q Queue) error {
	key := queueKey(q)
	switch {
	case q.Topic != r.Topic || !r.Reads(q.Broker, q.ID): // a rule of the application may say anything
		return ErrNoQueue
	case m.isHeld(key):
		return errors.New("its last handler is still at work")
	}
	m.mu.Lock()
	before := m.parting[key]
	m.mu.Unlock()
	if before != nil && !m.o.ordered { // it is back already: the old lane must not commit after the new one
		if err := before.commitLast(); err != nil {
			m.c.o.log.Warn("cannot commit a queue that was given away: its last messages may come again", "queue", before.queue, "error", err)
		}
	}
	l := newLane(m, m.remote.Queue(m.c.routes.Broker(q.Broker), key.Topic, key.QueueId))
	err := l.begin(ctx)
	m.mu.Lock()
	if m.lanes == nil {
		err = ErrClosed
	}
	if err == nil && m.lanes[key] == nil { // a queue that is named twice is read once
		m.lanes[key] = l
	} else {
		l.end()
	}
	m.mu.Unlock()
	l.fetched.Pull()
	return err
}
