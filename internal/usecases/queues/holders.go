package queues

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/leader"
)

// holderPause is the time between two attempts to get what a silent node holds.
const holderPause = reportPause / 4

// holderQuery asks whether a node with a use has shown that it is alive.
type holderQuery struct {
	Key    useKey
	Asking string // a node
	Within time.Duration
}

var holderOp = leader.Op[holderQuery, bool]{Name: "find-queue-holder", Repeatable: true}

func (s *Service) handleHolders() {
	leader.Handle(s.opts.Router, holderOp, func(_ context.Context, _ leader.Shard, query holderQuery) (bool, error) {
		return s.usage.hasLiveHolder(s.control.Leader().Term, query), nil
	})
}

// outwaitLostHolder repeats try while that conflicts with a use whose node has been silent since the first attempt. A client whose node has
// failed connects to another one at once, and must not be locked out by its former self.
func (c *Client) outwaitLostHolder(ctx context.Context, try func() (conflict *useKey)) {
	to := leader.Target{Shard: c.s.opts.Router.Control(), Identity: c.caller.Identity}
	for began := time.Now(); ; {
		conflict := try()
		if conflict == nil || time.Since(began) > leader.CallTime {
			return
		}
		alive, err := holderOp.Call(ctx, c.s.opts.Router, to, holderQuery{*conflict, c.s.presence.node, time.Since(began)})
		if alive || err != nil || !period.Sleep(ctx, holderPause) {
			return
		}
	}
}

func (u *usage) hasLiveHolder(term uint64, query holderQuery) bool {
	u.lock(term)
	defer u.mu.Unlock()
	holders := u.users[query.Key]
	if holders == nil {
		return false
	}
	for node, n := range u.nodes {
		alive := node == u.own || node == query.Asking || time.Since(n.heard) < query.Within
		for _, one := range holders.list {
			if alive && n.uses[one.Serial] == one {
				return true
			}
		}
	}
	return false
}
