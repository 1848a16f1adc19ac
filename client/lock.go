package client

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// Locks of ordered queues: servers keep them for 60 s. We believe in one for half of that, and renew it three times meanwhile.
const (
	lockLife  = 30 * time.Second
	lockRenew = 10 * time.Second
)

// lock takes or renews the locks of lanes, all on one broker. Which we got is seen by lane.ours.
func (m *member) lock(ctx context.Context, b *cluster.Broker, lanes []*lane) error {
	ctx, cancel := context.WithTimeout(ctx, m.c.o.timeout)
	defer cancel()
	k, err := b.Greeted(ctx)
	if err != nil {
		return err
	}
	asked := time.Now() // the server's time runs from when it answers: ours is over first
	answer, err := m.c.links.Ask(ctx, k, protocol.ReqLockBatchMq, cluster.NoHeader{}, m.lockBody(lanes))
	if err != nil {
		b.FailsOver(err)
		return err
	}
	var got protocol.LockBatchResponse
	if err := protocol.ParseJSON(answer.Body, &got); err != nil {
		return fmt.Errorf("read locks of %s: %w", b.Name, err)
	}
	for _, l := range lanes {
		if slices.Contains(got.LockOKMQSet, l.key) {
			l.locked.Store(asked.Add(lockLife).UnixNano())
		} else {
			l.locked.Store(0)
		}
	}
	return nil
}

func (m *member) lockBody(lanes []*lane) []byte {
	body := protocol.LockBatchRequest{ClientId: m.c.id, ConsumerGroup: m.group}
	for _, l := range lanes {
		body.MqSet = append(body.MqSet, l.key)
	}
	return protocol.AppendStandardJSON(nil, &body)
}

// unlock lets another member have a queue.
func (m *member) unlock(l *lane) {
	if l.locked.Swap(0) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(m.c.ctx, m.c.o.timeout)
	defer cancel()
	k, err := l.b.Link(ctx)
	if err == nil {
		err = k.Oneway(m.c.links.Request(protocol.ReqUnlockBatchMq, cluster.NoHeader{}, m.lockBody([]*lane{l})))
	}
	if err != nil {
		m.c.o.log.Debug("cannot unlock a queue; its lock ends by itself", "queue", l.queue, "error", err)
	}
}

// keepLocks renews the locks of all queues until the member has left, and nobody works on them. A queue whose lock is lost is given up: its handler is
// told by its context, and the next sharing begins with it anew.
func (m *member) keepLocks() {
	tick := time.NewTicker(lockRenew)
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
			byBroker[l.b] = append(byBroker[l.b], l)
		}
		for b, lanes := range byBroker {
			if err := m.lock(m.c.ctx, b, lanes); err != nil && m.c.ctx.Err() == nil {
				m.c.o.log.Warn("cannot renew the locks of ordered queues", "broker", b.Name, "error", err)
			}
			for _, l := range lanes {
				if !l.ours(time.Now()) {
					m.lose(l)
				}
				l.pull() // it does not while the lock is in doubt
			}
		}
	}
}

// lose gives up a queue whose lock is gone.
func (m *member) lose(l *lane) {
	m.mu.Lock()
	mine := m.lanes[l.key] == l
	if mine {
		m.hold(l)
		delete(m.lanes, l.key)
	}
	m.mu.Unlock()
	l.end()
	if mine {
		m.c.o.log.Warn("the lock of an ordered queue is lost; what is in hand may come again", "queue", l.queue)
		m.letGo(l)
	}
}
