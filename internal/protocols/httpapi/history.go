package httpapi

import (
	"cmp"
	"context"

	"github.com/metaqio/metaq/internal/base/units"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/history"
	"github.com/metaqio/metaq/internal/usecases/journey"
)

type seriesQuery struct {
	Metric  history.Metric `path:"metric" example:"lag" doc:"Such as in, lag, topic-in or group-lag-age; the error for an unknown one lists all."`
	Subject string         `query:"subject" maxLength:"600" doc:"The topic, the group, GROUP/TOPIC or NODE/SHARD, for a metric of one."`
	Range   string         `query:"range" maxLength:"40" example:"6h" doc:"How far back from the newest sample: 1h unless given, and 24h at most."`
}

// historyRoutes registers the routes for the history of a metric and the journey of a message.
func (a *API) historyRoutes(r routes) {
	route(r, "GET /history/{metric}", "get-history", "Show up to 24 hours of a metric", func(_ context.Context, _ *broker.Caller, in *seriesQuery) (history.Series, error) {
		reach, err := units.ParseDuration(cmp.Or(in.Range, "1h"))
		if err != nil || reach <= 0 {
			return history.Series{}, refusal.New(refusal.InvalidParameter, "the range %q is not a duration above zero, such as 15m or 24h", in.Range)
		}
		return a.opts.History.Series(history.Query{Metric: in.Metric, Subject: in.Subject, Range: reach})
	})
	route(r, "GET /messages/{shard}/{position}/journey", "get-journey", "Show the attempts of each group to consume a message",
		func(ctx context.Context, c *broker.Caller, in *journey.Query) (journey.Journey, error) {
			return journey.Of(ctx, a.opts.Manage, a.opts.Browse, c, *in)
		})
}
