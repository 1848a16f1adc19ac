package lite

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/queue"
)

// Action says what a Request does with a client's subscriptions.
type Action byte

// The actions.
const (
	Add       Action = iota // in an exclusive group, it takes the lite topics from other clients
	Remove                  // removes the named subscriptions
	Replace                 // in an exclusive group, the client is evicted from the lite topics that others have
	RemoveAll               // the client stops receiving lite topics
)

// Request changes the subscriptions that a client of a group has below a parent topic.
type Request struct {
	Action                 Action
	ClientID, Group, Topic string
	Names                  []string // of lite topics
	Start                  Start    // only with Add
}

// Eviction tells a client that another client of its exclusive group has a lite topic.
type Eviction struct{ ClientID, Group, Topic, Name string }

// Peer is a [clients.Peer] that can be told of evictions.
type Peer interface {
	// LiteEvicted must not block.
	LiteEvicted(Eviction)
}

// maxClientID is the length limit of a subscriber's client ID, in bytes.
const maxClientID = 255

// Sync changes a client's subscriptions. A request that is refused changes none.
func (s *Service) Sync(ctx context.Context, c *clients.Caller, r *Request) error {
	if r.Action > RemoveAll {
		return refusal.New(refusal.InvalidParameter, "unknown action %d on lite subscriptions", r.Action)
	}
	queues := map[string]bool{}
	for _, name := range r.Names {
		if err := CheckName(name); err != nil {
			return err
		}
		queues[queue.LiteQueue(r.Topic, name)] = true
	}
	g, err := s.admitSync(ctx, c, r)
	if err != nil {
		return err
	}
	ch := change{Service: s, request: r, group: &g, id: subscriberID{r.ClientID, c.User, r.Topic}, queues: queues}
	ch.peer, _ = c.Peer.(Peer)
	start, moved, err := ch.plan()
	if err != nil {
		return err
	}
	if err := s.moveOffsets(ctx, c, r.Group, moved, start); err != nil { // first, so that the client gets nothing from the old offsets
		return err
	}
	return ch.apply()
}

// admitSync checks a request against access rules and attributes, and creates the group if that is allowed. A group that may not consume at the
// moment keeps its subscriptions.
func (s *Service) admitSync(ctx context.Context, c *clients.Caller, r *Request) (g entry.Group, err error) {
	on := admission.Resource{Kind: admission.Group, Name: []byte(r.Group), Topic: []byte(r.Topic)}
	if err := s.store.Admit(&c.Identity, admission.Consume, on); err != nil {
		return g, err
	}
	if err := s.store.Admit(nil, admission.Use, on); err != nil {
		return g, err
	}
	t, ok := s.store.Topic(r.Topic)
	if !ok {
		return g, refusal.Missing(refusal.TopicNotFound, "topic %.255s does not exist", r.Topic)
	}
	if err := s.src.Registry.EnsureGroups(ctx, []string{r.Group}); err != nil {
		return g, err
	}
	if g, ok = s.store.Group(r.Group); !ok {
		return g, refusal.Missing(refusal.GroupNotFound, "consumer group %.255s does not exist", r.Group)
	}
	return g, checkBinding(&g, &t)
}

// join finds or adds a subscriber. REQUIRES: table.mu.
func (s *Service) join(group string, id subscriberID) (*subscriber, error) {
	sub := s.table.subscribers[group][id]
	if sub == nil {
		if id.client == "" || len(id.client) > maxClientID {
			return nil, refusal.New(refusal.InvalidParameter, "a lite consumer needs a client ID of 1 to %d bytes", maxClientID)
		}
		if limit := s.store.Config().MaxSubscriptions; s.table.clients >= limit {
			return nil, tooMany("lite consumers", limit)
		}
		sub = s.table.addSubscriber(group, id)
	}
	sub.seen = time.Now()
	return sub, nil
}

func tooMany(what string, limit int) error {
	return detailed(refusal.Busy, refusal.LiteQuota, "the broker has reached its limit of %d %s (max-subscriptions)", limit, what)
}

