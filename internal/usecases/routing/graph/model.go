package graph

import (
	"net/netip"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker/state/records"
)

// The tables of the control shard, by name. Part of the on-disk format.
const (
	Exchanges = records.Table[Exchange]("exchanges")
	Bindings  = records.Table[Row]("bindings")
)

// Node is a topic's name, or an exchange's name behind [ExchangePrefix].
type Node string

// ExchangePrefix tells exchanges from topics, whose names have no colon.
const ExchangePrefix = "exchange:"

// ExchangeNode returns the node of an exchange.
func ExchangeNode(name string) Node { return Node(ExchangePrefix + name) }

// Exchange returns the name of the node's exchange, or of its topic if ok is false.
func (n Node) Exchange() (name string, ok bool) { return strings.CutPrefix(string(n), ExchangePrefix) }

// IsTopic reports whether the node is a topic.
func (n Node) IsTopic() bool { return !strings.HasPrefix(string(n), ExchangePrefix) }

// Type says how an exchange matches messages.
type Type string

// The types of exchanges.
const (
	Direct   Type = "direct"
	Fanout   Type = "fanout"
	Topic    Type = "topic"
	Headers  Type = "headers"
	Selector Type = "selector"
)

// Types lists them all.
var Types = []Type{Direct, Fanout, Topic, Headers, Selector}

// Exchange passes messages on to the destinations of its bindings, and stores none.
type Exchange struct {
	Name      string `json:"name"`
	Type      Type   `json:"type" enum:"direct,fanout,topic,headers,selector"`
	Alternate string `json:"alternate,omitempty" doc:"The exchange that gets the messages which match no binding."`
	Delayed   bool   `json:"delayed,omitempty" doc:"It routes a message of an AMQP client when the milliseconds in its header x-delay have passed."`

	Declaration Declaration `json:"declaration,omitzero" required:"false"`
}

// Describe returns a type as people read it, with whether its exchange is delayed.
func (t Type) Describe(delayed bool) string {
	if delayed {
		return string(t) + ", delayed"
	}
	return string(t)
}

// Declaration is what a client has said about an exchange that it has declared.
type Declaration struct {
	Declared   bool   `json:"declared,omitempty"`
	By         string `json:"by,omitempty" doc:"The user, who may delete the exchange."`
	Transient  bool   `json:"transient,omitempty" doc:"It was not declared as durable. It is kept all the same."`
	AutoDelete bool   `json:"auto_delete,omitempty" doc:"It is deleted when a client removes its last binding."`
	Internal   bool   `json:"internal,omitempty" doc:"AMQP clients cannot publish to it."`

	AlternateByPolicy bool `json:"alternate_by_policy,omitempty" doc:"An operator has given it its alternate, which clients do not declare."`
}

// Filter selects the messages of a binding. All its conditions have to hold.
type Filter struct {
	Tags     string            `json:"tags,omitempty" doc:"For a topic: tags, joined by ||."`
	SQL      string            `json:"sql,omitempty" doc:"For a topic: an SQL92 condition."`
	Pattern  string            `json:"pattern,omitempty" doc:"For a topic or a topic exchange: the words of the tag, with * for one and # for any number."`
	Key      string            `json:"key,omitempty" doc:"For a direct exchange: the tag."`
	Headers  map[string]string `json:"headers,omitempty" doc:"For a headers exchange: the values of properties. An empty one stands for any."`
	Any      bool              `json:"any,omitempty" doc:"One of the headers is enough."`
	Selector string            `json:"selector,omitempty" doc:"For a selector exchange: a JMS selector, as the Erlang term that RabbitMQ's JMS client makes of it."`
}

// Definition is what a user says about a binding.
type Definition struct {
	Name string `json:"name,omitempty" doc:"Default: one that is made from the other fields."`
	From Node   `json:"from" doc:"A topic, or exchange:NAME."`
	To   Node   `json:"to" doc:"A topic, or exchange:NAME."`
	Filter
}

// Creator is the user who has made a binding. Unless the binding is declared, it acts with that user's current rights.
type Creator struct {
	User    string     `json:"user,omitempty"`
	Since   time.Time  `json:"since,omitzero"` // when the user was added, because a later user may get the name
	Address netip.Addr `json:"address,omitzero"`
	ByKey   bool       `json:"by_key,omitempty"` // rules decide, and not the role
}

// Row is a stored binding.
type Row struct {
	Definition
	ID      int64   `json:"id,string"` // larger than that of each earlier binding
	FromID  uint64  `json:"from_id,string,omitempty"`
	ToID    uint64  `json:"to_id,string,omitempty"`
	Creator Creator `json:"creator"`
	Created int64   `json:"created"`         // ms
	Since   int64   `json:"since,omitempty"` // ms, from which it copies the messages of a topic; 0: from its creation
	// Queues is how many queues its topic had on each shard at its creation. Later queues are copied from their start.
	Queues map[string]int32 `json:"queues,omitempty"`

	Paused bool `json:"paused,omitempty"`
	// Declared says that a client has made the binding, and may remove it. Its rights were checked then, and it belongs to its destination.
	Declared bool `json:"declared,omitempty"`
	// AwaitsConsent says that the binding has no effect until the owner of its destination agrees.
	AwaitsConsent bool `json:"awaits_consent,omitempty"`
}
