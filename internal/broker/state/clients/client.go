package clients

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/filter"
)

// Name returns the client's name, or "" if the client has not identified itself.
func (c *Client) Name() string {
	if c == nil {
		return ""
	}
	return c.ID
}

// Message models of a consumer group.
const (
	Clustering   = "CLUSTERING"
	Broadcasting = "BROADCASTING"
)

// ConsumeActively is the type of a consumer whose application pulls by itself.
const ConsumeActively = "CONSUME_ACTIVELY"

// Client is a connected client that has sent a heartbeat.
type Client struct {
	ID       string
	Language string
	Version  int32
	Release  string // see [Heartbeat]
	Peer     Peer

	Balances atomic.Bool // the client has asked for the members with which it divides queues
	Gone     atomic.Bool // its connection has ended, or it has been silent for too long

	Pulls   PullPositions // as a broadcast member
	Origins Origins

	identity atomic.Pointer[Identity] // of its last heartbeat

	// What follows belongs to the table.
	seen     time.Time
	joined   time.Time // of its first heartbeat
	relay    *Relay    // nil on a single server
	replaced bool      // a connection to another node has taken over its memberships
	distinct bool      // it sent a heartbeat after that, so it is another process with the same ID

	formerBroadcasts map[string]struct{} // the groups in which it was a broadcast member when it was replaced
	provisional      bool                // its last heartbeat had IfAbsent
	consumers        map[string]*Consumer
	divides          map[string]struct{} // groups in which it has asked for its partners
	producers        map[string]struct{}
}

// Identity is that of the client's last heartbeat. It must not be changed.
func (c *Client) Identity() *Identity {
	if id := c.identity.Load(); id != nil {
		return id
	}
	return &Identity{Protocol: admission.Classic}
}

// Traits returns the traits of the client's protocol.
func (c *Client) Traits() *admission.Traits { return c.Identity().Traits() }

// IsSameProcess reports whether two connections are known to be one process. A gRPC client has a random ID, and a connection to each of its endpoints.
func (c *Client) IsSameProcess(other *Client) bool {
	return c.ID == other.ID && c.Traits().SpreadsCalls && other.Traits().SpreadsCalls
}

// mayReplace reports whether a client may take over the memberships of a connection with the same client ID.
func (c *Client) mayReplace(other *Client) bool {
	user := other.Identity().User
	return user == "" || user == c.Identity().User
}

// Consumer is a client's membership in a consumer group, as declared in its heartbeat. It is immutable.
type Consumer struct {
	Group         string
	Type          string // CONSUME_ACTIVELY, CONSUME_PASSIVELY, CONSUME_POP
	Model         string
	From          string // CONSUME_FROM_LAST_OFFSET …
	UnitMode      bool
	Subscriptions []Subscription

	subgroup  string         // see subgroupName
	unordered []string       // see unorderedTopics
	byTopic   map[string]int // index of Subscriptions; nil if they are few
}

// Subscription is a consumer's subscription to a topic, with its filter. It is immutable.
type Subscription struct {
	Topic      string
	Type       string // TAG or another type of expression
	Expression string
	Version    int64
	// ByClass says that the client filters by itself, with a class of its own: obsolete.
	ByClass bool

	Filter  filter.Filter // the expression as parsed by Beat
	refused error         // why the expression could not be parsed
}

// Same reports whether two subscriptions to a topic select the same messages.
func (s *Subscription) Same(o *Subscription) bool {
	return s.Expression == o.Expression && s.Type == o.Type && s.ByClass == o.ByClass
}

// Of is the consumer's subscription of a topic.
func (c *Consumer) Of(topic []byte) *Subscription {
	if c.byTopic != nil {
		if i, ok := c.byTopic[string(topic)]; ok {
			return &c.Subscriptions[i]
		}
		return nil
	}
	for i := range c.Subscriptions {
		if c.Subscriptions[i].Topic == string(topic) {
			return &c.Subscriptions[i]
		}
	}
	return nil
}

// maxUnindexed is the number of subscriptions up to which a linear search is faster than a map.
const maxUnindexed = 8

// index makes Of take constant time. It is called before the consumer is shared.
func (c *Consumer) index() {
	if len(c.Subscriptions) <= maxUnindexed {
		return
	}
	c.byTopic = make(map[string]int, len(c.Subscriptions))
	for i := range slices.Backward(c.Subscriptions) { // the first of duplicates counts
		c.byTopic[c.Subscriptions[i].Topic] = i
	}
}

// newer keeps those of the old subscriptions whose version is the higher one.
func (c *Consumer) newer(n *Consumer) *Consumer {
	for i, s := range n.Subscriptions {
		if o := c.Of([]byte(s.Topic)); o != nil && o.Version > s.Version {
			n.Subscriptions[i] = *o
		}
	}
	return n
}

func (c *Consumer) sameTopics(n *Consumer) bool {
	return len(c.Subscriptions) == len(n.Subscriptions) && !slices.ContainsFunc(n.Subscriptions, func(s Subscription) bool {
		o := c.Of([]byte(s.Topic))
		return o == nil || !o.Same(&s)
	})
}

// maxClient is the length in bytes up to which a client id is stored, with a lock or a member's progress.
const maxClient = 255
