package torture

import (
	"context"
	"slices"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/base/period"
)

func init() {
	register(feature{name: "assigned", protocols: []protocol{overClassic}, group: groupKind{ordered: true, unlocked: true}, consume: consumeAssigned})
}

// consumeAssigned reads a fixed share of the queues and commits by itself, as a stream processor does.
func consumeAssigned(ctx context.Context, a *actor) error {
	puller, err := a.classic().Puller(a.group.name, client.FromFirst(), client.ManualCommit())
	if err != nil {
		return err
	}
	var assigned []client.Queue
	for ctx.Err() == nil {
		queues, err := puller.Queues(ctx, a.topic.name)
		queues = slices.DeleteFunc(queues, func(q client.Queue) bool { return q.ID%membersOfGroup != a.member })
		if err == nil && !slices.Equal(queues, assigned) && puller.Assign(ctx, queues...) == nil {
			assigned = queues
		}
		if len(assigned) == 0 {
			period.Sleep(ctx, pollTime)
			continue
		}
		a.pollAndCommit(ctx, puller)
	}
	return nil
}

func (a *actor) pollAndCommit(ctx context.Context, puller *client.Puller) {
	poll, cancel := context.WithTimeout(ctx, pollTime)
	defer cancel()
	deliveries, _ := puller.Poll(poll, popBatch) // an empty poll ends with an error
	for _, d := range deliveries {
		if m := a.receive(a.pulled(d)); m != nil {
			_ = a.handle(ctx, m, false) // it does not fail
		}
	}
	_ = a.commit(puller.Commit) // the next poll repeats it
}
