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

// anyServer stands for the address of whichever name server answers.
const anyServer = "the name server"

const (
	// failoverTimeouts is for how many timeouts after its first failure a request follows a change of leaders.
	failoverTimeouts = 4
	// failoverPause is between its attempts.
	failoverPause = 100 * time.Millisecond
)

// follow calls ask with a server's current address, and retries while another node may take over from that server.
func (c *Client) follow(ctx context.Context, addr string, ask func(addr string) error) error {
	var first time.Time
	for tries := 1; ; tries++ {
		at, replicated := c.locate(addr)
		err := ask(at)
		if ctx.Err() != nil || !c.away(err) {
			return err
		}
		if errors.Is(err, context.DeadlineExceeded) {
			c.retire(at)
		}
		if tries == 1 {
			first = time.Now()
		}
		var patience time.Duration
		if replicated {
			patience = failoverTimeouts * c.o.Timeout
		} else if detailOf(err) == protocol.DetailNoLeader { // a minority partition says this soon after a client connects
			patience = c.o.Timeout
		}
		if addr == anyServer || replicated {
			c.passOver(at)
		}
		if untried := addr == anyServer && tries < len(c.servers); !untried && time.Since(first) >= patience {
			return err
		}
		select {
		case <-time.After(failoverPause):
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		}
		if addr != anyServer {
			_, _ = c.Brokers(ctx) // without an answer it stays where it was
		}
	}
}

// proven is the address for a request that must not be repeated: a replicated broker has just answered there.
func (c *Client) proven(ctx context.Context, addr string) (string, error) {
	if _, replicated := c.locate(addr); !replicated {
		return addr, nil
	}
	err := c.follow(ctx, addr, func(at string) error {
		addr = at
		_, err := c.callOnce(ctx, c.o.Timeout, at, protocol.ReqGetMaxOffset, &protocol.GetMaxOffsetRequest{Topic: []byte(message.TopicAutoCreate)}, nil)
		if c.away(err) {
			return err
		}
		return nil
	})
	return addr, err
}

// locate tells where the server is now that once had an address, and whether it is one of a cluster.
func (c *Client) locate(addr string) (at string, replicated bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if addr == anyServer {
		return c.server, len(c.leaders) > 0
	}
	if name, ok := c.names[addr]; ok {
		return c.leaders[name], true
	}
	return addr, false
}

func (c *Client) nameServer() string {
	at, _ := c.locate(anyServer)
	return at
}

// passOver has the next name server asked, if the present one has failed.
func (c *Client) passOver(failed string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.server == failed {
		c.server = c.servers[(slices.Index(c.servers, failed)+1)%len(c.servers)]
	}
}

// learn records the addresses of replicated brokers from the body of a name server's response.
func (c *Client) learn(replicated []string, body any) {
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
		if addr := master(b.BrokerAddrs); addr != "" && (slices.Contains(replicated, b.BrokerName) || c.leaders[b.BrokerName] != "") {
			c.names[addr], c.leaders[b.BrokerName], c.brokers = b.BrokerName, addr, nil
		}
	}
}

// away reports whether err says that a server does not serve now.
func (c *Client) away(err error) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e, refused := errors.AsType[*Error](err); refused {
		return e.detail == protocol.DetailNoLeader || e.detail == protocol.DetailStopping
	}
	return err != nil && c.conns != nil
}

func detailOf(err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.detail
	}
	return ""
}

// repeatable reports whether a request does no harm if it is served twice.
func repeatable(code int32) bool {
	switch code {
	case protocol.ReqSendMessage, protocol.ReqSendMessageV2, protocol.ReqSendBatchMessage, protocol.ReqResendDeadLetter, protocol.ReqResumeCheckHalfMessage,
		protocol.ReqConsumeMessageDirectly:
		return false
	}
	return true
}

// doneBefore reports whether an outcome is that of a request that was served already.
func doneBefore(code int32, answer *protocol.Command, err error) bool {
	return detailOf(err) == protocol.DetailRecalled || err == nil && code == protocol.ReqDeleteOffsets && answer.Code == protocol.RespQueryNotFound
}
