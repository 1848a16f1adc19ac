package clustercmd

import (
	"context"
	"fmt"
	"net/http"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/problem"
	"github.com/metaqio/metaq/internal/usecases/topology"
)

// apiOperator operates a cluster through the HTTP API, with the rights of a user.
type apiOperator struct {
	api     *apiclient.Client
	address string
	shard   string
	discard bool
}

func (o apiOperator) Status(ctx context.Context) (s health.Status, err error) {
	if err = o.api.Do(ctx, http.MethodGet, "/cluster", nil, &s); err == nil && len(s.Nodes) == 0 {
		return o.singleStatus(ctx, s)
	}
	return s, err
}

// statusIfSingle is Status for a server that has failed to answer the protocol of clusters with peerErr. It returns peerErr if the server is a node.
func (o apiOperator) statusIfSingle(ctx context.Context, peerErr error) (s health.Status, err error) {
	err = o.api.Do(ctx, http.MethodGet, "/cluster", nil, &s)
	switch {
	case cli.ProblemCode(err) == problem.Starting:
		return s, err
	case cli.ProblemCode(err) != "":
		return s, fmt.Errorf("%w\na single server tells its status by its HTTP API, which answers: %w", peerErr, err)
	case err != nil, len(s.Nodes) > 0:
		return s, peerErr
	}
	return o.singleStatus(ctx, s)
}

// singleStatus describes a server without --join as a cluster of one node, so that scripts read both alike.
func (o apiOperator) singleStatus(ctx context.Context, s health.Status) (health.Status, error) {
	var server struct{ Version string }
	if err := o.api.Do(ctx, http.MethodGet, "/version", nil, &server); err != nil {
		return health.Status{}, err
	}
	shards, err := apiclient.All[topology.ShardInfo](ctx, o.api, "/shards", 0)
	s.Leader, s.Nodes = o.address, nil
	for _, shard := range shards {
		s.Nodes = []health.NodeStatus{{Member: noderecord.Member{Address: o.address}, Role: "leader", Up: true, Version: server.Version, Problem: shard.Problem}}
		s.Shards = append(s.Shards, health.ShardStatus{Name: shard.Name, Leader: o.address, Nodes: s.Nodes})
	}
	return s, err
}

func (o apiOperator) change(ctx context.Context, verb string, dryRun bool, in map[string]any) (string, error) {
	var out struct{ Outcome string }
	in["dry_run"] = dryRun
	err := o.api.Do(ctx, http.MethodPost, "/cluster/"+verb, in, &out)
	return out.Outcome, err
}

func (o apiOperator) Add(ctx context.Context, node string, dryRun bool) (string, error) {
	return o.change(ctx, "add", dryRun, map[string]any{"node": node})
}

func (o apiOperator) Switchover(ctx context.Context, region string, dryRun bool) (string, error) {
	return o.change(ctx, "switchover", dryRun, map[string]any{"region": region})
}

func (o apiOperator) Promote(ctx context.Context, node string, dryRun bool) (string, error) {
	return o.change(ctx, "promote", dryRun, map[string]any{"node": node})
}

func (o apiOperator) Remove(ctx context.Context, node string, dryRun bool) (string, error) {
	return o.change(ctx, "remove", dryRun, o.withDiscard("discard_spool", map[string]any{"node": node}))
}

func (o apiOperator) Replace(ctx context.Context, node, by string, dryRun bool) (string, error) {
	return o.change(ctx, "replace", dryRun, o.withDiscard("discard_spool", map[string]any{"node": node, "by": by}))
}

func (o apiOperator) Rebalance(ctx context.Context, shards int, dryRun bool) (string, error) {
	return o.change(ctx, "rebalance", dryRun, o.withDiscard("discard_consumed", map[string]any{"shards": shards}))
}

func (o apiOperator) RemoveShard(ctx context.Context, name string, dryRun bool) (string, error) {
	return o.change(ctx, "rebalance", dryRun, o.withDiscard("discard_consumed", map[string]any{"remove": name}))
}

// withDiscard adds a field only if it is true, because older servers refuse it.
func (o apiOperator) withDiscard(field string, in map[string]any) map[string]any {
	if o.discard {
		in[field] = true
	}
	return in
}

func (o apiOperator) MoveLeader(ctx context.Context, to string, dryRun bool) (string, error) {
	return o.change(ctx, "move-leader", dryRun, map[string]any{"shard": o.shard, "node": to})
}

func (o apiOperator) Takeover(ctx context.Context, _ string, dryRun bool) (string, error) {
	return o.change(ctx, "takeover", dryRun, map[string]any{})
}

func (o apiOperator) RecoverShard(ctx context.Context, from string, dryRun bool) (string, error) {
	return o.change(ctx, "recover", dryRun, map[string]any{"shard": o.shard, "node": from})
}
