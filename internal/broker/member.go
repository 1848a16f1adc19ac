package broker

import (
	"context"

	"github.com/metaqio/metaq/internal/broker/clients"
	"github.com/metaqio/metaq/internal/broker/popping"
	"github.com/metaqio/metaq/internal/broker/refusal"
)

// Heartbeat says who a caller is and what it subscribes, at once. The rest makes its groups and their retry topics. h is kept.
func (l *Loop) Heartbeat(c *Caller, h *clients.Heartbeat, conn Conn) Rest {
	b := l.b
	if h.ClientID == "" || c.Peer == nil {
		return func(context.Context) error {
			return refusal.New(refusal.InvalidParameter, "a heartbeat needs a client id, and a connection over which the broker can speak first")
		}
	}
	client, old := b.senders.Identify(c, h)
	if old != nil {
		l.after = append(l.after, func() { b.Clients.Gone(old) })
	}
	changed, missing, refused := b.Clients.Beat(client, h)
	l.visit(c, conn, func(w waiter) {
		if w, ok := w.(*waitingPull); ok {
			w.pull.Heard(changed)
		}
	})
	if len(missing) == 0 && refused == nil {
		return nil
	}
	return func(ctx context.Context) error {
		if err := b.Registry.EnsureGroups(ctx, missing); err != nil && !mayNotBe(err) { // of those that may not be, pulls are told
			return err
		}
		return refused
	}
}

// mayNotBe says whether a group was refused for what it is, so that trying again would be of no use.
func mayNotBe(err error) bool {
	reason := refusal.Of(err).Reason
	return reason == refusal.GroupNotFound || reason == refusal.InvalidParameter || reason == refusal.NoPermission
}

// Unregister takes a client out of a group of producers and one of consumers ("": none), and gives its queue locks back, also over a new connection.
func (l *Loop) Unregister(c *Caller, clientID, producer, consumer string, conn Conn) {
	if producer != "" {
		c.Left()
	}
	client := c.Client()
	if client.Name() != clientID {
		client = nil
	}
	l.visit(c, conn, func(w waiter) {
		if w, ok := w.(*waitingPop); ok && client != nil && string(w.pop.Request.Group) == consumer { // nobody would acknowledge what it gets
			w.answer(w.loop.pass.pop.Nothing(&w.pop.Request, false))
		}
	})
	l.after = append(l.after, func() { l.b.Clients.Unregister(client, clientID, producer, consumer) })
}

// Lock locks queues of a group for a client, or renews its locks, and returns those that it holds. The rest stores those that have changed hands.
func (l *Loop) Lock(_ *Caller, group, clientID string, queues []clients.QueueID) ([]clients.QueueID, Rest) {
	held, stored := l.b.Clients.Locks.LockQueues(l.pass.tx, group, clientID, queues)
	if stored {
		return held, nil
	}
	return held, l.b.Clients.Locks.StoreOwners
}

// Unlock gives back locks that a client holds. It never blocks, and may be called in a pass.
func (b *Broker) Unlock(_ *Caller, group, clientID string, queues []clients.QueueID) {
	b.Clients.Locks.UnlockQueues(group, clientID, queues)
}

// Partners lists the client ids of those with whom a caller divides the queues of a group. It never blocks, and may be called in a pass.
func (b *Broker) Partners(c *Caller, group string) []string {
	return b.Clients.Partners(group, b.Clients.Asker(group, nil, c))
}

// Assign is [popping.Service.Assign].
func (b *Broker) Assign(_ *Caller, r *popping.AssignRequest) (queues []popping.QueueOf, pops, known bool) {
	return b.popping.Assign(r)
}

// Disconnect says that a caller's connection has ended: it is in no group any more. Its queue locks stay until their leases are over.
func (b *Broker) Disconnect(c *Caller) {
	b.senders.Disconnected(c)
	if client := c.Client(); client != nil {
		b.Clients.Gone(client)
	}
}
