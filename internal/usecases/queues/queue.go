package queues

import (
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

// table has the queues by the names of their topics. Part of the on-disk format.
const table = records.Table[Queue]("queues")

// Definition is what a client declares of a queue.
type Definition struct {
	Name       string `json:"name"`
	Durable    bool   `json:"durable,omitempty"`     // only compared: all queues survive a restart
	Exclusive  bool   `json:"exclusive,omitempty"`   // only its connection uses it, and it ends with that connection
	AutoDelete bool   `json:"auto_delete,omitempty"` // it ends with its last consumer
	Balanced   bool   `json:"-"`                     // its shard does not depend on the node of its client
	// Arguments are the source of Settings, in the encoding of the client's protocol.
	Arguments []byte   `json:"arguments,omitempty"`
	Settings  Settings `json:"settings,omitzero"`
}

// Settings say how a queue treats its messages. A nil limit does not apply.
type Settings struct {
	MessageTTL    *int64      `json:"message_ttl,omitempty"` // ms
	Expires       *int64      `json:"expires,omitempty"`     // ms without use, after which the queue is deleted
	MaxLength     *int64      `json:"max_length,omitempty"`  // messages without a lease
	MaxBytes      *int64      `json:"max_bytes,omitempty"`   // of their bodies
	RejectPublish bool        `json:"reject_publish,omitempty"`
	KeepRejected  bool        `json:"keep_rejected,omitempty"`  // a rejected publication becomes a dead letter
	SingleActive  bool        `json:"single_active,omitempty"`  // one consumer at a time gets messages
	AckTimeout    *int64      `json:"ack_timeout,omitempty"`    // ms; nil: that of the server
	DeliveryLimit *int64      `json:"delivery_limit,omitempty"` // returns of one message
	MaxPriority   uint8       `json:"max_priority,omitempty"`
	DeadLetters   *DeadLetter `json:"dead_letters,omitempty"`
}

// DeadLetter says where the dead letters of a queue are published.
type DeadLetter struct {
	Exchange   string  `json:"exchange"`
	RoutingKey *string `json:"routing_key,omitempty"` // nil: that of the message
}

func (s *Settings) hasLength() bool { return s.MaxLength != nil || s.MaxBytes != nil }

// dropsHead reports whether the oldest messages make room for new ones.
func (s *Settings) dropsHead() bool { return s.hasLength() && !s.RejectPublish }

// needsWatching reports whether messages have to leave the queue while nobody consumes.
func (s *Settings) needsWatching() bool {
	return s.MessageTTL != nil || s.DeadLetters != nil || s.dropsHead()
}

// state says how far the creation or deletion of a queue has come.
type state string

const (
	ready    state = ""
	creating state = "creating"
	deleting state = "deleting"
)

// Queue is the stored row of a queue. Callers must not change it.
type Queue struct {
	Definition
	Provisions
	Host    string        `json:"host"`
	Topic   string        `json:"topic"`
	TopicID uint64        `json:"topic_id,string,omitempty"`
	ID      int64         `json:"id,string"` // differs from that of each earlier queue
	State   state         `json:"state,omitempty"`
	Creator graph.Creator `json:"creator"`
	Owner   string        `json:"owner,omitempty"`    // the connection of an exclusive queue
	Adopted bool          `json:"adopted,omitempty"`  // the topic is older than the queue, and outlives it
	WasUsed bool          `json:"was_used,omitempty"` // a queue with AutoDelete has had a consumer
	Ranked  bool          `json:"ranked,omitempty"`   // it has had a consumer with a priority

	// DeadLetterGrant is nil in a row of release 1.0, until the leader has reviewed it. Only the default exchange needs it.
	DeadLetterGrant *grant `json:"dead_letter_grant,omitempty"`
}

// hasTurns reports whether a consumer needs the leader's consent for each receive.
func (q *Queue) hasTurns() bool { return q.Ranked || q.Settings.SingleActive }

func (d *Definition) temporary() bool {
	return d.Exclusive || d.AutoDelete || d.Settings.Expires != nil
}

func noQueue(host, name string) error {
	return refusal.New(refusal.NotFound, "no queue '%s' in vhost '%s'", name, host)
}

// checkOwner refuses another connection than the owner of an exclusive queue, with the reason IllegalOperation.
func (q *Queue) checkOwner(connection string) error {
	if q.Exclusive && q.Owner != connection {
		return q.Locked()
	}
	return nil
}

// Locked returns the refusal of a request that conflicts with the exclusiveness of the queue.
func (q *Queue) Locked() error {
	return refusal.New(refusal.IllegalOperation, "cannot obtain exclusive access to locked queue '%s' in vhost '%s': it belongs to another connection, "+
		"or exclusive differs from its declaration", q.Name, q.Host)
}
