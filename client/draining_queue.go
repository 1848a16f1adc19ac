package client

import "github.com/metaqio/metaq/internal/transport/protocol"

// An ordered queue has one handler at a time in the whole group, even if the queue is reassigned or its lock is lost while a handler
// ignores its context. The queue is then retained until the handler returns: its lock is renewed, and this client does not restart
// consuming it.

// drainingQueueKey identifies a queue that is retained until its handler returns.
type drainingQueueKey struct {
	group string
	key   protocol.MessageQueue
}

// markQueueDraining reserves an ordered queue for its running handler after the queue's assignment has ended. releaseRetained undoes it.
func (m *groupMember) markQueueDraining(l *assignedQueue) {
	if !m.o.ordered {
		return
	}
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	m.c.draining[drainingQueueKey{m.group, l.location.Key}] = l
}

// drainingQueues returns the queues that m retains for running handlers. The caller holds the client's mu.
func (m *groupMember) drainingQueues() (assignedQueues []*assignedQueue) {
	for _, l := range m.c.draining {
		if l.m == m {
			assignedQueues = append(assignedQueues, l)
		}
	}
	return assignedQueues
}

// isQueueDraining reports whether a handler still runs on a queue that this client has given up or lost, even a handler of a closed consumer.
func (m *groupMember) isQueueDraining(key protocol.MessageQueue) bool {
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	return m.c.draining[drainingQueueKey{m.group, key}] != nil
}

// unlockQueueIfDrained unlocks a retained queue, unless a handler still runs; the last handler to return calls it again. When its last queue is
// released, a closed member leaves the group.
func (m *groupMember) unlockQueueIfDrained(l *assignedQueue) {
	l.unlockAfterLastHandler.Store(true)
	if l.runningHandlers.Load() > 0 {
		return
	}
	m.remote.Unlock(&l.lock) // unlock first: once the entry is deleted, this client may lock the queue again
	c, id := m.c, drainingQueueKey{m.group, l.location.Key}
	c.mu.Lock()
	if c.draining[id] == l {
		delete(c.draining, id)
	}
	last := m.leavePending && len(m.drainingQueues()) == 0
	if last {
		m.leavePending = false
	}
	next := c.members[m.group]
	c.mu.Unlock()
	if next != nil {
		next.requestRebalance()
	}
	if last {
		close(m.released)
		if next == nil {
			m.unregisterFromBrokers()
		}
	}
}

// commitAndUnlock commits and releases a retained queue when the last handler that outlived the grace period has returned.
func (l *assignedQueue) commitAndUnlock() {
	if err := l.commitFinalOffset(); err != nil {
		l.m.c.o.log.Warn("cannot commit what a late handler has done: it comes again", "queue", l.queue, "error", err)
	}
	l.m.unlockQueueIfDrained(l)
}
