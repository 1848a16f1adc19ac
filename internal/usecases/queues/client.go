package queues

import (
	"context"
	"crypto/rand"
	"sync"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/leader"
)

// Client is one connection in a virtual host. Its errors are refusals with these reasons, besides those of the gateway:
//
//   - NotFound: the queue or exchange does not exist.
//   - IllegalOperation: the queue belongs to another connection.
//   - Conflict: a condition of the request does not hold.
//
// It is safe for concurrent use.
type Client struct {
	s          *Service
	caller     *broker.Caller
	host       string
	connection string
	membership membership

	mu       sync.Mutex        // guards the following
	consumer *gateway.Session  // renews the leases; nil until the client receives
	claims   map[string]uint64 // the uses of its exclusive queues, by topic
}

// Connect begins a client, which has to be closed.
func (s *Service) Connect(id broker.Identity, host string) *Client {
	return &Client{s: s, caller: &broker.Caller{Identity: id}, host: host, connection: rand.Text(), claims: map[string]uint64{}}
}

// Close deletes the client's exclusive queues, and stops renewing its leases. No other method may run meanwhile or afterwards.
func (c *Client) Close(ctx context.Context) {
	for topic := range c.claims {
		c.unclaim(ctx, topic)
	}
	c.membership.end()
	if c.consumer != nil {
		c.consumer.Close()
	}
}

// Host returns the client's virtual host.
func (c *Client) Host() string { return c.host }

// silentPeer ignores the broker's notices. A reset of the group shows in the next receive.
type silentPeer struct{}

func (silentPeer) OffsetsReset(*clients.ClientReset) {}

func (c *Client) session() *gateway.Session {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.consumer == nil {
		c.consumer = c.s.opts.Gateway.Open(c.caller.Identity, silentPeer{})
	}
	return c.consumer
}

// Queue finds a queue that the client may use.
func (c *Client) Queue(name string) (*Queue, error) {
	topic := TopicOf(c.host, name)
	r := admission.Topic.Named(topic)
	permits := func(action admission.Action) bool { return c.s.opts.Manage.Permits(c.caller, action, r) }
	if !permits(admission.Send) && !permits(admission.Create) && !permits(admission.Delete) {
		if err := c.s.opts.Manage.Admit(c.caller, admission.Consume, r); err != nil {
			return nil, err
		}
	}
	q := c.s.queue(topic)
	if q == nil {
		return nil, noQueue(c.host, name)
	}
	return q, q.checkOwner(c.connection)
}

// CurrentQueue is [Client.Queue], but waits if this node may be behind.
func (c *Client) CurrentQueue(ctx context.Context, name string) (*Queue, error) {
	return findCurrent(ctx, c.s, c.Queue, name)
}

// maxDeclareAttempts bounds how often a queue is declared that others delete at once.
const maxDeclareAttempts = 3

// DeclareQueue creates a queue unless one has its name, and returns the queue of that name. The caller compares the definitions.
func (c *Client) DeclareQueue(ctx context.Context, d Definition) (q *Queue, err error) {
	c.outwaitLostHolder(ctx, func() *useKey {
		q, err = c.declareOnce(ctx, d)
		if q == nil || !refusal.Is(err, refusal.IllegalOperation) {
			return nil
		}
		return &useKey{Topic: q.Topic, Connection: q.Owner}
	})
	return q, err
}

func (c *Client) declareOnce(ctx context.Context, d Definition) (*Queue, error) {
	q, err := c.CurrentQueue(ctx, d.Name)
	isAbandoned := q != nil && err != nil // the leader knows whether its owner is still there
	if err == nil || !isAbandoned && !refusal.Is(err, refusal.NotFound) {
		return q, err
	}
	topic := TopicOf(c.host, d.Name)
	if d.Exclusive {
		if err := c.claim(ctx, topic); err != nil {
			return nil, err
		}
	}
	request := declareRequest{Host: c.host, Connection: c.connection, Definition: d}
	if !d.Balanced {
		request.Preferred = c.s.localShards()
	}
	for attempts, deleted := maxDeclareAttempts, true; attempts > 0 && deleted; attempts-- {
		if err = callChange(ctx, c.s, c.caller.Identity, declareOp, request); err != nil {
			break
		}
		q, err = c.Queue(d.Name)
		deleted = refusal.Is(err, refusal.NotFound)
	}
	if err != nil || !q.Exclusive {
		c.unclaim(ctx, topic)
	}
	return q, err
}

