package httpapi

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/cluster/takeover"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func (a *API) takeoverRoutes(r routes) {
	m := a.opts.Topology
	type takingOver struct {
		DryRun bool `json:"dry_run,omitempty"`
	}
	type salvagedShard struct {
		Cluster string `path:"cluster" maxLength:"64" doc:"The ID of the cluster that was given up."`
		Shard   string `path:"shard" maxLength:"255"`
	}
	clusterRoute(r, "takeover", "Have the nodes in reach go on without the majority", func(ctx context.Context, c *broker.Caller, in takingOver) (string, error) {
		return m.Takeover(ctx, c, in.DryRun)
	})
	route(r, "GET /takeovers", "list-takeovers", "List takeovers, with their forks and what was salvaged",
		func(_ context.Context, c *broker.Caller, _ *none) (manage.Page[takeover.Takeover], error) {
			return listed(m.Takeovers(c))
		})
	route(r, "POST /takeovers/{cluster}/salvage/{shard}", "salvage-messages", "Store messages that only a former cluster had",
		func(ctx context.Context, c *broker.Caller, in *salvagedShard) (takeover.Salvaged, error) {
			return m.Salvage(ctx, c, in.Cluster, in.Shard, exchangeOf(ctx).body)
		}, bulk, withBinaryBody)
}
