package client

import "github.com/metaqio/metaq/internal/transport/protocol"

// An ordered queue has one handler at a time in the whole group, also when it is given away, or its lock lost, while a handler is at work that does not
// look at its context. Then the queue is held until the handler has ended: its lock is renewed, and we do not begin with it anew.

// heldQueue names a queue that is held for a handler.
type heldQueue struct {
	group string
	key   protocol.MessageQueue
}

// hold keeps the queue of a lane that is over, until letGo.
func (m *member) hold(l *lane) {
	if !m.o.ordered {
		return
	}
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	m.c.held[heldQueue{m.group, l.place.Key}] = l
}

// held gives the lanes whose queues are held by m. The client's mu is held.
func (m *member) held() (lanes []*lane) {
	for _, l := range m.c.held {
		if l.m == m {
			lanes = append(lanes, l)
		}
	}
	return lanes
}

// isHeld tells whether a handler is still at work on a queue that we have given away or lost, be it that of a consumer that is closed.
func (m *member) isHeld(key protocol.MessageQueue) bool {
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	return m.c.held[heldQueue{m.group, key}] != nil
}

// letGo gives the lock of a lane back that is over, unless somebody works on it: whoever ends last comes here again. With the last lane, a member that
// was closed meanwhile leaves the group.
func (m *member) letGo(l *lane) {
	l.late.Store(true)
	if l.hands.Load() > 0 {
		return
	}
	m.remote.Unlock(&l.lock) // first: afterwards we may begin with the queue again
	c, id := m.c, heldQueue{m.group, l.place.Key}
	c.mu.Lock()
	if c.held[id] == l {
		delete(c.held, id)
	}
	last := m.farewell && len(m.held()) == 0
	if last {
		m.farewell = false
	}
	next := c.members[m.group]
	c.mu.Unlock()
	if next != nil {
		next.soon()
	}
	if last {
		close(m.over)
		if next == nil {
			m.unregister()
		}
	}
}

// finish commits what the last handler of a lane has done that was not waited for, and lets the queue go.
func (l *lane) finish() {
	if err := l.commitLast(); err != nil {
		l.m.c.o.log.Warn("cannot commit what a late handler has done: it comes again", "queue", l.queue, "error", err)
	}
	l.m.letGo(l)
}
