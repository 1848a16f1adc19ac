package gateway

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
)

// spools reports whether the node's spool takes a send if no leader does.
func (s *Session) spools(shard string, r *sending.Request) bool {
	return s.gateway.opts.Spool != nil && s.router.Catalog().Spooled.Available(r.Topic, shard)
}

// spool keeps a send on this node. It waits for the disk even if ctx ends, because the spool uses the request until then.
func (s *Session) spool(ctx context.Context, shard string, r *sending.Request) (sent sending.Sent, err error) {
	if ctx.Err() != nil {
		return sent, context.Cause(ctx)
	}
	done := make(chan struct{})
	s.gateway.opts.Spool.Keep(shard, &broker.Caller{Identity: s.identity, Host: s.gateway.opts.Host(shard)}, r, func(answer *sending.Sent, failure error) {
		if err = failure; err == nil {
			sent = *answer
		}
		close(done)
	})
	<-done
	return sent, err
}

// leaderPause is between two looks for a leader.
const leaderPause = 25 * time.Millisecond

// spoolsNow reports whether a send goes into the spool without an attempt at a leader. It waits for an election itself, because the router
// would wait longer than clients do. While there is a leader, it does not look up the topic.
func (s *Session) spoolsNow(ctx context.Context, shard string, r *sending.Request) bool {
	for s.router.Leader(shard).ID == 0 && s.spools(shard, r) {
		if s.gateway.opts.Spool.CutOff(shard) {
			return true
		}
		if !period.Sleep(ctx, leaderPause) {
			break
		}
	}
	return false
}
