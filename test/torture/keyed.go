package torture

import (
	"context"
	"fmt"
	"sync"

	"github.com/metaqio/metaq/client"
)

func init() {
	register(feature{name: "keyed send", protocols: allProtocols, produce: func(a *actor) { a.sendPersistently(a.newKeyedMessage(false)) }})
	register(feature{name: "merged send", protocols: []protocol{overClassic}, produce: sendMerged})
}

// latestOfKeys has the last message of each of an actor's order keys.
type latestOfKeys [3]*message

func (a *actor) newKeyedMessage(repeated bool) *message {
	latest := stateOf[latestOfKeys](a)
	i := a.below(len(latest))
	latest[i] = a.newMessage(func(m *message) { m.key, m.follows, m.repeated = fmt.Sprintf("%.1s%d", a.name, i), latest[i], repeated })
	return latest[i]
}

// sendMerged sends asynchronously, with the client's own retries. Some bursts are so long that the client merges their messages.
func sendMerged(a *actor) {
	const shortBurst, longBurst = 3, 40
	producer := a.classicProducer(client.Retries(clientRetries))
	count := shortBurst
	if a.oneIn(12) {
		count = longBurst
	}
	ctx, cancel := context.WithTimeout(a.ctx, 3*callTime)
	defer cancel()
	var answered sync.WaitGroup
	for range count {
		m := a.newKeyedMessage(true)
		e := a.begin(a.event(sent, m, "asynchronous"))
		answered.Add(1)
		producer.SendAsync(ctx, m.forClassic(), func(s client.Sent, err error) {
			defer answered.Done()
			a.finish(e, classicSendResult(m, s, err))
		})
	}
	answered.Wait()
}
