package gateway

import (
	"context"
	"errors"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/message"
)

// Peer is a connected client that the server can notify. It implements those of the further interfaces in this file that its protocol can
// express. Their methods mean what those of [clients.Peer] do.
type Peer interface {
	// OffsetsReset says that an operator has moved the offsets of the client's group. It must not block.
	OffsetsReset(r *clients.ClientReset)
}

// MembersWatcher is a consumer that divides the queues with the other members of its group.
type MembersWatcher interface {
	ConsumersChanged(group string)
}

// TransactionChecker is a producer that can be asked for the outcome of a transaction.
type TransactionChecker interface {
	CheckTransaction(c *clients.TransactionCheck)
}

// ReplyReceiver is a producer that waits for the replies to its requests.
type ReplyReceiver interface {
	PushReply(ctx context.Context, r *clients.PushedReply) error
}

// Inspectable is a consumer that answers an operator's questions.
type Inspectable interface {
	RunningInfo(ctx context.Context, group, clientID string, stacks bool) (clients.Told, error)
	ConsumeNow(ctx context.Context, m *clients.DirectMessage) (clients.Told, error)
	ConsumerOffsets(ctx context.Context, group, topic string) (map[int32]message.QueueOffset, error)
}

var (
	errInterrupted    = errors.New("the shard's leader has changed or the client has disconnected before it answered: ask again")
	errNoReplies      = errors.New("the client's protocol has no replies")
	errNotInspectable = errors.New("the client's protocol has no questions from the server")
)

// answer passes what the leader of a shard says on to the peer.
func (s *Session) answer(ctx context.Context, shard string, q question) (a answer, err error) {
	panicked := panics.Catch(func() {
		for _, n := range q.Notices {
			s.notify(ctx, shard, n)
		}
		a, err = s.ask(ctx, q)
	})
	if panicked != nil {
		panicked.Log(s.gateway.opts.Log)
		return a, errInterrupted
	}
	if errors.Is(err, context.Canceled) {
		err = errInterrupted
	}
	return a, err
}

func (s *Session) notify(ctx context.Context, shard string, n notice) {
	switch {
	case n.Check != nil:
		if producer, ok := s.peer.(TransactionChecker); ok {
			producer.CheckTransaction(n.Check)
		}
	case n.Reset != nil:
		s.peer.OffsetsReset(n.Reset)
	case n.Evicted != nil:
		s.evicted(shard, n.Evicted)
	case n.Revoke != nil:
		s.forget(*n.Revoke, true)
		_ = s.Release(ctx, s.leaveGroup(n.Revoke.Consumer)...) // the client has left through another node; see releaseTime
	case n.Changed != "":
		if consumer, ok := s.peer.(MembersWatcher); ok && shard == s.membersShard(n.Changed) {
			consumer.ConsumersChanged(n.Changed)
		}
	}
}

func (s *Session) ask(ctx context.Context, q question) (a answer, err error) {
	consumer, inspectable := s.peer.(Inspectable)
	switch {
	case q.Reply != nil:
		err = errNoReplies
		if producer, ok := s.peer.(ReplyReceiver); ok {
			err = producer.PushReply(ctx, q.Reply)
		}
	case q.Offsets != nil && !inspectable:
		err = errNotInspectable
	case !inspectable && (q.Consume != nil || q.Running != nil): // the client's own result, because asking through another shard would not help
		a.Told = clients.Unsupported(errNotInspectable.Error())
	case q.Consume != nil:
		a.Told, err = consumer.ConsumeNow(ctx, q.Consume)
	case q.Running != nil:
		a.Told, err = consumer.RunningInfo(ctx, q.Running.Group, q.Running.ClientID, q.Running.Stacks)
	case q.Offsets != nil:
		a.Offsets, err = consumer.ConsumerOffsets(ctx, q.Offsets.Group, q.Offsets.Topic)
	}
	return a, err
}
