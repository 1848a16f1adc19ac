package torture

import (
	"context"
	"fmt"
	"net/http"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/operator"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

const maxShards, maxQueues = 4, 4

func init() {
	register(feature{name: "add or remove shard", traits: Exclusive | MovesShards | MovesKeys, prepare: planShards, change: resizeShards})
	register(feature{name: "add queue", traits: MovesKeys, manage: addQueue})
}

// shardPlan is the state of resizeShards.
type shardPlan struct {
	shards  []health.ShardStatus
	removal *event // nil: a shard is added
}

// planShards gives the topics time to audit a shard before its removal.
func planShards(a *actor) bool {
	status, known := a.awaitStatus()
	plan := stateOf[shardPlan](a)
	plan.shards = status.Shards
	if shards := len(plan.shards); !known || shards == 1 || shards < maxShards && a.oneIn(2) {
		return known
	}
	victim := pick(a.random, plan.shards[1:]...).Name
	plan.removal = a.operation("removes " + victim)
	plan.removal.place.shard = victim
	a.locked(func() { a.removal = plan.removal })
	return period.Sleep(a.ctx, reactionTime+shardAuditPause)
}

// resizeShards adds or removes a shard, so names are used again. A removal that the consumers do not allow in time is called off.
func resizeShards(a *actor) {
	rebalance := func(shards int) error {
		return a.command(func(ctx context.Context, o operator.Client) (string, error) {
			o.Discard = true // gives up only consumed messages
			return o.Rebalance(ctx, shards, false)
		})
	}
	plan := stateOf[shardPlan](a)
	shards, e := len(plan.shards), plan.removal
	if e == nil {
		a.complete(a.operation(fmt.Sprint("grows to ", shards+1)), func() error { return rebalance(shards + 1) })
		return
	}
	victim, endAudits := e.place.shard, func() { a.removal = nil }
	defer a.locked(endAudits)
	end := a.now() + commandTime
	a.complete(e, func() error {
		switch {
		case a.now() >= end:
			a.locked(endAudits)
			return rebalance(shards)
		case victim == plan.shards[shards-1].Name:
			return rebalance(shards - 1)
		}
		return a.command(func(ctx context.Context, o operator.Client) (string, error) {
			o.Discard = true
			return o.RemoveShard(ctx, victim, false)
		})
	})
}

// addedQueues counts the queues that an actor has added to its topic.
type addedQueues int32

func addQueue(a *actor) {
	added := stateOf[addedQueues](a)
	queues := initialQueues + int32(*added) + 1
	if queues > maxQueues || !period.Sleep(a.load, a.upTo(2*operationPause)) {
		return
	}
	*added++
	grow := func() error {
		return a.administer(http.MethodPatch, a.topic.path(), manage.TopicChange{Queues: &queues}, nil)
	}
	a.complete(a.operation(fmt.Sprint("grows to ", queues)), func() error {
		if err := grow(); !hasStatus(err, http.StatusConflict) {
			return err
		}
		return a.awaitResize(a.now(), grow)
	})
}