func (c *Client) claim(ctx context.Context, topic string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.claims[topic] != 0 {
		return nil
	}
	serial, err := c.s.acquire(ctx, useKey{Topic: topic, Connection: c.connection}, Consumer{})
	if err == nil {
		c.claims[topic] = serial
	}
	return err
}

// Disown gives up an exclusive queue before the client closes, whereupon that queue is deleted.
func (c *Client) Disown(ctx context.Context, q *Queue) { c.unclaim(ctx, q.Topic) }

// unclaim gives up a claim, whereupon the leader deletes its queue.
func (c *Client) unclaim(ctx context.Context, topic string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if serial := c.claims[topic]; serial != 0 {
		delete(c.claims, topic)
		c.s.release(ctx, serial)
	}
}

// Ready counts the messages of a queue that wait for a consumer. Expired and surplus messages leave the queue first. A queue that is deleted
// meanwhile has none.
func (c *Client) Ready(ctx context.Context, q *Queue) (n int64, err error) {
	err = c.s.trim(ctx, q)
	if err == nil || refusal.Is(err, refusal.NoPermission, refusal.Unsupported) { // the topic may be closed to readers
		n, err = c.s.ready(ctx, q)
	}
	if refusal.Is(err, refusal.NotFound, refusal.TopicNotFound, refusal.GroupNotFound) { // or a new one has not reached its shard
		return 0, nil
	}
	return n, err
}

func (s *Service) ready(ctx context.Context, q *Queue) (n int64, _ error) {
	for _, shard := range s.shardsOf(q) {
		depth, err := s.session.Depth(ctx, shard, q.Topic, q.Topic)
		if err != nil {
			return 0, err
		}
		n += depth.Ready
	}
	return n, nil
}

// Consumers counts the consumers of a queue on all nodes. The time until the queue expires begins anew.
func (c *Client) Consumers(ctx context.Context, q *Queue) (int, error) {
	return consumersOp.Call(ctx, c.s.opts.Router, leader.Target{Shard: c.s.opts.Router.Control(), Identity: c.caller.Identity}, q.Topic)
}

// Purge drops the messages of a queue that wait for a consumer, and counts them.
func (c *Client) Purge(ctx context.Context, q *Queue) (n int64, _ error) {
	session := c.s.opts.Gateway.Open(c.caller.Identity, nil)
	for _, shard := range c.s.shardsOf(q) {
		purged, err := session.PurgeReady(ctx, shard, q.Topic, q.Topic)
		if err != nil {
			return n, err
		}
		n += purged
	}
	return n, nil
}

// DeleteQueue deletes a queue with its messages and bindings, and counts the messages that have waited. Of an adopted topic, only the
// queue's group gives up its messages.
func (c *Client) DeleteQueue(ctx context.Context, q *Queue, ifUnused, ifEmpty bool) (int64, error) {
	if q.Adopted { // the purge must not be refused after the queue is gone
		if err := c.s.opts.Manage.Admit(c.caller, admission.Consume, admission.Consumption(q.Topic, q.Topic)); err != nil {
			return 0, err
		}
	}
	n, err := c.Ready(ctx, q)
	if err == nil && ifEmpty && n > 0 {
		err = refusal.New(refusal.Conflict, "queue '%s' in vhost '%s' not empty", q.Name, q.Host)
	}
	if err == nil {
		err = callChange(ctx, c.s, c.caller.Identity, deleteOp, deleteRequest{q.Topic, c.connection, q.ID, ifUnused})
	}
	if err != nil {
		return 0, err
	}
	c.unclaim(ctx, q.Topic)
	if q.Adopted {
		return c.Purge(ctx, q)
	}
	return n, nil
}
