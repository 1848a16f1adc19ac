package httpapi

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/operations/history"
	"github.com/metaqio/metaq/internal/operations/journey"
)

type seriesQuery struct {
	Metric  history.Metric `path:"metric" example:"lag" doc:"Such as in, lag, topic-in or group-lag-age; the error for an unknown one lists all."`
	Subject string         `query:"subject" maxLength:"600" doc:"The topic, the group, GROUP/TOPIC or NODE/SHARD, for a metric of one."`
}

// historyRoutes tell the past: of a number, and of a message.
func (a *API) historyRoutes(r routes) {
	route(r, "GET /history/{metric}", "get-history", "Show the last hour of a metric", func(_ context.Context, c *broker.Caller, in *seriesQuery) (history.Series, error) {
		return a.opts.History.Series(c, in.Metric, in.Subject)
	})
	route(r, "GET /messages/{shard}/{position}/journey", "get-journey", "Show the attempts of each group to consume a message",
		func(ctx context.Context, c *broker.Caller, in *journey.Query) (journey.Journey, error) {
			return journey.Of(ctx, a.opts.Manage, c, *in)
		})
}
