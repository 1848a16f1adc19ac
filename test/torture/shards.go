package torture

import (
	"context"
	"fmt"
	"net/http"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/cluster/operator"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

const maxShards, maxQueues = 4, 4

func init() {
	register(feature{name: "add or remove shard", traits: Exclusive | MovesShards | MovesKeys, change: resizeShards})
	register(feature{name: "add queue", traits: MovesKeys, manage: addQueue})
}

// resizeShards adds or removes a shard, so names are used again. A removal that the consumers do not allow in time is called off.
func resizeShards(a *actor) {
	status, known := a.awaitStatus()
	if !known {
		return
	}
	rebalance := func(shards int) error {
		return a.command(func(ctx context.Context, o operator.Client) (string, error) {
			o.Discard = true // gives up only consumed messages
			return o.Rebalance(ctx, shards, false)
		})
	}
	shards := len(status.Shards)
	if shards == 1 || shards < maxShards && a.oneIn(2) {
		a.complete(a.operation(fmt.Sprint("grows to ", shards+1)), func() error { return rebalance(shards + 1) })
		return
	}
	victim := pick(a.random, status.Shards[1:]...).Name
	if a.options.Upgrade { // the previous release removes only the last one
		victim = status.Shards[shards-1].Name
	}
	e := a.operation("removes " + victim)
	e.place.shard = victim
	end := a.now() + commandTime
	a.complete(e, func() error {
		switch {
		case a.now() >= end:
			return rebalance(shards)
		case victim == status.Shards[shards-1].Name:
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
	a.complete(a.operation(fmt.Sprint("grows to ", queues)), func() error {
		return a.administer(http.MethodPatch, a.topic.path(), manage.TopicChange{Queues: &queues}, nil)
	})
}
