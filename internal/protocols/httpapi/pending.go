package httpapi

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/usecases/deferred"
	"github.com/metaqio/metaq/internal/usecases/kafkatxn"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// pendingRoutes registers the routes for delayed messages and open transactions.
func (a *API) pendingRoutes(r routes) {
	m := a.opts.Deferred
	route(r, "GET /timers", "list-timers", "List delayed messages", direct(m.Timers))
	route(r, "GET /timers/{shard}/{position}", "get-timer", "Show a delayed message", direct(m.Timer))
	routeNoContent(r, "DELETE /timers/{shard}/{position}", "recall-timer", "Cancel a delayed message", func(ctx context.Context, c *broker.Caller, at *manage.Ref) (none, error) {
		return none{}, m.RecallTimer(ctx, c, *at)
	})
	route(r, "GET /transactions", "list-transactions", "List open transactions", direct(m.Transactions))
	route(r, "GET /transactions/{shard}/{position}", "get-transaction", "Show an open transaction", direct(m.Transaction))
	for verb, summary := range map[string]string{"commit": "Commit a transaction", "rollback": "Roll a transaction back"} {
		routeNoContent(r, "POST /transactions/{shard}/{position}/"+verb, verb+"-transaction", summary, func(ctx context.Context, c *broker.Caller, at *manage.Ref) (none, error) {
			return none{}, m.EndTransaction(ctx, c, *at, verb == "commit")
		})
	}
	routeNoContent(r, "POST /transactions/{shard}/{position}/resume", "resume-transaction", "Resume the checks of a message in "+message.TopicTransactionStale,
		func(ctx context.Context, c *broker.Caller, at *manage.Ref) (none, error) {
			return none{}, m.ResumeTransaction(ctx, c, *at)
		})
	route(r, "GET /abandoned-transactions", "list-abandoned-transactions", "List the transactions that the server has given up", direct(m.AbandonedTransactions))
	routeNoContent(r, "POST /transactions/{shard}/{position}/dismiss", "dismiss-transaction", "Take an abandoned transaction out of the list and the alarm",
		func(ctx context.Context, c *broker.Caller, at *manage.Ref) (none, error) {
			return none{}, m.DismissTransaction(ctx, c, *at)
		})
	route(r, "GET /kafka-transactions", "list-kafka-transactions", "List the open transactions of Kafka's producers", direct(m.KafkaTransactions))
	routeNoContent(r, "POST /kafka-transactions/abort", "abort-kafka-transaction", "Abort the open transaction of a Kafka producer",
		func(ctx context.Context, c *broker.Caller, in *struct{ Body kafkatxn.Ref }) (none, error) {
			return none{}, m.AbortKafkaTransaction(ctx, c, in.Body)
		})
	route(r, "GET /branches", "list-branches", "List XA branches", direct(m.Branches))
	route(r, "GET /branches/{shard}/{xid}", "get-branch", "Show an XA branch", direct(m.Branch))
	for _, order := range []struct {
		verb, summary string
		decision      entry.Decision
	}{
		{"commit", "Commit an XA branch in place of its manager", entry.Commit},
		{"rollback", "Roll an XA branch back in place of its manager", entry.Rollback},
		{"forget", "Forget an XA branch that an operator has decided", 0},
	} {
		routeNoContent(r, "POST /branches/{shard}/{xid}/"+order.verb, order.verb+"-branch", order.summary,
			func(ctx context.Context, c *broker.Caller, at *deferred.BranchRef) (none, error) {
				return none{}, m.EndBranch(ctx, c, *at, order.decision)
			})
	}
}
