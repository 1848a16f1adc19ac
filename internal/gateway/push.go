package gateway

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

const (
	pushPollTime = 20 * time.Second
	// limitedPause is the pause after a receive that a limit of the group has left empty.
	limitedPause = 100 * time.Millisecond
)

// Credit is the number of messages that a client is ready to take. Any goroutine may add to it, and one call of [Session.Push] spends it.
type Credit struct {
	messages atomic.Int64
	added    chan struct{}
}

// NewCredit creates a credit of so many messages.
func NewCredit(messages int) *Credit {
	c := &Credit{added: make(chan struct{}, 1)}
	c.Add(messages)
	return c
}

// Add lets so many further messages be delivered.
func (c *Credit) Add(messages int) {
	c.messages.Add(int64(max(messages, 0)))
	select {
	case c.added <- struct{}{}:
	default:
	}
}

// await returns the credit as soon as it is positive, or 0 when ctx has ended.
func (c *Credit) await(ctx context.Context) int64 {
	for ctx.Err() == nil {
		if n := c.messages.Load(); n > 0 {
			return n
		}
		select {
		case <-c.added:
		case <-ctx.Done():
		}
	}
	return 0
}

// Push calls deliver with the messages of a request's topic, one for each unit of credit. It leases no message without credit, so other members
// get those. The session renews the leases until the client settles the messages, and therefore needs a peer.
//
// Push waits out a shard without a leader. It returns when ctx ends, a receive is refused, or deliver fails; messages that it has not
// delivered then come again at once.
func (s *Session) Push(ctx context.Context, request popping.Request, credit *Credit, deliver func(*broker.Delivery) error) error {
	request.Renew, request.Wait = true, pushPollTime
	for n := credit.await(ctx); n > 0; n = credit.await(ctx) {
		request.Max = int32(min(n, int64(request.MaxMessages())))
		if err := s.pushOnce(ctx, &request, credit, deliver); err != nil && ctx.Err() == nil {
			return err
		}
	}
	return context.Cause(ctx)
}

func (s *Session) pushOnce(ctx context.Context, r *popping.Request, credit *Credit, deliver func(*broker.Delivery) error) error {
	step, release := memory.Part(ctx)
	defer release()
	got, err := s.Receive(step, "", r)
	switch {
	case refusal.NotExecuted(err) || refusal.OutcomeUnknown(err):
		period.Sleep(ctx, failedPause)
		return nil
	case err != nil:
		return err
	case len(got.Messages) == 0 && s.life.Err() != nil:
		return errInterrupted
	case len(got.Messages) == 0 && limited(got):
		period.Sleep(ctx, limitedPause)
	}
	for i := range got.Messages {
		credit.messages.Add(-1)
		if err := deliver(&got.Messages[i]); err != nil {
			_ = s.Release(ctx, got.Receipts()[i:]...) // see releaseTime
			return err
		}
	}
	return nil
}
