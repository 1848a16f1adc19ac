package client

import (
	"time"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/client/internal/group"
)

// renewLocks periodically renews the brokers' locks on the member's ordered queues, until the member has left the group and no handler
// runs. If a lock is lost, the member stops consuming that queue and cancels its handler's context. The next rebalance starts the queue
// again.
func (m *groupMember) renewLocks() {
	tick := time.NewTicker(group.LockRenew)
	defer tick.Stop()
	for {
		select {
		case <-m.c.ctx.Done():
			return
		case <-m.released:
			return
		case <-tick.C:
		}
		m.c.mu.Lock()
		assignedQueues := m.drainingQueues()
		m.c.mu.Unlock()
		byBroker := map[*cluster.Broker][]*assignedQueue{}
		for _, l := range append(assignedQueues, m.allAssignedQueues()...) {
			byBroker[l.location.Broker] = append(byBroker[l.location.Broker], l)
		}
		for b, assignedQueues := range byBroker {
			locks := make([]*group.Lock, len(assignedQueues))
			for i, l := range assignedQueues {
				locks[i] = &l.lock
			}
			if err := m.remote.Lock(m.c.ctx, locks...); err != nil && m.c.ctx.Err() == nil {
				m.c.o.log.Warn("cannot renew the locks of ordered queues", "broker", b.Name, "error", err)
			}
			for _, l := range assignedQueues {
				if !l.MayConsume() {
					m.handleLostLock(l)
				}
				l.fetched.Pull() // fetching pauses while the queue's lock is expired, so resume it after the renewal
			}
		}
	}
}

// handleLostLock stops consuming an ordered queue whose lock has been lost, and cancels its handler's context.
func (m *groupMember) handleLostLock(l *assignedQueue) {
	m.mu.Lock()
	mine := m.assignedQueues[l.location.Key] == l
	if mine {
		m.markQueueDraining(l)
		delete(m.assignedQueues, l.location.Key)
	}
	m.mu.Unlock()
	l.stopAndCancel()
	if mine {
		m.c.o.log.Warn("the lock of an ordered queue is lost; what is in hand may come again", "queue", l.queue)
		m.unlockQueueIfDrained(l)
	}
}
