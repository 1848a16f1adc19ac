package shards

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
)

// settleTime is how long a change waits for the shards: longer than an election, and shorter than the 3 s that clients wait.
const settleTime = 2 * time.Second

const tombstones = records.Table[bool](registry.Tombstones)

// Settle waits briefly until all shards have what the control shard has now. A shard that does not answer copies the changes when it is
// back.
func (h *Host) Settle(ctx context.Context) {
	if h != nil {
		ctx, cancel := context.WithTimeout(ctx, settleTime)
		defer cancel()
		_ = h.settle(ctx) // the change is committed in any case
	}
}

// unusedTime is how long a deletion waits for a shard to object. With settleTime, it is within what clients wait.
const unusedTime = 800 * time.Millisecond

var unusedOp = leader.Op[string, struct{}]{Name: "check-topic-unused", Repeatable: true}

func serveUnused(_ context.Context, s leader.Shard, topic string) (struct{}, error) {
	return struct{}{}, s.Branches.CheckUnused(topic)
}

// checkUnused is registry.Sharing.CheckUnused. A shard that does not answer does not prevent a deletion.
func (h *Host) checkUnused(ctx context.Context, topic, only string) error {
	ctx, cancel := context.WithTimeout(ctx, unusedTime)
	defer cancel()
	names := slices.DeleteFunc(Layout(h.opts.Control).Names(), func(name string) bool { return only != "" && name != only })
	_, errs := leader.Each(names, func(name string) (struct{}, error) {
		return unusedOp.Call(ctx, h.opts.Router, leader.Target{Shard: name, Identity: admission.ServerIdentity()}, topic)
	})
	for _, err := range errs {
		if err != nil && refusal.Of(err).Reason == refusal.Conflict {
			return err
		}
	}
	return nil
}

// spreadTime is how long a change waits for the other nodes' replicas of the control shard.
const spreadTime = time.Second

// Spread waits a moment for all nodes to have applied what the control shard has now. They authenticate and route messages by their own replicas.
// When it returns, a node that lacks the change has no lease: see [Host.AwaitCurrent].
func (h *Host) Spread(ctx context.Context) {
	if h == nil {
		return
	}
	at, trailing := h.opts.Control.Shard().Applied(), h.opts.Control.Shard().Trailing()
	inSync := slices.DeleteFunc(h.opts.Node.Heard(), func(node uint64) bool { return slices.Contains(trailing, node) }) // the others forward messages
	var leases map[uint64]time.Time
	if h.opts.HasQueues() {
		leases = h.grants.running()
		delete(leases, h.opts.Node.Self().ID)
	}
	deadlines := map[uint64]time.Time{}
	maps.Copy(deadlines, leases)
	for _, node := range inSync {
		deadlines[node] = time.Now().Add(spreadTime)
	}
	leader.Each(slices.Sorted(maps.Keys(deadlines)), func(node uint64) (struct{}, error) {
		call, cancel := context.WithDeadline(ctx, deadlines[node])
		defer cancel()
		_, err := awaitOp.Attempt(call, h.opts.Router, leader.Target{}, broker.Leader{ID: node}, at)
		if end, holds := leases[node]; holds && err != nil {
			period.Sleep(ctx, time.Until(end))
		}
		return struct{}{}, err
	})
}

// settle has all shards copy, and then drops the tombstones that every shard which they concern has seen, and old deletions.
func (h *Host) settle(ctx context.Context) error {
	control := h.opts.Control
	var keys []string
	for row := range tombstones.Ascend(control.Records, "") {
		keys = append(keys, row.Key)
	}
	at, names := control.Shard().Applied(), Layout(control).Names()
	if len(names) == 0 && h.opts.HasQueues() { // a cluster with one shard has no layout
		h.Spread(ctx)
	}
	_, errs := leader.Each(names, func(name string) (struct{}, error) {
		if name == h.opts.Router.Control() {
			h.Spread(ctx)
			return struct{}{}, nil
		}
		return syncOp.Call(ctx, h.opts.Router, leader.Target{Shard: name, Identity: admission.ServerIdentity()}, at)
	})
	err := errors.Join(errs...)
	seen := control.OldDeletions()
	for _, key := range keys {
		if i := slices.Index(names, registry.ParseTombstone(key).Shard); err == nil || i >= 0 && errs[i] == nil {
			seen = append(seen, tombstones.Delete(key))
		}
	}
	return errors.Join(err, control.Records.WriteAll(ctx, seen...))
}

// sweep completes the deletions that nobody waits for, until ctx ends. It sleeps while there are none.
func (h *Host) sweep(ctx context.Context) error {
	for {
		changed := tombstones.Changed(h.opts.Control.Records)
		var due <-chan time.Time
		if tombstones.Len(h.opts.Control.Records) > 0 {
			changed, due = nil, time.After(time.Second)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-due:
			_ = h.settle(ctx) // they stay for the next round
		}
	}
}
