package httpapi

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/usecases/checklist"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/topology"
)

func (a *API) serverRoutes(r routes) {
	m := a.opts.Manage
	type version struct {
		Version string `json:"version"`
	}
	route(r, "GET /version", "get-version", "Show the server's version", func(context.Context, *broker.Caller, *none) (version, error) {
		return version{a.opts.Version}, nil
	})
	route(r, "GET /settings", "list-settings", "List settings", func(ctx context.Context, c *broker.Caller, _ *none) (manage.Page[manage.Setting], error) {
		return listed(m.Settings(ctx, c))
	})
	routeNoContent(r, "PATCH /settings", "change-settings", "Change settings", func(ctx context.Context, c *broker.Caller, in *struct {
		Discard bool `query:"discard" doc:"Give up the awaited messages that a new retention deletes."`
		Body    map[string]string
	}) (none, error) {
		return none{}, m.ChangeSettings(ctx, c, in.Body, in.Discard)
	})
	route(r, "GET /checklist", "check-production", "Check the cluster against the checklist for production",
		func(ctx context.Context, c *broker.Caller, _ *none) (manage.Page[checklist.Finding], error) {
			return listed(a.opts.Checklist.Check(ctx, c))
		})
	route(r, "GET /shards", "list-shards", "List shards with rates, log and disk",
		func(ctx context.Context, c *broker.Caller, _ *none) (manage.Page[topology.ShardInfo], error) {
			return a.opts.Topology.Shards(ctx, c)
		})
	route(r, "GET /shards/names", "name-shards", "List the names of the shards, the control shard first", func(_ context.Context, c *broker.Caller, _ *none) (manage.Page[string], error) {
		return listed(a.opts.Topology.ShardNames(c))
	})
	streamRoute(r, "GET /shards/events", "watch-shards", "Watch the shards", func(ctx context.Context, s *stream, l *Lasting) error {
		return watch(ctx, s, *l, "shards", func(ctx context.Context) (manage.Page[topology.ShardInfo], error) {
			return a.opts.Topology.Shards(ctx, s.caller)
		})
	}, eventsType)
}

// NodeChange is a request that changes one node.
type NodeChange struct {
	Node   string `json:"node" minLength:"1" maxLength:"300" doc:"Its address, as the cluster's status has it."`
	DryRun bool   `json:"dry_run,omitempty"`
}

// NodeRemoval is a request to remove a node from the cluster.
type NodeRemoval struct {
	NodeChange
	DiscardSpool bool `json:"discard_spool,omitempty" doc:"Go on although the node has, or may have, messages that it has not delivered. It needs an administrator."`
}

type clusterOutcome struct {
	Outcome string `json:"outcome" doc:"What was done or, in a dry run, would be."`
}

// clusterRoute adds an operation that changes the cluster.
func clusterRoute[Body any](r routes, verb, summary string, do func(context.Context, *broker.Caller, Body) (string, error)) {
	route(r, "POST /cluster/"+verb, "cluster-"+verb, summary, func(ctx context.Context, c *broker.Caller, in *struct{ Body Body }) (clusterOutcome, error) {
		outcome, err := do(ctx, c, in.Body)
		return clusterOutcome{outcome}, err
	})
}

func (a *API) clusterRoutes(r routes) {
	m := a.opts.Topology
	type leaderMove struct {
		Shard  string `json:"shard,omitempty" maxLength:"255" doc:"The control shard unless given."`
		Node   string `json:"node,omitempty" maxLength:"300" doc:"Any other one unless given."`
		DryRun bool   `json:"dry_run,omitempty"`
	}
	type replacement struct {
		NodeRemoval
		By string `json:"by,omitempty" maxLength:"300" doc:"The new node; unless given, one at the same address."`
	}
	type rebalancing struct {
		Shards  int    `json:"shards,omitempty" minimum:"0" doc:"How many there are to be; as now unless given."`
		Remove  string `json:"remove,omitempty" maxLength:"255" doc:"A shard to remove, in place of a number."`
		Discard bool   `json:"discard_consumed,omitempty" doc:"Drop a shard although retention still keeps consumed messages on it."`
		DryRun  bool   `json:"dry_run,omitempty"`
	}
	type shardRecovery struct {
		Shard  string `json:"shard" minLength:"1" maxLength:"255"`
		Node   string `json:"node,omitempty" maxLength:"300" doc:"Whose log is kept; the most complete one unless given."`
		DryRun bool   `json:"dry_run,omitempty"`
	}
	route(r, "GET /cluster", "get-cluster", "Show the nodes, and who leads", func(ctx context.Context, c *broker.Caller, _ *none) (health.Status, error) {
		return m.Cluster(ctx, c)
	})
	clusterRoute(r, "move-leader", "Give a lead to another node", func(ctx context.Context, c *broker.Caller, in leaderMove) (string, error) {
		return m.MoveLeader(ctx, c, in.Shard, in.Node, in.DryRun)
	})
	clusterRoute(r, "add", "Give a node that joins its share of the shards", func(ctx context.Context, c *broker.Caller, in NodeChange) (string, error) {
		return m.AddNode(ctx, c, in.Node, in.DryRun)
	})
	type switchover struct {
		Region string `json:"region" minLength:"1" maxLength:"127"`
		DryRun bool   `json:"dry_run,omitempty"`
	}
	clusterRoute(r, "switchover", "Make a standby region the active one", func(ctx context.Context, c *broker.Caller, in switchover) (string, error) {
		return m.Switchover(ctx, c, in.Region, in.DryRun)
	})
	clusterRoute(r, "promote", "Make a learner a voter", func(ctx context.Context, c *broker.Caller, in NodeChange) (string, error) {
		return m.PromoteNode(ctx, c, in.Node, in.DryRun)
	})
	clusterRoute(r, "replace", "Replace a node", func(ctx context.Context, c *broker.Caller, in replacement) (string, error) {
		return m.ReplaceNode(ctx, c, in.Node, in.By, in.DiscardSpool, in.DryRun)
	})
	clusterRoute(r, "rebalance", "Spread shards evenly, or add or remove some", func(ctx context.Context, c *broker.Caller, in rebalancing) (string, error) {
		return m.Rebalance(ctx, c, in.Shards, in.Remove, in.Discard, in.DryRun)
	})
	clusterRoute(r, "recover", "Recover a shard whose majority is gone", func(ctx context.Context, c *broker.Caller, in shardRecovery) (string, error) {
		return m.RecoverShard(ctx, c, in.Shard, in.Node, in.DryRun)
	})
	clusterRoute(r, "remove", "Take a node out", func(ctx context.Context, c *broker.Caller, in NodeRemoval) (string, error) {
		return m.RemoveNode(ctx, c, in.Node, in.DiscardSpool, in.DryRun)
	})
}
