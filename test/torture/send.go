package torture

import "context"

const plainName = "plain send"

func init() {
	register(feature{name: plainName, protocols: allProtocols, produce: func(a *actor) { a.sendPersistently(a.newMessage(nil)) }})
}

// attempt records one request that sends messages; request returns a result for each.
func (a *actor) attempt(messages []*message, note string, request func(context.Context) []result) []result {
	events := make([]*event, len(messages))
	for i, m := range messages {
		events[i] = a.begin(a.event(sent, m, note))
	}
	ctx, cancel := a.call()
	defer cancel()
	results := request(ctx)
	for i, e := range events {
		a.finish(e, results[i])
	}
	return results
}

// send makes one attempt.
func (a *actor) send(over protocol, m *message) result {
	return a.attempt([]*message{m}, string(over), func(ctx context.Context) []result {
		switch over {
		case overGRPC:
			return []result{a.sendGRPC(ctx, m.forGRPC())}
		case overHTTP:
			return []result{a.sendHTTP(ctx, m)}
		}
		return []result{a.sendClassic(ctx, m)}
	})[0]
}

// sendPersistently repeats a failed send as clients do. In a topic that deduplicates, it sometimes repeats one that has succeeded.
func (a *actor) sendPersistently(m *message) {
	for range 1 + clientRetries {
		if a.send(a.protocol(), m).outcome == succeeded && !(a.topic.deduplicates() && a.oneIn(3)) {
			return
		}
	}
}
