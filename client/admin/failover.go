package admin

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// currentNameServerAlias is a placeholder address that resolves to the name server currently in use.
const currentNameServerAlias = "the name server"

const (
	// failoverTimeoutMultiplier is how long a request keeps retrying after its first failure, in multiples of Options.Timeout.
	failoverTimeoutMultiplier = 4
	// failoverPause is the pause between two attempts of a request.
	failoverPause = 100 * time.Millisecond
)

// withFailover calls ask with the current address of the server that was known at addr. If that server is unavailable, withFailover retries
// for a limited time, with the next name server or with the broker's new leader.
func (c *Client) withFailover(ctx context.Context, addr string, ask func(addr string) error) error {
	var first time.Time
	for tries := 1; ; tries++ {
		at, replicated := c.currentAddr(addr)
		err := ask(at)
		if ctx.Err() != nil || !c.isUnavailable(err) {
			return err
		}
		if errors.Is(err, context.DeadlineExceeded) {
			c.stopUsingConn(at)
		}
		if tries == 1 {
			first = time.Now()
		}
		var retryWindow time.Duration
		if replicated {
			retryWindow = failoverTimeoutMultiplier * c.o.Timeout
		} else if errorDetail(err) == protocol.DetailNoLeader {
			// "No leader" is retried even if the server is not known to be replicated. A new client may get this error from a node in
			// a minority partition before the client has learned about the replicas.
			retryWindow = c.o.Timeout
		}
		if addr == currentNameServerAlias || replicated {
			c.rotateNameServer(at)
		}
		if untried := addr == currentNameServerAlias && tries < len(c.servers); !untried && time.Since(first) >= retryWindow {
			return err
		}
		select {
		case <-time.After(failoverPause):
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		}
		if addr != currentNameServerAlias {
			_, _ = c.Brokers(ctx) // refreshes the leaders' addresses; after an error, the old ones are used
		}
	}
}

// probeLeaderAddr returns the address to which to send a request that must not be retried. For a replicated broker, it repeats a
// read-only request until a leader responds, and returns that leader's address. For any other server, it returns addr.
func (c *Client) probeLeaderAddr(ctx context.Context, addr string) (string, error) {
	if _, replicated := c.currentAddr(addr); !replicated {
		return addr, nil
	}
	err := c.withFailover(ctx, addr, func(at string) error {
		addr = at
		_, err := c.callOnce(ctx, c.o.Timeout, at, protocol.ReqGetMaxOffset, &protocol.GetMaxOffsetRequest{Topic: []byte(message.TopicAutoCreate)}, nil)
		if c.isUnavailable(err) {
			return err
		}
		return nil
	})
	return addr, err
}

// currentAddr translates an address that may be outdated: to the last known leader if addr belongs to a replicated broker, or to the name
// server in use if addr is currentNameServerAlias. replicated reports whether the server is part of a replicated cluster.
func (c *Client) currentAddr(addr string) (at string, replicated bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if addr == currentNameServerAlias {
		return c.currentServer, len(c.leaderAddrs) > 0
	}
	if name, ok := c.brokerNames[addr]; ok {
		return c.leaderAddrs[name], true
	}
	return addr, false
}

func (c *Client) currentNameServer() string {
	at, _ := c.currentAddr(currentNameServerAlias)
	return at
}

// rotateNameServer switches to the next name server, if the current one is the one that failed.
func (c *Client) rotateNameServer(failed string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.currentServer == failed {
		c.currentServer = c.servers[(slices.Index(c.servers, failed)+1)%len(c.servers)]
	}
}

// recordLeaders caches the leader addresses that it finds in body, a decoded route or cluster description from a name server. replicated
// lists the names of the brokers that have replicas.
func (c *Client) recordLeaders(replicated []string, body any) {
	var brokers []protocol.BrokerData
	switch body := body.(type) {
	case *protocol.TopicRouteData:
		brokers = body.BrokerDatas
	case *protocol.ClusterInfo:
		brokers = slices.Collect(maps.Values(body.BrokerAddrTable))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, b := range brokers {
		if addr := masterAddr(b.BrokerAddrs); addr != "" && (slices.Contains(replicated, b.BrokerName) || c.leaderAddrs[b.BrokerName] != "") {
			c.brokerNames[addr], c.leaderAddrs[b.BrokerName], c.brokers = b.BrokerName, addr, nil
		}
	}
}

// isUnavailable reports whether err means that the server is unreachable, is stopping or has no leader. Network errors do not count once
// the Client is closed.
func (c *Client) isUnavailable(err error) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e, refused := errors.AsType[*Error](err); refused {
		return e.detail == protocol.DetailNoLeader || e.detail == protocol.DetailStopping
	}
	return err != nil && c.conns != nil
}

// errorDetail returns MetaQ's sub-code of an error response, such as protocol.DetailNoLeader, or "" if there is none.
func errorDetail(err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.detail
	}
	return ""
}

// isIdempotent reports whether a request can safely be executed twice.
func isIdempotent(code int32) bool {
	switch code {
	case protocol.ReqSendMessage, protocol.ReqSendMessageV2, protocol.ReqSendBatchMessage, protocol.ReqResendDeadLetter, protocol.ReqResumeCheckHalfMessage,
		protocol.ReqConsumeMessageDirectly:
		return false
	}
	return true
}

// earlierAttemptExecuted reports whether the result of a retried request shows that an earlier attempt has succeeded: the delayed message
// is already recalled, or the offsets are already deleted.
func earlierAttemptExecuted(code int32, answer *protocol.Command, err error) bool {
	return errorDetail(err) == protocol.DetailRecalled || err == nil && code == protocol.ReqDeleteOffsets && answer.Code == protocol.RespQueryNotFound
}
