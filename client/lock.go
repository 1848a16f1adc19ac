package client

import (
	"time"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/client/internal/group"
)

// keepLocks renews the locks of all queues until the member has left, and nobody works on them. A queue whose lock is lost is given up: its handler is
// told by its context, and the next sharing begins with it anew.
func (m *member) keepLocks() {
	tick := time.NewTicker(group.LockRenew)
	defer tick.Stop()
	for {
		select {
		case <-m.c.ctx.Done():
			return
		case <-m.over:
			return
		case <-tick.C:
		}
		m.c.mu.Lock()
		lanes := m.held()
		m.c.mu.Unlock()
		byBroker := map[*cluster.Broker][]*lane{}
		for _, l := range append(lanes, m.all()...) {
			byBroker[l.place.Broker] = append(byBroker[l.place.Broker], l)
		}
		for b, lanes := range byBroker {
			locks := make([]*group.Lock, len(lanes))
			for i, l := range lanes {
				locks[i] = &l.lock
			}
			if err := m.remote.Lock(m.c.ctx, locks...); err != nil && m.c.ctx.Err() == nil {
				m.c.o.log.Warn("cannot renew the locks of ordered queues", "broker", b.Name, "error", err)
			}
			for _, l := range lanes {
				if !l.Owns() {
					m.lose(l)
				}
				l.fetched.Pull() // it does not while the lock is in doubt
			}
		}
	}
}

// lose gives up a queue whose lock is gone.
func (m *member) lose(l *lane) {
	m.mu.Lock()
	mine := m.lanes[l.place.Key] == l
	if mine {
		m.hold(l)
		delete(m.lanes, l.place.Key)
	}
	m.mu.Unlock()
	l.end()
	if mine {
		m.c.o.log.Warn("the lock of an ordered queue is lost; what is in hand may come again", "queue", l.queue)
		m.letGo(l)
	}
}
