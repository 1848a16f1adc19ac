package gateway

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/leader"
)

// A simple gRPC consumer polls its topics round-robin. So its long poll on a quiet topic ends early, without messages, when another topic
// has some.

const (
	maxOtherTopics  = 16                   // that one receive watches
	otherTopicPause = 5 * time.Millisecond // bounds the calls if two topics report messages that the consumer then does not get
	topicsAge       = 5 * time.Second      // for which a leader's answer is used
)

type memberRequest struct{ Group, Member string }

var topicsOp = leader.Op[memberRequest, []string]{Name: "member-topics", Repeatable: true}

// memberTopics is the subscriptions of a client whose settings have gone to another connection.
type memberTopics struct {
	of    memberRequest
	names []string
	at    time.Time
}

func (g *Gateway) handleOtherTopics() {
	handle(g, topicsOp, func(_ context.Context, b *broker.Broker, c *broker.Caller, r memberRequest) ([]string, error) {
		return b.TopicsOf(c, r.Group, r.Member)
	})
}

// otherTopics returns the further topics of a simple consumer whose request may wait, or nil.
func (s *Session) otherTopics(ctx context.Context, r *popping.Request) []string {
	if r.Member == "" || r.Renew || r.Subscriber != "" || r.Wait <= 0 {
		return nil
	}
	others := slices.DeleteFunc(s.subscribed(ctx, memberRequest{string(r.Group), r.Member}), func(name string) bool { return name == string(r.Topic) })
	if len(others) == 0 {
		return nil
	}
	rand.Shuffle(len(others), func(i, k int) { others[i], others[k] = others[k], others[i] })
	return others[:min(len(others), maxOtherTopics)]
}

// subscribed returns a copy of the topics of a member.
func (s *Session) subscribed(ctx context.Context, member memberRequest) []string {
	s.mu.Lock()
	beat, known := s.beat, s.topics
	s.mu.Unlock()
	if beat != nil && !beat.IfAbsent && len(beat.Consumers) == 1 && beat.Consumers[0].Group == member.Group {
		return beat.Consumers[0].Topics()
	}
	if known.of != member || time.Since(known.at) > topicsAge {
		ctx, cancel := context.WithTimeout(ctx, failedPause)
		defer cancel()
		names, _ := callDetached(ctx, s, topicsOp, s.membersShard(member.Group), member) // without them the receive waits its whole time
		known = memberTopics{member, names, time.Now()}
		s.mu.Lock()
		s.topics = known
		s.mu.Unlock()
	}
	return slices.Clone(known.names)
}
