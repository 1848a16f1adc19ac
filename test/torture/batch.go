package torture

import (
	"context"
	"net/http"
	"slices"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
)

func init() {
	register(feature{name: "atomic batch", protocols: []protocol{overClassic}, produce: sendAtomicBatch})
	register(feature{name: "HTTP batch", protocols: []protocol{overHTTP}, produce: sendHTTPBatch})
}

func sendAtomicBatch(a *actor) {
	batch := a.newBatch()
	var list []*client.Message
	for _, m := range batch {
		list = append(list, m.forClassic())
	}
	a.attempt(batch, "in a batch", func(ctx context.Context) []result {
		answers, err := a.classicProducer().SendBatch(ctx, list)
		results := slices.Repeat([]result{classicResult(err)}, len(batch))
		for i, s := range answers {
			results[i] = classicSendResult(batch[i], s, err)
		}
		return results
	})
}

// sendHTTPBatch sends messages that may go to different shards, so each has an outcome of its own.
func sendHTTPBatch(a *actor) {
	var batch []*message
	for range 2 + a.below(3) {
		batch = append(batch, a.newMessage(nil))
	}
	a.attempt(batch, "in a batch", func(ctx context.Context) []result { return a.postBatch(ctx, batch) })
}

func (a *actor) postBatch(ctx context.Context, batch []*message) []result {
	var list []messaging.Outgoing
	for _, m := range batch {
		list = append(list, m.forHTTP())
	}
	var page manage.Page[messaging.Outcome]
	err := a.api().Do(ctx, http.MethodPost, a.topic.path()+"/batch", map[string]any{"messages": list}, &page)
	results := slices.Repeat([]result{httpResult(err)}, len(batch))
	for i, item := range page.Items {
		if item.Problem != nil {
			results[i] = httpResult(item.Problem)
		} else {
			results[i] = httpSendResult(batch[i], *item.Sent, nil)
		}
	}
	return results
}
