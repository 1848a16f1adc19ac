package messaging

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/branches"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/message"
)

// Atomic is the acknowledgements and sends of one transaction.
type Atomic struct {
	ID       string      `json:"id,omitempty" maxLength:"255" doc:"Names the transaction. With it, a request may be repeated, and succeeds again without effect."`
	Receipts []string    `json:"receipts" minItems:"1" maxItems:"1000" nullable:"false" doc:"Of one shard, which stores the messages too."`
	Messages []Addressed `json:"messages" maxItems:"1000"`
}

// Addressed is a message with its topic.
type Addressed struct {
	Topic string `json:"topic"`
	Outgoing
}

// AckAndSend acknowledges messages and sends others atomically.
func (s *Service) AckAndSend(ctx context.Context, c *broker.Caller, group, topic string, a Atomic) error {
	session, err := s.consumer(c, group, topic)
	if err != nil {
		return err
	}
	name := sha256.Sum256(fmt.Appendf(nil, "%s %s", group, cmp.Or(a.ID, message.NewUniqueKey())))
	work, shard := branches.Work{XID: fmt.Sprintf("0:%x:", name[:16])}, ""
	for _, text := range a.Receipts {
		r, err := parseReceipt(group, topic, text)
		if err != nil {
			return err
		}
		if shard = cmp.Or(shard, string(r.Broker)); shard != string(r.Broker) {
			return invalid("the receipts are of the shards %s and %s, and a transaction has one shard: receive with the parameter shard, or make one for each", shard, r.Broker)
		}
		work.Receipts = append(work.Receipts, r)
	}
	for i, m := range a.Messages {
		e, err := m.encode(s.catalog.Config().MaxMessageBytes)
		switch {
		case err != nil:
			return refusal.New(refusal.Of(err).Reason, "messages[%d]: %v", i, err)
		case m.Body == nil && m.BodyBase64 == nil:
			return withoutBody(i)
		case m.Shard != "" && m.Shard != shard:
			return invalid("messages[%d] is for shard %s, the receipts are of %s, and a transaction has one shard", i, m.Shard, shard)
		}
		work.Messages = append(work.Messages, SendRequest(s.manage.StoredTopic(m.Topic), e.to.ID, false, e.properties, e.body))
	}
	return session.CommitOnePhase(ctx, shard, &work)
}
