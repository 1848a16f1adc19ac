package cluster

import (
	"cmp"
	"context"
	"errors"
	"math"
	"strconv"
	"strings"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// usualLimit is the body size limit assumed for a broker that does not report one.
const usualLimit = 4 << 20

// MaxBodySize is the size of the largest body that all brokers of a topic take.
func (r *Routes) MaxBodySize(ctx context.Context, topic string) (int, error) {
	route, err := r.Get(ctx, topic)
	if errors.Is(err, ErrUnavailable) {
		return usualLimit, nil // the send waits for the servers
	}
	if err != nil {
		return 0, err
	}
	limit := int64(math.MaxInt32)
	for _, to := range route.Write {
		if to.limit.Load() == 0 {
			to.limit.Store(to.askLimit(ctx))
		}
		limit = min(limit, cmp.Or(to.limit.Load(), usualLimit))
	}
	return int(limit), nil
}

// askLimit asks a broker for its body size limit. It returns 0 if the broker is unreachable.
func (b *Broker) askLimit(ctx context.Context) int64 {
	answer, err := b.links.Call(ctx, b.Address(), protocol.ReqGetBrokerConfig, NoHeader{}, nil)
	if errors.Is(err, ErrUnavailable) {
		return 0
	}
	if err != nil {
		b.links.o.Log.Debug("a broker does not tell how large messages may be", "broker", b.Name, "error", err)
		return usualLimit
	}
	for line := range strings.Lines(string(answer.Body)) {
		if name, value, _ := strings.Cut(strings.TrimSpace(line), "="); name == "maxMessageSize" {
			if n, err := strconv.ParseInt(value, 10, 64); err == nil && n > 0 {
				return n
			}
		}
	}
	return usualLimit
}
