package torture

import (
	"context"

	"github.com/metaqio/metaq/client"
)

func init() {
	classicOnly := []protocol{overClassic}
	register(feature{name: "push", protocols: classicOnly, group: groupKind{retries: true, resets: true}, consume: func(ctx context.Context, a *actor) error {
		return a.push(ctx, client.Subscribe(a.topic.name, "*"), client.MaxAttempts(maxRetries))
	}})
	register(feature{name: "orderly", protocols: classicOnly, group: groupKind{ordered: true, resets: true}, consume: func(ctx context.Context, a *actor) error {
		return a.push(ctx, client.Subscribe(a.topic.name, "*"), client.MaxAttempts(maxRetries), client.Ordered())
	}})
	register(feature{name: "broadcast", protocols: classicOnly, group: groupKind{broadcast: true, resets: true}, consume: func(ctx context.Context, a *actor) error {
		return a.push(ctx, client.Subscribe(a.topic.name, "*"), client.Broadcast(), client.ProgressOnServer())
	}})

	// Each start of a member has another filter. All filters have the tag a, so the group may skip none of those messages.
	tagA := groupKind{wants: func(m *message) bool { return m.tag == "a" }}
	register(feature{name: "changing filters", protocols: classicOnly, group: tagA, consume: func(ctx context.Context, a *actor) error {
		const condition = "TAGS IN ('a', 'c')"
		subscribe := client.Subscribe
		if a.filter = pick(a.random, "a", "a || b", "*", condition); a.filter == condition {
			subscribe = client.SubscribeSQL
		}
		return a.push(ctx, client.MaxAttempts(maxRetries), subscribe(a.topic.name, a.filter))
	}})
}
