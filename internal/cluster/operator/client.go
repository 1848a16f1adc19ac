package operator

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/cluster/handshake"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/wire"
)

// unsettledTime is how long a change that was pending is repeated after a [wire.Unsettled] error.
const unsettledTime = 30 * time.Second

// repeatPause is the time between two repetitions of a pending request.
const repeatPause = 250 * time.Millisecond

// Client administers a cluster through any of its nodes.
type Client struct {
	Address, Secret string
	Dial            wire.DialFunc // default a net.Dialer's
	Shard           string        // of MoveLeader and RecoverShard; default the control shard
	Discard         bool          // Rebalance drops a shard with consumed messages; Remove and Replace give up the node's spool
	Progress        func(string)  // is told what a change waits for; may be nil

	Audited     bool                   // the caller writes the audit trail, because it knows the user
	Credentials *handshake.Credentials // of a node; default those of Secret
}

// Status returns the status of the cluster as the contacted node sees it.
func (o Client) Status(ctx context.Context) (s health.Status, err error) {
	err = o.call(ctx, wire.Request{Op: wire.OpStatus}, &s)
	return s, err
}

// MoveLeader returns when the node at an address leads; "" means any other one. It says what was done or, in a dry run, would be.
func (o Client) MoveLeader(ctx context.Context, to string, dryRun bool) (outcome string, err error) {
	return o.await(ctx, wire.Request{Op: wire.OpMoveLeader, Node: to, Shard: o.Shard, DryRun: dryRun})
}

// Remove returns when the node at an address is no member any more. It says what was done or, in a dry run, would be.
func (o Client) Remove(ctx context.Context, node string, dryRun bool) (outcome string, err error) {
	return o.await(ctx, wire.Request{Op: wire.OpRemove, Node: node, Discard: o.Discard, DryRun: dryRun})
}

// Add returns when a node that was started with --join is a member and has its share of the shards.
func (o Client) Add(ctx context.Context, node string, dryRun bool) (outcome string, err error) {
	return o.await(ctx, wire.Request{Op: wire.OpAdd, Node: node, DryRun: dryRun})
}

// Replace removes a node as soon as another one is a member, which may have the same address.
func (o Client) Replace(ctx context.Context, node, by string, dryRun bool) (outcome string, err error) {
	return o.await(ctx, wire.Request{Op: wire.OpReplace, Node: node, By: by, Discard: o.Discard, DryRun: dryRun})
}

// Rebalance returns when there are so many shards (0: as now), and their replicas and leads are spread evenly.
func (o Client) Rebalance(ctx context.Context, shards int, dryRun bool) (outcome string, err error) {
	return o.await(ctx, wire.Request{Op: wire.OpRebalance, Shards: shards, Discard: o.Discard, DryRun: dryRun})
}

// RemoveShard returns when consumers have finished a shard, and it is dropped.
func (o Client) RemoveShard(ctx context.Context, name string, dryRun bool) (outcome string, err error) {
	return o.await(ctx, wire.Request{Op: wire.OpRemoveShard, Shard: name, Discard: o.Discard, DryRun: dryRun})
}

// Promote returns when the learner at an address votes and has its share of the shards.
func (o Client) Promote(ctx context.Context, node string, dryRun bool) (outcome string, err error) {
	return o.await(ctx, wire.Request{Op: wire.OpPromote, Node: node, DryRun: dryRun})
}

// Switchover returns when a standby region has all votes and leads, and the region that had them is a standby.
func (o Client) Switchover(ctx context.Context, region string, dryRun bool) (outcome string, err error) {
	return o.await(ctx, wire.Request{Op: wire.OpSwitchover, Node: region, DryRun: dryRun})
}

// RecoverShard returns when a shard whose majority is gone for good has a leader again, with the log of the node at an address; "" means the most complete one.
// It says what was done or, in a dry run, would be.
func (o Client) RecoverShard(ctx context.Context, from string, dryRun bool) (outcome string, err error) {
	return o.await(ctx, wire.Request{Op: wire.OpRecoverShard, Shard: o.Shard, Node: from, DryRun: dryRun})
}

// Takeover has the nodes that the operator's node reaches leave their cluster and form a new one. It returns when that has begun, and says what
// is kept or, in a dry run, would be. by names the user, if there is one.
func (o Client) Takeover(ctx context.Context, by string, dryRun bool) (statement string, err error) {
	err = o.call(ctx, wire.Request{Op: wire.OpTakeover, By: by, DryRun: dryRun, Audited: o.Audited}, &statement)
	return statement, err
}

// AddShard returns when the cluster has a shard of that name, and all shards match the layout.
func (o Client) AddShard(ctx context.Context, name string, dropped int) error {
	_, err := o.await(ctx, wire.Request{Op: wire.OpAddShard, Shard: name, Dropped: &dropped})
	return err
}

// DropShard removes a shard with all its messages. Each node deletes its replica when it learns of that.
func (o Client) DropShard(ctx context.Context, name string, dropped int) error {
	_, err := o.await(ctx, wire.Request{Op: wire.OpDropShard, Shard: name, Dropped: &dropped})
	return err
}

// await repeats a request while it is pending, also over the elections that it causes.
func (o Client) await(ctx context.Context, r wire.Request) (outcome string, err error) {
	var last wire.Pending
	var progressed time.Time
	r.Audited = o.Audited
	for again := true; again; again = period.Sleep(ctx, repeatPause) {
		err = o.call(ctx, r, &outcome)
		if p, ok := errors.AsType[wire.Pending](err); ok {
			if p != last && o.Progress != nil {
				o.Progress(string(p))
			}
			last, r.Again, progressed = p, true, time.Now()
		} else if err == nil || !r.Again || ctx.Err() == nil && (!errors.As(err, new(wire.Unsettled)) || time.Since(progressed) > unsettledTime) {
			return outcome, err
		}
	}
	if !errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return "", fmt.Errorf("the change goes on: %w. After that, repeat the command to complete it", last)
	}
	return "", fmt.Errorf("the time is up, and the change goes on: %w. After that, repeat the command to complete it", last)
}

func (o Client) call(ctx context.Context, r wire.Request, result any) error {
	node := wire.Peer{Address: o.Address, Dial: o.Dial, Credentials: o.Credentials}
	if node.Credentials == nil {
		node.Credentials = handshake.NewCredentials(o.Secret, "")
	}
	return node.Call(ctx, r, result)
}

// MayBeSingle reports whether an error of a [Client] could mean that the server is a single server, started without --join.
func MayBeSingle(err error) bool {
	return errors.Is(err, handshake.ErrNoNode) || errors.Is(err, handshake.ErrNoSecret)
}
