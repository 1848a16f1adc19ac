package topology

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/broker/transfer/salvaging"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/operator"
	"github.com/metaqio/metaq/internal/cluster/takeover"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// takeoverTable is in the control shard, by the ID of the cluster that was given up. Part of the on-disk format.
const takeoverTable = records.Table[takeover.Takeover]("takeovers")

const (
	maxAdopted    = 100 // names that a takeover keeps
	takeoverRetry = 250 * time.Millisecond
)

type fencedNode struct{ Cluster, Address string }

var (
	orphansOp = manage.DefineRead("orphans", func(_ context.Context, s manage.Shard, _ struct{}) (broker.Orphans, error) {
		return s.Orphans(s.Catalog()), nil
	})
	guardOp = manage.Define("renew-guard", func(ctx context.Context, s manage.Shard, lost int64) (done struct{}, _ error) {
		return done, s.ExpectConsumersFrom(ctx, message.Position(lost))
	})
	fencedOp  = manage.Declare[fencedNode, struct{}]("fenced") // handled in New
	salvageOp = manage.Define("salvage", func(ctx context.Context, s manage.Shard, r salvaging.Request) (takeover.Salvaged, error) {
		return s.Salvager.Store(ctx, s.Caller, s.Catalog().Salvager, r, s.StoreHost())
	})
)

// clusterCaller returns the caller identity under which the cluster itself acts.
func clusterCaller() *broker.Caller {
	return &broker.Caller{Identity: broker.Identity{Protocol: admission.ClusterTask}}
}

// Takeover makes the reachable nodes form a new cluster, and returns once that has begun. The new cluster writes the audit event.
func (m *Service) Takeover(ctx context.Context, c *broker.Caller, dryRun bool) (string, error) {
	if err := m.manage.Admit(c, admission.RecoverShard, admission.Shard.Any()); err != nil {
		return "", err
	}
	const unaudited = true
	return m.operate(ctx, c, "takeover", "", unaudited, func(o operator.Client) (string, error) {
		return o.Takeover(ctx, cmp.Or(c.User, c.Addr.String()), dryRun)
	})
}

// StoredTakeovers lists the takeovers in this node's replica of the control shard.
func (m *Service) StoredTakeovers() (list []takeover.Takeover) {
	for row := range takeoverTable.Ascend(m.catalog.Records, "") {
		list = append(list, row.Value)
	}
	return list
}

func (m *Service) takeovers() []takeover.Takeover {
	if m.opts.Takeovers == nil {
		return nil
	}
	return m.opts.Takeovers()
}

// Takeovers lists the takeovers that have led to this cluster, oldest first.
func (m *Service) Takeovers(c *broker.Caller) ([]takeover.Takeover, error) {
	if err := m.manage.Admit(c, admission.View, admission.Cluster.Any()); err != nil {
		return nil, err
	}
	return m.takeovers(), nil
}

func (m *Service) findTakeover(from string) (takeover.Takeover, error) {
	all := m.takeovers()
	if i := slices.IndexFunc(all, func(t takeover.Takeover) bool { return t.From == from }); i >= 0 {
		return all[i], nil
	}
	return takeover.Takeover{}, &refusal.Error{Reason: refusal.NotFound, Text: "this cluster has not taken over from cluster " + from, Next: "see `metaq cluster status`"}
}

// changeTakeover runs at the control shard's leader. change must replace slices and maps.
func (m *Service) changeTakeover(ctx context.Context, from string, change func(*takeover.Takeover)) error {
	m.changingTakeover.Lock()
	defer m.changingTakeover.Unlock()
	t, err := m.findTakeover(from)
	if err != nil {
		return err
	}
	change(&t)
	return m.catalog.Records.Write(ctx, takeoverTable.Put(from, t))
}

// CompleteTakeovers finishes the remaining work of takeovers in the new cluster, and retries until it succeeds or ctx ends. It runs on the
// control shard's leader.
func (m *Service) CompleteTakeovers(ctx context.Context, failed func(error)) {
	for _, t := range m.takeovers() {
		for !t.Complete {
			err := m.completeTakeover(ctx, &t)
			t.Complete = err == nil
			if err != nil && !period.Sleep(ctx, takeoverRetry) {
				return
			} else if err != nil {
				failed(err)
			}
		}
	}
}

