package notify

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// chatInterval keeps a bot below 20 messages a minute. WeCom refuses more, and DingTalk then blocks the bot for 10 minutes.
const chatInterval = 3200 * time.Millisecond

// pacer spaces the messages to each chat. Receivers with the same address share a limit.
type pacer struct {
	mu       sync.Mutex
	limiters map[string]*rate.Limiter // by address; only those in use
}

func (p *pacer) reserve(address string) *rate.Reservation {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.limiters, func(_ string, l *rate.Limiter) bool { return l.Tokens() >= 1 })
	if p.limiters[address] == nil {
		p.limiters[address] = rate.NewLimiter(rate.Every(chatInterval), 1)
	}
	return p.limiters[address].Reserve()
}

// wait returns when the next message to an address may be sent.
func (p *pacer) wait(ctx context.Context, address string) error {
	slot := p.reserve(address)
	select {
	case <-time.After(slot.Delay()):
		return nil
	case <-ctx.Done():
		slot.Cancel()
		return fmt.Errorf("wait for earlier messages to the chat: %w", ctx.Err())
	}
}

// pauseError is a failure after which the receiver must not be tried for a while.
type pauseError struct {
	error
	pause time.Duration
}

func (e *pauseError) Unwrap() error { return e.error }

// RetryAfter returns the least time between an error of [Sender.Send] and the next attempt. It is 0 for most errors.
func RetryAfter(err error) time.Duration {
	if e, ok := errors.AsType[*pauseError](err); ok {
		return e.pause
	}
	return 0
}
