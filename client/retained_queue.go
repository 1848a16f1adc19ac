package client

import "github.com/metaqio/metaq/internal/transport/protocol"

// An ordered queue has one handler at a time in the whole group, even if the queue is reassigned or its lock is lost while a handler
// ignores its context. The queue is then retained until the handler returns: its lock is renewed, and this client does not restart
// consuming it.

// retainedQueue identifies a queue that is retained until its handler returns.
type retainedQueue struct {
	group string
	key   protocol.MessageQueue
}

// retain reserves an ordered queue for its running handler after the queue's assignment has ended. releaseRetained undoes it.
func (m *member) retain(l *assignedQueue) {
	if !m.o.ordered {
		return
	}
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	m.c.retained[retainedQueue{m.group, l.location.Key}] = l
}

// retainedQueues returns the queues that m retains for running handlers. The caller holds the client's mu.
func (m *member) retainedQueues() (assignedQueues []*assignedQueue) {
	for _, l := range m.c.retained {
		if l.m == m {
			assignedQueues = append(assignedQueues, l)
		}
	}
	return assignedQueues
}

// isRetained reports whether a handler still runs on a queue that this client has given up or lost, even a handler of a closed consumer.
func (m *member) isRetained(key protocol.MessageQueue) bool {
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	return m.c.retained[retainedQueue{m.group, key}] != nil
}

// releaseRetained unlocks a retained queue, unless a handler still runs; the last handler to return calls it again. When its last queue is
// released, a closed member leaves the group.
func (m *member) releaseRetained(l *assignedQueue) {
	l.releaseOnLastExit.Store(true)
	if l.runningHandlers.Load() > 0 {
		return
	}
	m.remote.Unlock(&l.lock) // unlock first: once the entry is deleted, this client may lock the queue again
	c, id := m.c, retainedQueue{m.group, l.location.Key}
	c.mu.Lock()
	if c.retained[id] == l {
		delete(c.retained, id)
	}
	last := m.leavePending && len(m.retainedQueues()) == 0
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
			m.unregister()
		}
	}
}

// commitAndRelease commits and releases a retained queue when the last handler that outlived the grace period has returned.
func (l *assignedQueue) commitAndRelease() {
	if err := l.commitLast(); err != nil {
		l.m.c.o.log.Warn("cannot commit what a late handler has done: it comes again", "queue", l.queue, "error", err)
	}
	l.m.releaseRetained(l)
}
