package clients

import (
	"context"
	"net/netip"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// AdminPeer is the administrative requests that the broker can send to a connected consumer. Methods wait for the consumer's response
// unless they say otherwise, and return an error if there is no response.
type AdminPeer interface {
	// RunningInfo asks for the consumer's runtime status, with thread stacks if stacks is set.
	RunningInfo(ctx context.Context, group, clientID string, stacks bool) (Told, error)
	// ConsumeNow has the consumer consume a message, outside of its queue. Nothing is committed.
	ConsumeNow(ctx context.Context, m *DirectMessage) (Told, error)
	// ConsumerOffsets asks up to where the consumer has consumed the queues of a topic that it has.
	ConsumerOffsets(ctx context.Context, group, topic string) (map[int32]message.QueueOffset, error)
	// OffsetsReset tells the consumer to go on at other offsets. It does not block.
	OffsetsReset(r *ClientReset)
}

// Told is a client's unparsed response to an administrative request.
type Told struct {
	Code   int32
	Remark string
	Body   []byte
}

// Unsupported is the answer of a client that cannot do what it is asked.
func Unsupported(why string) Told {
	return Told{Code: protocol.RespRequestCodeNotSupported, Remark: why}
}

// DirectMessage is a message that one client is to consume.
type DirectMessage struct {
	Group, ClientID            string
	ID, Topic, Broker          string // the id is that of the request
	TopicSysFlag, GroupSysFlag int32
	Record                     []byte // as it is stored
}

// ClientReset tells a client the new offsets from which to consume.
type ClientReset struct {
	Group, Topic, Broker string
	Items                []entry.QueueAt
	Timestamp            int64 // ms, that was asked for
	Force                bool
	ForC                 bool // the client cannot parse JSON objects as map keys
}

// Peer sends broker-initiated requests over a client's connection. Methods must not block, unless they say so.
type Peer interface {
	// ConsumersChanged says that the members or the subscriptions of a group changed.
	ConsumersChanged(group string)
	// CheckTransaction asks a producer what became of a transaction.
	CheckTransaction(c *TransactionCheck)
	// PushReply delivers the reply to one of the client's requests, and waits for the client's confirmation.
	PushReply(ctx context.Context, r *PushedReply) error
	// Addr is the client's address.
	Addr() netip.AddrPort

	AdminPeer
}

// TransactionCheck asks a producer what became of its transaction.
type TransactionCheck struct {
	Broker string
	Half   message.Position
	Offset message.QueueOffset // in the queue of half messages
	Key    string              // unique key of the message
	ID     string              // offset id of the half message
	Record []byte              // the half message, with the topic and the queue that it is for
}

// PushedReply is a reply message in the form in which it is delivered to the requesting client.
type PushedReply struct {
	message.Record        // with the broker's properties and the time; it has no position in the log
	Producer       []byte // the producer group of the replying client
	// What follows is passed on as it came.
	DefaultTopic  []byte
	DefaultQueues int32
	UnitMode      bool
}
