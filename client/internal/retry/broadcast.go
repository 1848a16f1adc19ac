package retry

import (
	"context"

	"github.com/metaqio/metaq/client/internal/backoff"
	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// PropertyMember names the broadcast member that a retry is for.
const PropertyMember = "BROADCAST_MEMBER"

// Ask asks a broker whether the group has retries for each broadcast member, and remembers the answer.
func (s *Sender) Ask(ctx context.Context, b *cluster.Broker) error {
	value, err := s.Member.Attribute(ctx, b, "broadcast.retry")
	switch {
	case cluster.Answered(err, protocol.RespNoPermission): // the last answer still counts
		s.brokers.LoadOrStore(b, false)
	case err != nil:
		return err
	default:
		s.brokers.Store(b, value == "member")
	}
	return nil
}

// Retries reports whether a broker has said that it has retries for each broadcast member.
func (s *Sender) Retries(b *cluster.Broker) bool {
	retries, _ := s.brokers.Load(b)
	return retries == true
}

// AnyRetries reports whether Retries is true of some broker.
func (s *Sender) AnyRetries() bool {
	for _, retries := range s.brokers.Range {
		if retries == true {
			return true
		}
	}
	return false
}

// awaitRetries is Retries, but asks a broker that has not answered yet until ctx ends.
func (s *Sender) awaitRetries(ctx context.Context, b *cluster.Broker) (bool, error) {
	for _, known := s.brokers.Load(b); !known; {
		err := s.Ask(ctx, b)
		if known = err == nil; !known && !period.Sleep(ctx, backoff.Max) {
			return false, err
		}
	}
	return s.Retries(b), nil
}
