package clients

import (
	"context"
	"net/netip"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// AdminPeer is what administrators want of a consumer that is connected. Methods wait for its answer, unless they say
// otherwise; their errors are why there is none.
type AdminPeer interface {
	// RunningInfo asks what the consumer is doing; stacks: with what its threads do.
	RunningInfo(ctx context.Context, group, clientID string, stacks bool) (Told, error)
	// ConsumeNow has the consumer consume a message, outside of its queue. Nothing is committed.
	ConsumeNow(ctx context.Context, m *DirectMessage) (Told, error)
	// ConsumerOffsets asks up to where the consumer has consumed the queues of a topic that it has.
	ConsumerOffsets(ctx context.Context, group, topic string) (map[int32]message.QueueOffset, error)
	// OffsetsReset tells the consumer to go on at other offsets. It does not block.
	OffsetsReset(r *ClientReset)
}

// Told is what a client answered, in its own words.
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

// ClientReset says where a client is to go on.
type ClientReset struct {
	Group, Topic, Broker string
	Items                []entry.QueueAt
	Timestamp            int64 // ms, that was asked for
	Force                bool
	ForC                 bool // the client reads no objects as keys
}

// Peer is the connection of a client, as far as the broker speaks first. Methods
// must not block, unless they say so.
type Peer interface {
	// ConsumersChanged says that the members or the subscriptions of a group changed.
	ConsumersChanged(group string)
	// CheckTransaction asks a producer what became of a transaction.
	CheckTransaction(c *TransactionCheck)
	// PushReply gives the client the reply to a request of its, and waits until it
	// says that it has it. The error is why it has not.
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

// PushedReply is a reply as the client is told that asked.
type PushedReply struct {
	message.Record        // with the broker's properties and the time; it has no place in the log
	Producer       []byte // the group of who replies
	// What follows is passed on as it came.
	DefaultTopic  []byte
	DefaultQueues int32
	UnitMode      bool
}
