package topology

import (
	"cmp"
	"context"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/broker/transfer/backups"
	"github.com/metaqio/metaq/internal/cluster"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/operator"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// ShardInfo is a shard as its leader sees it.
type ShardInfo struct {
	Name         string    `json:"name"`
	LogBytes     int64     `json:"log_bytes"`
	Oldest       time.Time `json:"oldest,omitzero" doc:"When the log's oldest entry was written."`
	DiskSize     int64     `json:"disk_size" doc:"In bytes."`
	DiskFree     int64     `json:"disk_free"`
	DiskUse      float64   `json:"disk_use" doc:"From 0 to 1, as df reports it: without the blocks that the file system reserves."`
	InRate       float64   `json:"in_rate" doc:"Messages a second, in the last ten."`
	OutRate      float64   `json:"out_rate"`
	Clients      int       `json:"clients"`
	Timers       int       `json:"timers"`
	Transactions int       `json:"transactions"`
	Problem      string    `json:"problem,omitempty" doc:"Why it takes no messages."`
	Removing     []string  `json:"removing,omitempty" doc:"What the shard's removal waits for; absent if the shard stays."`
}

var shardOp = manage.DefineRead("shard", func(_ context.Context, s manage.Shard, _ struct{}) (ShardInfo, error) {
	i, g := s.Info(), s.Gauges()
	info := ShardInfo{
		Name: s.Name, LogBytes: i.LogMax - i.LogMin, Oldest: manage.TimeFromMillis(i.Earliest),
		DiskSize: i.DiskTotal, DiskFree: i.DiskFree, DiskUse: i.DiskUse,
		InRate: i.PutTPS[0], OutRate: i.GetTPS[0], Clients: g.Clients, Timers: g.Timers, Transactions: g.Transactions,
	}
	if err := s.Ready(); err != nil {
		info.Problem = err.Error()
	}
	return info, nil
})

// Shards lists all shards, the control shard first.
func (m *Service) Shards(ctx context.Context, c *broker.Caller) (page manage.Page[ShardInfo], err error) {
	if err = m.manage.Admit(c, admission.View, admission.Shard.Any()); err == nil {
		page.Items, page.Missing, err = shardOp.All(ctx, m.manage, c, struct{}{})
	}
	for i := 0; i < len(page.Items) && m.opts.Remaining != nil; i++ {
		page.Items[i].Removing = m.opts.Remaining(page.Items[i].Name)
	}
	return page, err
}

// ShardNames lists all shards, also those without a leader.
func (m *Service) ShardNames(c *broker.Caller) ([]string, error) {
	if err := m.manage.Admit(c, admission.View, admission.Shard.Any()); err != nil {
		return nil, err
	}
	return m.router.Shards(), nil
}

// Removals lists what each shard that is being removed waits for; nothing to a caller who may not see the cluster.
func (m *Service) Removals(c *broker.Caller) map[string][]string {
	if m.opts.Remaining == nil || m.manage.Admit(c, admission.View, admission.Cluster.Any()) != nil {
		return nil
	}
	waiting := map[string][]string{}
	for _, shard := range m.router.Shards() {
		if left := m.opts.Remaining(shard); left != nil {
			waiting[shard] = left
		}
	}
	return waiting
}

// Cluster is the cluster as this node sees it. A single server has no nodes.
func (m *Service) Cluster(ctx context.Context, c *broker.Caller) (health.Status, error) {
	if err := m.manage.Admit(c, admission.View, admission.Cluster.Any()); err != nil {
		return health.Status{}, err
	}
	if !m.router.Clustered() {
		return health.Status{Summary: "a single server: it has no replicas", Nodes: []health.NodeStatus{}, Restored: backups.Restored(m.catalog.Records).Recent()}, nil
	}
	status, err := m.opts.Operator().Status(ctx)
	if err != nil {
		err = refusal.New(refusal.Unavailable, "%v", err)
	}
	return status, err
}

// operate changes the cluster, and says what was done or, in a dry run, would be.
func (m *Service) operate(ctx context.Context, c *broker.Caller, action, node string, dryRun bool, do func(operator.Client) (string, error)) (string, error) {
	if err := m.manage.Admit(c, admission.Operate, admission.Cluster.Any()); err != nil {
		return "", err
	}
	if !m.router.Clustered() {
		return "", &refusal.Error{Reason: refusal.Conflict, Text: "this is a single server", Setting: "join", Next: "start nodes with --join"}
	}
	outcome, err := do(m.opts.Operator())
	if err != nil {
		return "", &refusal.Error{Reason: refusal.Conflict, Text: err.Error(), Next: "see `metaq cluster status`"}
	}
	if !dryRun {
		if err := m.manage.Audit(context.WithoutCancel(ctx), c,
			audit.Change{Action: action, Kind: "node", Name: node, After: outcome}); err != nil {
			outcome += "; that is not in the audit log: " + err.Error()
		}
	}
	return outcome, nil
}

// AuditCommand audits a cluster change that was authorized by the cluster's secret. Changes by users are audited by operate.
func (m *Service) AuditCommand(ctx context.Context, c cluster.Command) error {
	return m.manage.Audit(ctx, &broker.Caller{Identity: broker.Identity{Protocol: admission.ClusterTask, Addr: c.From}}, audit.Change{Action: c.Action, Kind: "node", Name: c.Node, After: c.Outcome})
}

// MoveLeader transfers the leadership of a shard to the node at an address. An empty shard means the control shard, and an empty node means
// any other node.
func (m *Service) MoveLeader(ctx context.Context, c *broker.Caller, shard, node string, dryRun bool) (string, error) {
	return m.operate(ctx, c, "move leader", node, dryRun, func(o operator.Client) (string, error) {
		o.Shard = shard
		return o.MoveLeader(ctx, node, dryRun)
	})
}

// RemoveNode takes the node at an address out of the cluster. With discard, it gives up the node's spool.
func (m *Service) RemoveNode(ctx context.Context, c *broker.Caller, node string, discard, dryRun bool) (string, error) {
	if err := m.admitDiscard(c, discard); err != nil {
		return "", err
	}
	return m.operate(ctx, c, "remove", node, dryRun, func(o operator.Client) (string, error) {
		o.Discard = discard
		return o.Remove(ctx, node, dryRun)
	})
}

func (m *Service) admitDiscard(c *broker.Caller, discard bool) error {
	if !discard {
		return nil
	}
	return m.manage.Admit(c, admission.RecoverShard, admission.Shard.Any())
}

// AddNode returns when a node that was started with --join has its share of the shards.
func (m *Service) AddNode(ctx context.Context, c *broker.Caller, node string, dryRun bool) (string, error) {
	return m.operate(ctx, c, "add", node, dryRun, func(o operator.Client) (string, error) { return o.Add(ctx, node, dryRun) })
}

// ReplaceNode removes a node as soon as another one is a member. With discard, it gives up the node's spool.
func (m *Service) ReplaceNode(ctx context.Context, c *broker.Caller, node, by string, discard, dryRun bool) (string, error) {
	if err := m.admitDiscard(c, discard); err != nil {
		return "", err
	}
	return m.operate(ctx, c, "replace", node, dryRun, func(o operator.Client) (string, error) {
		o.Discard = discard
		return o.Replace(ctx, node, cmp.Or(by, node), dryRun)
	})
}

// Rebalance changes the number of shards (0 keeps it) or removes the named shard, and returns when the shards are spread evenly. With
// discard, consumed messages do not delay the removal of a shard.
func (m *Service) Rebalance(ctx context.Context, c *broker.Caller, shards int, remove string, discard, dryRun bool) (string, error) {
	if shards != 0 && remove != "" {
		return "", invalid("give either a number of shards or the one to remove")
	}
	if discard { // as for deleting topics
		if err := m.manage.Admit(c, admission.Configure, admission.Cluster.Any()); err != nil {
			return "", err
		}
	}
	return m.operate(ctx, c, "rebalance", "", dryRun, func(o operator.Client) (string, error) {
		o.Discard = discard
		if remove != "" {
			return o.RemoveShard(ctx, remove, dryRun)
		}
		return o.Rebalance(ctx, shards, dryRun)
	})
}

// RecoverShard returns when a shard whose majority is gone has a leader again, with the log of the node at an address ("": the most complete one).
func (m *Service) RecoverShard(ctx context.Context, c *broker.Caller, shard, node string, dryRun bool) (string, error) {
	if err := m.manage.Admit(c, admission.RecoverShard, admission.Shard.Named(shard)); err != nil {
		return "", err
	}
	return m.operate(ctx, c, "recover shard", node, dryRun, func(o operator.Client) (string, error) {
		o.Shard = shard
		return o.RecoverShard(ctx, node, dryRun)
	})
}

// Switchover makes a standby region the active one.
func (m *Service) Switchover(ctx context.Context, c *broker.Caller, region string, dryRun bool) (string, error) {
	return m.operate(ctx, c, "switchover", region, dryRun, func(o operator.Client) (string, error) { return o.Switchover(ctx, region, dryRun) })
}

// PromoteNode makes a learner a voter.
func (m *Service) PromoteNode(ctx context.Context, c *broker.Caller, node string, dryRun bool) (string, error) {
	return m.operate(ctx, c, "promote", node, dryRun, func(o operator.Client) (string, error) { return o.Promote(ctx, node, dryRun) })
}