// change is a Request that has been admitted.
type change struct {
	*Service
	request *Request
	group   *entry.Group
	id      subscriberID
	peer    Peer
	queues  map[string]bool // of request.Names
}

func (c *change) exclusive() bool { return c.group.Attributes[AttributeModel] == Exclusive }

// plan checks the limits, and returns the light queues in which the group's offset has to move.
func (c *change) plan() (start Start, queues []string, err error) {
	c.table.mu.Lock()
	defer c.table.mu.Unlock()
	sub, err := c.admitted()
	if err != nil {
		return start, nil, err
	}
	r, attributes := c.request, c.group.Attributes
	if r.Action == Add && r.Start.Kind != Committed {
		return r.Start, slices.Collect(maps.Keys(c.queues)), nil
	}
	for name := range c.queues {
		subscribed := sub.subscriptions[name] != nil
		takeover := r.Action == Add && !subscribed && c.exclusive() && c.table.feed(r.Group, name) != nil
		if takeover && attributes[AttributeResetOnTakeover] == "true" || r.Action == Remove && subscribed && attributes[AttributeResetOnUnsubscribe] == "true" {
			queues = append(queues, name)
		}
	}
	return Start{Kind: First}, queues, nil
}

// admitted returns the subscriber if the change keeps it within the limits. REQUIRES: table.mu.
func (c *change) admitted() (*subscriber, error) {
	r := c.request
	sub, err := c.join(r.Group, c.id)
	if err != nil || r.Action != Add && r.Action != Replace {
		return sub, err
	}
	before, after := len(sub.subscriptions), len(c.queues)
	if r.Action == Add {
		after = before
		for name := range c.queues {
			if sub.subscriptions[name] == nil {
				after++
			}
		}
	}
	switch quota, limit := int(Quota(c.group)), c.store.Config().MaxSubscriptions; {
	case after <= before:
	case after > quota:
		return nil, detailed(refusal.Busy, refusal.LiteQuota, "the client would subscribe %d lite topics; the limit in group %s is %d (attribute %s)", after, r.Group, quota, AttributeQuota)
	case c.table.count+after-before > limit:
		return nil, tooMany("lite subscriptions", limit)
	}
	return sub, nil
}

func (c *change) apply() error {
	c.table.mu.Lock()
	defer c.table.mu.Unlock()
	sub, err := c.admitted()
	if err != nil {
		return err
	}
	sub.peer = c.peer
	switch c.request.Action {
	case RemoveAll:
		c.table.removeSubscriber(sub)
	case Remove:
		for name := range c.queues {
			if old := sub.subscriptions[name]; old != nil {
				c.table.unsubscribe(old)
			}
		}
	case Replace:
		for name, old := range sub.subscriptions {
			if !c.queues[name] {
				c.table.unsubscribe(old)
			}
		}
		fallthrough
	case Add:
		for name := range c.queues {
			c.add(sub, name)
		}
	}
	return nil
}

// add subscribes a light queue. In an exclusive group only Add takes it from another client, because some clients ignore an eviction and repeat
// their whole set. REQUIRES: table.mu.
func (c *change) add(sub *subscriber, name string) {
	f := c.table.feed(sub.group, name)
	if f != nil && c.exclusive() && c.request.Action != Add && sub.subscriptions[name] == nil {
		sub.evict(name)
		return
	}
	c.table.subscribe(sub, name)
	if f == nil || !c.exclusive() {
		return
	}
	for _, other := range slices.Clone(f.members) {
		if other.subscriber != sub {
			c.table.unsubscribe(other)
			other.subscriber.evict(name)
		}
	}
}

// evict tells a subscriber that it does not have a light queue.
func (s *subscriber) evict(lightQueue string) {
	_, name, _ := queue.SplitLite(lightQueue)
	if s.peer != nil {
		s.peer.LiteEvicted(Eviction{s.client, s.group, s.parent, name})
	}
}
