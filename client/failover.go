package client

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/internal/protocol"
)

// failoverTimeouts is for how many timeouts a request follows a replicated broker, unless its context ends first.
const failoverTimeouts = 10

// leaderless tells whether err is the answer of a node that is cut off from its cluster, or waits for an election.
func leaderless(err error) bool {
	e, ok := errors.AsType[*ServerError](err)
	return ok && e.Code == protocol.RespServiceNotAvailable && strings.HasPrefix(e.Remark, protocol.RemarkNoLeader)
}

// failsOver tells whether another node of b may do what has failed with err, and has it looked for.
func failsOver(b *cluster.Broker, err error) bool {
	return err != nil && (!errors.Is(err, ErrRefused) || leaderless(err) || stopping(err)) &&
		!errors.Is(err, context.Canceled) && !errors.Is(err, ErrClosed) && b.Suspect()
}

// askLeader makes a request that may be repeated, over a connection that link gives. If the broker is replicated, it is repeated through a change of leaders.
func (c *Client) askLeader(ctx context.Context, b *cluster.Broker, link func(context.Context, *cluster.Broker) (*cluster.Link, error),
	code int32, h cluster.Header,
) (*protocol.Command, error) {
	once := func(ctx context.Context) (*protocol.Command, error) {
		k, err := link(ctx, b)
		if err != nil {
			return nil, err
		}
		return c.links.Ask(ctx, k, code, h, nil)
	}
	if !b.Replicated() {
		return once(ctx)
	}
	for began := time.Now(); ; {
		try, cancel := context.WithTimeout(ctx, c.o.timeout)
		answer, err := once(try)
		cancel()
		if !failsOver(b, err) || time.Since(began) > c.patienceWith(b) || ctx.Err() != nil {
			return answer, err
		}
	}
}

// patienceWith is how long a request to b may take, with all attempts.
func (c *Client) patienceWith(b *cluster.Broker) time.Duration {
	if b.Replicated() {
		return failoverTimeouts * c.o.timeout
	}
	return c.o.timeout
}

// producerLink is the connection to b. A new leader hears of our groups first, for it may have transactions to ask about.
func (c *Client) producerLink(ctx context.Context, b *cluster.Broker) (*cluster.Link, error) {
	k, err := b.Link(ctx)
	if err == nil && b.Replicated() {
		err = c.greet(ctx, k)
	}
	return k, err
}