// completeTakeover gives the control shard the topics and groups that only other shards have, and begins the shards anew that no survivor had.
func (m *Service) completeTakeover(ctx context.Context, t *takeover.Takeover) error {
	var all broker.Orphans
	for _, f := range t.Forks {
		if f.Shard == m.manage.Control() || !slices.Contains(m.router.Shards(), f.Shard) {
			continue
		}
		orphans, err := orphansOp.On(ctx, m.manage, clusterCaller(), f.Shard, struct{}{})
		if err != nil {
			return err
		}
		all.Topics, all.Groups = append(all.Topics, orphans.Topics...), append(all.Groups, orphans.Groups...)
	}
	if err := m.adopt(ctx, t.From, all); err != nil {
		return err
	}
	m.manage.Settle(ctx)
	status, err := m.opts.Operator().Status(ctx)
	if err == nil && slices.ContainsFunc(status.Shards, func(s health.ShardStatus) bool { return s.Lost }) {
		_, err = m.opts.Operator().Rebalance(ctx, 0, false)
	}
	if err != nil {
		return err
	}
	if err := m.manage.Audit(ctx, clusterCaller(), audit.Change{Action: "takeover", Kind: "node", After: t}); err != nil {
		return err
	}
	return m.changeTakeover(ctx, t.From, func(stored *takeover.Takeover) { stored.Complete = true })
}

// adopt adds orphaned topics and groups to the control shard, unless that shard has deleted them. It records their names first, because a
// later leader would no longer see them as orphans.
func (m *Service) adopt(ctx context.Context, from string, o broker.Orphans) error {
	o, err := m.catalog.RepeatDeletions(ctx, o)
	if err != nil {
		return err
	}
	err = m.changeTakeover(ctx, from, func(t *takeover.Takeover) {
		for _, topic := range o.Topics {
			if len(t.Adopted) < maxAdopted && !slices.Contains(t.Adopted, topic.Name) {
				t.Adopted = append(slices.Clip(t.Adopted), topic.Name)
			}
		}
	})
	if err != nil {
		return err
	}
	return m.catalog.Adopt(ctx, o)
}

// RecordFenced records that a node of a former cluster stops.
func (m *Service) RecordFenced(ctx context.Context, cluster, address string) error {
	_, err := fencedOp.On(ctx, m.manage, clusterCaller(), m.manage.Control(), fencedNode{cluster, address})
	return err
}

// recordFenced records a fenced node, and has consumer offsets checked again: that node's consumers move over now, however long ago the
// takeover was.
func (m *Service) recordFenced(ctx context.Context, n fencedNode) error {
	t, err := m.findTakeover(n.Cluster)
	if err != nil || slices.Contains(t.Fenced, n.Address) {
		return err
	}
	var errs []error
	for _, shard := range m.router.Shards() {
		_, err := guardOp.On(ctx, m.manage, clusterCaller(), shard, t.Fork(shard).Position)
		errs = append(errs, err)
	}
	return errors.Join(append(errs, m.changeTakeover(ctx, n.Cluster, func(t *takeover.Takeover) {
		t.Fenced = slices.Compact(slices.Sorted(slices.Values(slices.Concat(t.Fenced, []string{n.Address}))))
	}))...)
}

// Salvage stores messages of a former cluster's log, unless they are salvaged already: see package salvaging. The log's name is that of its shard,
// or [takeover.LogName]. The control shard takes the messages of a shard that this cluster lacks.
func (m *Service) Salvage(ctx context.Context, c *broker.Caller, from, log string, messages []byte) (done takeover.Salvaged, err error) {
	if err := m.manage.Admit(c, admission.RecoverShard, admission.Shard.Named(log)); err != nil {
		return done, err
	}
	t, err := m.findTakeover(from)
	if err != nil {
		return done, err
	}
	shard, r := takeover.ShardOf(log), salvaging.Request{Cluster: from, Messages: messages}
	if !slices.Contains(m.router.Shards(), shard) {
		shard = m.manage.Control()
	}
	before, recorded := t.Salvaged[log]
	if shard != log {
		if len(messages) == 0 && !recorded { // otherwise any name would be recorded
			return done, nil
		}
		if err := m.catalog.RequireFormat(ctx, salvaging.Format); err != nil {
			return done, err
		}
		r.Log = log
	}
	if done, err = salvageOp.On(ctx, m.manage, c, shard, r); err != nil || recorded && !done.After(before) {
		return done, err
	}
	if err := m.manage.Audit(ctx, c, audit.Change{Action: "salvage", Kind: "shard", Name: log, Before: before, After: done}); err != nil {
		return done, err
	}
	return done, m.changeTakeover(ctx, from, func(t *takeover.Takeover) {
		all := map[string]takeover.Salvaged{log: done}
		maps.Copy(all, t.Salvaged)
		if done.After(all[log]) {
			all[log] = done
		}
		t.Salvaged = all
	})
}
