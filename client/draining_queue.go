package client

import "github.com/metaqio/metaq/internal/transport/protocol"

// An ordered queue must have at most one running handler in the whole group. A handler that ignores its context can still be running after
// its queue was reassigned or the queue's lock was lost. Such a queue is "draining" until the handler returns: this client keeps renewing
// the queue's lock, and does not start consuming the queue again.

// drainingQueueKey identifies an ordered queue that is no longer assigned to a group member, but whose handler may still be running.
type drainingQueueKey struct {
	group string
	key   protocol.MessageQueue
}

// markQueueDraining records that an ordered queue is no longer assigned, but must stay locked until its running handler returns.
// unlockQueueIfDrained removes the record.
func (m *groupMember) markQueueDraining(l *assignedQueue) {
	if !m.o.ordered {
		return
	}
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	m.c.draining[drainingQueueKey{m.group, l.location.Key}] = l
}

// drainingQueues returns the ordered queues that are no longer assigned to m, but stay locked for running handlers. The caller holds
// m.c.mu.
func (m *groupMember) drainingQueues() (assignedQueues []*assignedQueue) {
	for _, l := range m.c.draining {
		if l.m == m {
			assignedQueues = append(assignedQueues, l)
		}
	}
	return assignedQueues
}

// isQueueDraining reports whether a handler from an earlier assignment of an ordered queue is still running in this client. The handler may
// belong to a closed consumer of the same group.
func (m *groupMember) isQueueDraining(key protocol.MessageQueue) bool {
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	return m.c.draining[drainingQueueKey{m.group, key}] != nil
}

// unlockQueueIfDrained unlocks an ordered queue that is no longer assigned. If a handler still runs, the queue stays locked, and the last
// handler to return calls this method again. A closed member leaves the group when its last queue is unlocked.
func (m *groupMember) unlockQueueIfDrained(l *assignedQueue) {
	l.unlockAfterLastHandler.Store(true)
	if l.runningHandlers.Load() > 0 {
		return
	}
	m.remote.Unlock(&l.lock) // unlock before deleting the queue from c.draining, which lets this client lock it again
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

// commitAndUnlock commits the offset of an ordered queue that is no longer assigned, and unlocks the queue. It is called when the queue's
// last handler returns late, after the member has stopped waiting for that handler.
func (l *assignedQueue) commitAndUnlock() {
	if err := l.commitFinalOffset(); err != nil {
		l.m.c.o.log.Warn("cannot commit what a late handler has done: it comes again", "queue", l.queue, "error", err)
	}
	l.m.unlockQueueIfDrained(l)
}
