package manage

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/refusal"
)

const (
	electionTime = 4 * time.Second       // that a request waits for a leader
	retryPause   = 25 * time.Millisecond // meanwhile
	downTime     = 15 * time.Second      // that the next ones do not wait, if none has come
	deposedTime  = 2 * time.Second       // that a node which has lost the lead gets to answer, at least
)

// errNotSent says that a request has not reached a leader, and may be repeated.
var errNotSent = errors.New("no leader can be reached")

func (m *Service) leader(shard string) broker.Leader {
	if m.opts.Cluster == nil {
		return broker.Leader{ID: 1, Here: true}
	}
	return m.opts.Cluster.Leader(shard)
}

// borrow gives this node's broker of a shard, or nil.
func (m *Service) borrow(shard string) (b *broker.Broker, release func()) {
	if m.opts.Cluster == nil {
		return m.opts.Broker, func() {}
	}
	return m.opts.Cluster.Borrow(shard)
}

// Transport carries requests to the hosts that [Service.Reach] names.
func (m *Service) Transport() http.RoundTripper { return m.nodes }

func (m *Service) dial(ctx context.Context, _, address string) (net.Conn, error) {
	host, _, _ := strings.Cut(address, ":")
	node, err := strconv.ParseUint(host, 10, 64)
	if err != nil {
		return nil, err
	}
	c, err := m.opts.Cluster.Dial(ctx, node)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNotSent, err)
	}
	return c, nil
}

// Reach says whether this node leads a shard. If not, it has remote send a request to the one that does. It waits out an
// election, and calls remote again only if nothing has happened.
func (m *Service) Reach(ctx context.Context, shard string, remote func(ctx context.Context, host string) error) (here bool, _ error) {
	for began := time.Now(); ; {
		leader := m.leader(shard)
		if leader.Here {
			m.gaveUp.Delete(shard)
			return true, nil
		}
		err := errNotSent
		if leader.ID != 0 {
			err = m.whileLeading(ctx, shard, leader.ID, remote)
		}
		switch {
		case err == nil:
			m.gaveUp.Delete(shard)
			return false, nil
		case ctx.Err() != nil:
			return false, context.Cause(ctx)
		case !errors.Is(err, errNotSent):
			return false, &refusal.Error{
				Reason: refusal.Unavailable, Text: fmt.Sprintf("the leader of shard %s has not answered: %v", shard, err),
				Next: "check whether the request has taken effect, then try again",
			}
		case time.Since(began) > electionTime || m.down(shard):
			m.gaveUp.Store(shard, time.Now())
			return false, &refusal.Error{
				Reason: refusal.NotLeading, Text: fmt.Sprintf("shard %s: %v", shard, err), Next: "try another node, and see `metaq cluster status`",
			}
		}
		pause(ctx, retryPause)
	}
}

// down says whether waiting for the leader of a shard has just been in vain.
func (m *Service) down(shard string) bool {
	at, ok := m.gaveUp.Load(shard)
	return ok && time.Since(at.(time.Time)) < downTime
}

// whileLeading ends a request to a node that has lost the lead: it may hang, or be cut off.
func (m *Service) whileLeading(ctx context.Context, shard string, node uint64, remote func(context.Context, string) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel(nil)
	watching.Go(func() {
		for deposed := false; pause(ctx, deposedTime); {
			now := m.leader(shard).ID
			if deposed && now != node {
				cancel(errors.New("it has lost the lead"))
			}
			deposed = now != node
		}
	})
	return remote(ctx, strconv.FormatUint(node, 10))
}

// pause waits, and says whether ctx goes on.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
