package group

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// Servers keep the lock of an ordered queue for 60 s. The client trusts it for half that time, and renews it three times meanwhile.
const (
	lockLife  = 30 * time.Second
	LockRenew = 10 * time.Second
)

// Lock is the member's lock of an ordered queue.
type Lock struct {
	Queue Queue
	until atomic.Int64 // the queue is ours so long (unix ns)
}

// Held reports whether the lock is certain to be the member's.
func (l *Lock) Held(now time.Time) bool { return now.UnixNano() < l.until.Load() }

// Lock takes or renews locks, all on one broker. [Lock.Held] tells which were granted.
func (m *Member) Lock(ctx context.Context, locks ...*Lock) error {
	ctx, cancel := context.WithTimeout(ctx, m.Timeout)
	defer cancel()
	b := locks[0].Queue.Broker
	k, err := b.Greeted(ctx)
	if err != nil {
		return err
	}
	asked := time.Now() // the server's time runs from when it answers: ours is over first
	answer, err := m.Links.Ask(ctx, k, protocol.ReqLockBatchMq, cluster.NoHeader{}, m.lockBody(locks...))
	if err != nil {
		b.FailsOver(err)
		return err
	}
	var got protocol.LockBatchResponse
	if err := protocol.ParseJSON(answer.Body, &got); err != nil {
		return fmt.Errorf("read locks of %s: %w", b.Name, err)
	}
	for _, l := range locks {
		if slices.Contains(got.LockOKMQSet, l.Queue.Key) {
			l.until.Store(asked.Add(lockLife).UnixNano())
		} else {
			l.until.Store(0)
		}
	}
	return nil
}

func (m *Member) lockBody(locks ...*Lock) []byte {
	body := protocol.LockBatchRequest{ClientId: m.ClientID, ConsumerGroup: m.Group}
	for _, l := range locks {
		body.MqSet = append(body.MqSet, l.Queue.Key)
	}
	return protocol.AppendStandardJSON(nil, &body)
}

// Unlock lets another member have a queue.
func (m *Member) Unlock(l *Lock) {
	if l.until.Swap(0) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(m.Links.Context(), m.Timeout)
	defer cancel()
	k, err := l.Queue.Broker.Link(ctx)
	if err == nil {
		err = k.Oneway(m.Links.Request(protocol.ReqUnlockBatchMq, cluster.NoHeader{}, m.lockBody(l)))
	}
	if err != nil {
		m.Log.Debug("cannot unlock a queue; its lock ends by itself", "queue", l.Queue.Name, "error", err)
	}
}
