package broker

import (
	"cmp"
	"context"
	"slices"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// Heartbeat registers a client and its subscriptions at once. The returned Rest creates its groups and their retry topics. Heartbeat keeps
// h.
func (l *Loop) Heartbeat(c *Caller, h *clients.Heartbeat, conn Conn) Rest {
	b := l.b
	if err := l.Admit(c, admission.Connect, admission.Client.Named(h.ClientID)); err != nil {
		return func(context.Context) error { return err }
	}
	if h.ClientID == "" || c.Peer == nil {
		return func(context.Context) error {
			return refusal.New(refusal.InvalidParameter, "a heartbeat needs a client id, and a connection over which the broker can speak first")
		}
	}
	client, old := b.senders.Identify(c, h)
	denied := cmp.Or(l.omitDenied(c, client, h), l.omitOtherProtocol(c, h))
	if old != nil {
		l.after = append(l.after, func() { b.Clients.Gone(old) })
	}
	changed, missing, refused := b.Clients.Beat(client, h)
	refused = cmp.Or(denied, refused)
	l.visit(c, conn, func(w waiter) {
		if w, ok := w.(*waitingPull); ok {
			w.pull.Heard(changed)
		}
	})
	if len(missing) == 0 && refused == nil {
		return nil
	}
	return func(ctx context.Context) error {
		if err := b.Registry.EnsureGroupsWith(ctx, missing, clients.NewGroupAttributes(c)); err != nil && !isPermanentRefusal(err) { // pulls report a group that cannot be created
			return err
		}
		return refused
	}
}

// omitDenied removes the groups from a heartbeat in which the caller may not consume what it subscribes, and returns the first refusal. The client leaves
// those groups, so that their queues go to other members, and keeps its other groups.
func (l *Loop) omitDenied(c *Caller, client *clients.Client, h *clients.Heartbeat) (first error) {
	if !l.Admission().Authenticates() && c.Key == "" {
		return nil
	}
	h.Consumers = slices.DeleteFunc(h.Consumers, func(n *clients.Consumer) bool {
		group := []byte(n.Group)
		err := l.admitConsume(c, group, nil)
		for i := 0; err == nil && i < len(n.Subscriptions); i++ {
			err = l.admitConsume(c, group, []byte(n.Subscriptions[i].Topic))
		}
		if err != nil && l.b.Clients.Consumer(client, n.Group) != nil {
			l.after = append(l.after, func() { l.b.Clients.Unregister(client, client.ID, "", n.Group) })
		}
		first = cmp.Or(first, err)
		return err != nil
	})
	return first
}

// omitOtherProtocol removes the groups from a heartbeat that [clients.Table.CheckProtocol] refuses, and returns the first refusal.
func (l *Loop) omitOtherProtocol(c *Caller, h *clients.Heartbeat) (first error) {
	h.Consumers = slices.DeleteFunc(h.Consumers, func(n *clients.Consumer) bool {
		err := l.b.Clients.CheckProtocol(n.Group, c.Protocol)
		first = cmp.Or(first, err)
		return err != nil
	})
	return first
}

// isPermanentRefusal reports whether the creation of a group was refused for a reason that a retry would not change.
func isPermanentRefusal(err error) bool {
	reason := refusal.Of(err).Reason
	return reason == refusal.GroupNotFound || reason == refusal.InvalidParameter || reason == refusal.NoPermission
}

// Unregister takes a client out of a group of producers and one of consumers ("": none), and gives its queue locks back, also over a new connection.
func (l *Loop) Unregister(c *Caller, clientID, producer, consumer string, conn Conn) error {
	if err := l.Admit(c, admission.Connect, admission.Client.Named(clientID)); err != nil {
		return err
	}
	if consumer != "" && (c.Client().Name() != clientID || l.b.Clients.Consumer(c.Client(), consumer) == nil) { // a member may always leave
		if err := l.admitConsume(c, []byte(consumer), nil); err != nil {
			return err
		}
	}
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
	l.b.lite.Leave(c, consumer, clientID)
	l.after = append(l.after, func() { l.b.Clients.Unregister(client, clientID, producer, consumer) })
	return nil
}

// Lock locks queues of a group for a client, or renews its locks, and returns the queues that the client has locked. The returned Rest
// stores changes of the owners.
func (l *Loop) Lock(c *Caller, group, clientID string, queues []clients.QueueID) ([]clients.QueueID, Rest) {
	if err := l.Admit(c, admission.Consume, admission.Group.Named(group)); err != nil {
		return nil, func(context.Context) error { return err }
	}
	for _, q := range queues {
		if err := l.admitConsume(c, []byte(group), []byte(q.Topic)); err != nil {
			return nil, func(context.Context) error { return err }
		}
	}
	locked, stored := l.b.Clients.Locks.LockQueues(l.pass.tx, group, clientID, queues)
	if stored {
		return locked, nil
	}
	return locked, l.b.Clients.Locks.StoreOwners
}

// Unlock releases queue locks of a client.
func (l *Loop) Unlock(c *Caller, group, clientID string, queues []clients.QueueID) error {
	if err := l.Admit(c, admission.Consume, admission.Group.Named(group)); err != nil {
		return err
	}
	l.b.Clients.Locks.UnlockQueues(group, clientID, queues)
	return nil
}

// Partners lists the IDs of the clients with which the caller divides the queues of a group.
func (l *Loop) Partners(c *Caller, group string) ([]string, error) {
	if err := l.Admit(c, admission.ReadProgress, admission.Group.Named(group)); err != nil {
		return nil, err
	}
	l.b.Clients.RecordDividesQueues(c.Client(), group)
	return l.b.Clients.Partners(group, l.b.Clients.Asker(group, nil, c)), nil
}

// Assign returns the queues that a member is to consume; see [popping.Service.Assign]. It must not be called in a pass.
func (b *Broker) Assign(c *Caller, r *popping.AssignRequest) (queues []popping.QueueOf, pops, known bool, err error) {
	if err = b.Admit(c, admission.Consume, admission.Resource{Kind: admission.Group, Name: []byte(r.Group), Topic: []byte(r.Topic)}); err == nil {
		queues, pops, known = b.popping.Assign(r)
	}
	return queues, pops, known, err
}

// ProducerGroups lists the producer groups that connected clients have named in a heartbeat or a send, by name.
func (b *Broker) ProducerGroups() []clients.ProducerGroup { return b.senders.ProducerGroups() }

// Disconnect removes a caller whose connection has closed from all groups. Its queue locks stay until their leases expire.
func (b *Broker) Disconnect(c *Caller) {
	b.senders.Disconnected(c)
	if client := c.Client(); client != nil {
		b.Clients.Gone(client)
	}
}
