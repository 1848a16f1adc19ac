package torture

import (
	"context"
	"net/http"
	"slices"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
	"github.com/metaqio/metaq/internal/usecases/problem"
)

func init() {
	register(feature{name: "atomic batch", protocols: []protocol{overClassic}, produce: sendAtomicBatch})
	register(feature{name: "HTTP batch", protocols: []protocol{overHTTP}, produce: sendHTTPBatch})
	register(feature{name: "gRPC batch", protocols: []protocol{overGRPC}, produce: sendGRPCBatch})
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
	problem.DecodeItems(err, &page.Items)
	for i, item := range page.Items {
		if item.Problem != nil {
			results[i] = httpResult(item.Problem)
		} else {
			results[i] = httpSendResult(batch[i], *item.Sent, nil)
		}
	}
	return results
}

// sendGRPCBatch sends messages in one request, with order keys or without. The gateway stores those of one queue with a sequence number.
func sendGRPCBatch(a *actor) {
	var batch []*message
	request, keyed := new(v2.SendMessageRequest), a.oneIn(2)
	for i := range 2 + a.below(4) {
		if keyed {
			batch = append(batch, a.newKeyedMessage(false))
		} else {
			batch = append(batch, a.newMessage(nil))
		}
		request.Messages = append(request.Messages, batch[i].forGRPC())
	}
	a.attempt(batch, "in a batch", func(ctx context.Context) []result {
		answer, err := a.stub().SendMessage(a.signed(ctx), request)
		results := slices.Repeat([]result{a.grpcResult(answer, err)}, len(batch))
		for i, entry := range answer.GetEntries() {
			results[i] = a.grpcResult(entry, nil)
			results[i].spooled = entry.GetOffset() < 0
		}
		return results
	})
}
