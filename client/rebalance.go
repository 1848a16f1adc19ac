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

// rebalance computes which queues are assigned to the member, stops consuming those that it has lost, and starts consuming the new ones. An
// error means that the rebalance is incomplete, and the caller should retry soon.
func (m *groupMember) rebalance(ctx context.Context) error {
	var missing []error
	m.waitedForHandover = false
	fresh, count := map[*cluster.Route][]Queue{}, 0
	for topic := range m.subs {
		r, mine, err := m.topicAssignment(ctx, topic)
		if err != nil {
			missing = append(missing, err)
			continue
		}
		m.revokeQueues(topic, mine)
		fresh[r] = m.unstartedQueues(mine)
		count += len(fresh[r])
	}
	// Divide the BufferTotal limit among all queues, including the new ones, before the first new queue starts fetching.
	m.fetcher.SetOwned(len(m.allAssignedQueues()) + count)
	for r, queues := range fresh {
		missing = append(missing, m.startQueues(ctx, r, queues))
	}
	if m.o.broadcast && m.kind == protocol.ConsumePassively && m.subs[message.RetryTopic(m.group)] == nil {
		missing = append(missing, m.rebalanceBroadcastRetryQueues(ctx, fresh))
	}
	return errors.Join(missing...)
}

// topicAssignment returns the route of a topic, and the topic's queues that are assigned to the member.
func (m *groupMember) topicAssignment(ctx context.Context, topic string) (*cluster.Route, []Queue, error) {
	r, err := m.c.routes.Existing(ctx, topic)
	if err != nil {
		return nil, nil, err
	}
	if len(r.Read) == 0 {
		m.c.routes.MarkStale(r.Topic) // look the route up again next time, because the topic may be created at any moment
		return nil, nil, fmt.Errorf("consume %s: %w", m.c.o.ns.Unwrap(r.Topic), ErrNoQueue)
	}
	queues := toPublicQueues(topic, r.Read)
	if !m.o.broadcast {
		m.origin.PinAwaited(ctx, r)
		queues, err = m.computeAssignment(ctx, r, queues)
	}
	return r, queues, err
}

// computeAssignment returns the member's share of a topic's queues, as assigned by a broker or computed from the group's member list.
func (m *groupMember) computeAssignment(ctx context.Context, r *cluster.Route, queues []Queue) ([]Queue, error) {
	var problems []error
	var last *cluster.Broker
	for _, p := range r.Read { // brokers may briefly disagree about the group's members, so use only the first that responds
		if p.Broker == last {
			continue
		}
		last = p.Broker
		ask := m.assignByStrategy
		if m.o.byServer && !message.IsRetryTopic(r.Topic) {
			ask = m.assignByBroker
		}
		mine, err := ask(ctx, last, r.Topic, queues)
		if err == nil {
			return mine, m.ensureHeartbeats(ctx, r)
		}
		problems = append(problems, err)
	}
	return nil, errors.Join(problems...)
}

