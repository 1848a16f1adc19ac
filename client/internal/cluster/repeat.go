package cluster

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// failoverTimeouts is for how many timeouts a request follows a replicated broker, unless its context ends first.
const failoverTimeouts = 10

// RequestTimeout is how long a request to b may take, with all attempts.
func (b *Broker) RequestTimeout() time.Duration {
	if b.Replicated() {
		return failoverTimeouts * b.links.o.Timeout
	}
	return b.links.o.Timeout
}

// Repeat makes an idempotent request. If b is replicated, the request is retried across a leader change.
func (b *Broker) Repeat(ctx context.Context, ask func(context.Context, *Link) error) error {
	once := func(ctx context.Context) error {
		k, err := b.Link(ctx)
		if err != nil {
			return err
		}
		return ask(ctx, k)
	}
	if !b.Replicated() {
		return once(ctx)
	}
	for began := time.Now(); ; {
		try, cancel := context.WithTimeout(ctx, b.links.o.Timeout)
		err := once(try)
		cancel()
		if !b.FailsOver(err) || time.Since(began) > b.RequestTimeout() || ctx.Err() != nil {
			return err
		}
	}
}

// Call is Repeat for a request without a body.
func (b *Broker) Call(ctx context.Context, code int32, h Header) (answer *protocol.Command, err error) {
	err = b.Repeat(ctx, func(ctx context.Context, k *Link) (err error) {
		answer, err = b.links.Ask(ctx, k, code, h, nil)
		return err
	})
	return answer, err
}

// Ask is like Call, but first ensures that the broker knows the client's groups.
func (b *Broker) Ask(ctx context.Context, code int32, h Header) (answer *protocol.Command, err error) {
	err = b.Repeat(ctx, func(ctx context.Context, k *Link) (err error) {
		if err = b.links.Greet(ctx, k); err == nil {
			answer, err = b.links.Ask(ctx, k, code, h, nil)
		}
		return err
	})
	return answer, err
}

// Proven is Link for a request that must not be repeated. For a replicated broker, it returns a connection that has just had a response.
func (b *Broker) Proven(ctx context.Context) (proven *Link, err error) {
	if !b.Replicated() {
		return b.Link(ctx)
	}
	err = b.Repeat(ctx, func(ctx context.Context, k *Link) error {
		proven = k
		return b.links.Ping(ctx, k)
	})
	return proven, err
}