// ensureHeartbeats ensures that every broker of a topic has received a heartbeat with the member's subscription.
func (m *groupMember) ensureHeartbeats(ctx context.Context, r *cluster.Route) error {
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

// assignByStrategy fetches the group's member list from a broker, and returns the queues that the Balance strategy assigns to this member.
func (m *groupMember) assignByStrategy(ctx context.Context, b *cluster.Broker, topic string, queues []Queue) ([]Queue, error) {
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

// assignByBroker asks a broker which queues are assigned to the member.
func (m *groupMember) assignByBroker(ctx context.Context, b *cluster.Broker, topic string, queues []Queue) ([]Queue, error) {
	assigned, err := m.remote.Assignment(ctx, b, topic, m.o.messageModel())
	return slices.DeleteFunc(slices.Clone(queues), func(q Queue) bool {
		return !slices.ContainsFunc(assigned, func(a protocol.MessageQueue) bool { return a.BrokerName == q.Broker && int(a.QueueId) == q.ID })
	}), err
}

// toPublicQueues converts internal queue locations to the public Queue type.
func toPublicQueues(topic string, locations []cluster.QueueLocation) []Queue {
	queues := make([]Queue, len(locations))
	for i, p := range locations {
		queues[i] = Queue{Topic: topic, Broker: p.Name, ID: int(p.ID)}
	}
	return queues
}

func toProtocolQueue(q Queue) protocol.MessageQueue {
	return protocol.MessageQueue{Topic: q.Topic, BrokerName: q.Broker, QueueId: int32(q.ID)}
}

// revokeQueues stops consuming the queues of a topic that are not in mine, the member's new assignment. Their offsets are committed in the
// background.
func (m *groupMember) revokeQueues(topic string, mine []Queue) {
	var lost []*assignedQueue
	m.mu.Lock()
	for key, l := range m.assignedQueues {
		if key.Topic == topic && !slices.ContainsFunc(mine, func(q Queue) bool { return toProtocolQueue(q) == key }) {
			lost = append(lost, l)
			// Stop delivering the queue's messages at once, because from now on the application can no longer Seek in this queue.
			l.fetched.Stop()
			l.revoked.Store(true)
			m.revokedQueues[key] = l
			delete(m.assignedQueues, key)
		}
	}
	m.mu.Unlock()
	for _, l := range lost {
		m.markQueueDraining(l)
		m.c.o.log.Info("a queue goes to another member of the group", "group", m.c.o.ns.Unwrap(m.group), "queue", l.queue)
		m.running.Go(func() {
			if err := l.stopAndCommit(); err != nil {
				m.c.o.log.Warn("cannot commit a queue that was given away: its last messages may come again", "queue", l.queue, "error", err)
			}
			m.mu.Lock()
			defer m.mu.Unlock()
			if m.revokedQueues[l.location.Key] == l {
				delete(m.revokedQueues, l.location.Key)
			}
		})
	}
}

// unstartedQueues returns the queues in mine that the member is not consuming yet.
func (m *groupMember) unstartedQueues(mine []Queue) []Queue {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(mine), func(q Queue) bool { return m.assignedQueues[toProtocolQueue(q)] != nil })
}

// queueHandoverDelay is how long a member waits before it consumes a newly assigned queue, so that the previous owner can finish and commit
// its messages. Messages that are still uncommitted then are delivered twice. A short delay is enough, because servers notify all members
// of a rebalance at the same time. Ordered queues use locks instead, and need no delay.
const queueHandoverDelay = 200 * time.Millisecond

// awaitQueueHandover gives the previous owners of newly assigned queues time to commit. It waits at most once in each rebalance.
func (m *groupMember) awaitQueueHandover(ctx context.Context) error {
	// Test m.subs first. Puller.Assign, which has no subscriptions, calls this method on the application's goroutine, but only the
	// rebalancing goroutine may read waitedForHandover and alone.
	if len(m.subs) == 0 || m.waitedForHandover || m.alone || m.o.ordered || m.o.broadcast {
		return nil
	}
	m.waitedForHandover = true
	period.Sleep(ctx, queueHandoverDelay)
	return ctx.Err()
}

// startQueues starts consuming the newly assigned queues.
func (m *groupMember) startQueues(ctx context.Context, r *cluster.Route, mine []Queue) error {
	var problems []error
	for _, q := range m.unstartedQueues(mine) {
		if err := m.awaitQueueHandover(ctx); err != nil {
			return err
		}
		if err := m.startQueue(ctx, r, q); err != nil {
			problems = append(problems, fmt.Errorf("begin with %v: %w", q, err))
		}
	}
	return errors.Join(problems...)
}

// startQueue starts consuming one newly assigned queue.
func (m *groupMember) startQueue(ctx context.Context, r *cluster.Route, q Queue) error {
	key := toProtocolQueue(q)
	switch {
	case q.Topic != r.Topic || !r.Reads(q.Broker, q.ID): // a custom Balance strategy may return a queue that does not exist
		return ErrNoQueue
	case m.isQueueDraining(key):
		return errors.New("its last handler is still at work")
	}
	m.mu.Lock()
	before := m.revokedQueues[key]
	m.mu.Unlock()
	// If the queue was revoked and is now assigned again, make the old assignment's final commit first, so that it cannot overwrite a
	// commit of the new assignment.
	if before != nil && !m.o.ordered {
		if err := before.commitFinalOffset(); err != nil {
			m.c.o.log.Warn("cannot commit a queue that was given away: its last messages may come again", "queue", before.queue, "error", err)
		}
	}
	l := newAssignedQueue(m, m.remote.Queue(m.c.routes.Broker(q.Broker), key.Topic, key.QueueId))
	err := l.lockAndSetStartOffset(ctx)
	m.mu.Lock()
	if m.assignedQueues == nil {
		err = ErrClosed
	}
	if err == nil && m.assignedQueues[key] == nil { // if the assignment lists a queue twice, the queue is consumed only once
		m.assignedQueues[key] = l
	} else {
		l.stopAndCancel()
	}
	m.mu.Unlock()
	l.fetched.Pull()
	return err
}
