package shards

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/cluster"
	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// replica is the open data of a shard.
type replica struct {
	link    *cluster.Replica
	broker  *broker.Broker
	catalog *broker.CatalogSync
	failed  chan error
	users   sync.WaitGroup
}

// failure returns when the shard cannot go on, or ctx ends.
func (r *replica) failure(ctx context.Context) error {
	select {
	case err := <-r.failed:
		return err
	case <-ctx.Done():
		return nil
	}
}

// obtain opens the replica if there are data, or if this node is to found the shard. Otherwise it passes requests on until that may have changed.
func (u *unit) obtain(ctx context.Context, desired *placement.Shard) error {
	node, o := u.opts.Node, u.opts.Broker(u.name).Shard
	files, err := o.FS.List(o.Dir)
	switch recorded := node.ShardRecord(u.name); {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return err
	case len(files) > 0 || node.Founds(desired):
		if err = u.open(desired); err != nil {
			return node.Mend(ctx, u.name, o, err)
		}
		return nil
	case recorded.Held && !shard.Discarded(o):
		return node.Mend(ctx, u.name, o, fmt.Errorf("%w: the folder %s is gone or empty", shard.ErrNeedsSnapshot, o.Dir))
	default:
		recorded.Held = false
		if err := node.SaveShardRecord(u.name, recorded); err != nil {
			return err
		}
	}
	node.RecordFailure(u.name, nil)
	return u.forwardWhile(ctx, func(ctx context.Context) { u.awaitData(ctx, o, desired) })
}

// awaitData returns when this node has a copy of the shard, when the shard is founded anew, or when ctx has ended.
func (u *unit) awaitData(ctx context.Context, o shard.Options, desired *placement.Shard) {
	node := u.opts.Node
	link := node.NewReplica(u.name)
	defer link.Close()
	for copied := false; !copied && ctx.Err() == nil && u.epoch() == desired.Epoch; {
		wanted := node.Wants(u.name)
		meanwhile, end := context.WithCancel(ctx)
		var copying sync.WaitGroup
		if wanted {
			copying.Go(func() {
				if copied = u.enterEpoch(meanwhile, o, desired.Epoch) && link.Copy(meanwhile, o) == nil; copied {
					end()
				}
			})
		} else if shard.Damage(o) != nil { // other nodes have taken its place
			node.RecordFailure(u.name, shard.DeleteDamaged(o))
		}
		u.awaitLayout(meanwhile, func() bool { return node.Wants(u.name) != wanted || u.epoch() != desired.Epoch })
		end()
		copying.Wait()
	}
}

// epoch returns the shard's epoch in the layout, or 0 if the shard is dropped.
func (u *unit) epoch() int {
	if s := Layout(u.opts.Control).Find(u.name); s != nil {
		return s.Epoch
	}
	return 0
}

// enterEpoch deletes what is left of an earlier log of the shard, which a copy must not go on with. It tries until ctx ends.
func (u *unit) enterEpoch(ctx context.Context, o shard.Options, epoch int) bool {
	for node := u.opts.Node; node.ShardRecord(u.name).Epoch < epoch; {
		recorded, err := node.ShardRecord(u.name), shard.Secede(o)
		recorded.Epoch = epoch
		if err == nil {
			err = node.SaveShardRecord(u.name, recorded)
		}
		if err == nil {
			break
		}
		u.log.Warn("the shard cannot be copied yet; it is tried again", "error", err)
		select {
		case <-ctx.Done():
			return false
		case <-time.After(settleTime):
		}
	}
	return true
}

// awaitLayout returns when something is true of the layout, or ctx has ended.
func (h *Host) awaitLayout(ctx context.Context, condition func() bool) {
	for {
		changed := layouts.Changed(h.opts.Control.Records)
		if condition() {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

func (u *unit) open(desired *placement.Shard) (err error) {
	node, o := u.opts.Node, u.opts.Broker(u.name)
	r := &replica{link: node.NewReplica(u.name), failed: make(chan error, 1)}
	o.Shard.Voters, o.Shard.Send, o.Shard.Failed = desired.Founders, r.link.Send, func(err error) { r.failed <- err }
	first := Layout(u.opts.Control).FirstEpoch(u.name)
	_, imported := importing.Imports.Get(u.opts.Control.Records, u.name) // its consumers have the offsets of the source
	o.Config, o.Log, o.Shard.Founder = u.config(), u.log, node.Founds(desired)
	o.Shard.Established = node.ShardRecord(u.name).Held && !o.Shard.Founder
	o.Shard.Refounded, o.Shard.NameReused = desired.Epoch > first, first > 1 && !imported
	if r.broker, _, err = broker.Open(o); err != nil {
		r.link.Close()
		return err
	}
	r.catalog = broker.NewCatalogSync(u.opts.Control, r.broker, u.fence)
	r.broker.Registry.Sharing.Request = func(ctx context.Context, m registry.Missing) error { return u.request(ctx, r.catalog, m) }
	r.broker.AddDuty(broker.Duty{Begin: r.catchUp, Run: r.catalog.Run})
	r.broker.AddDuty(broker.Duty{
		Begin: func(context.Context) error { u.opts.Refresh(); return nil },
		Run:   func(ctx context.Context) error { return u.opts.Register(ctx, r.broker) },
	})
	r.broker.AddDuty(broker.Duty{
		Begin: func(context.Context) error { return nil },
		Run:   func(ctx context.Context) error { return u.opts.Forward(ctx, r.broker) },
	})
	u.replica.Store(r)
	u.configure() // it may have changed during recovery
	recorded := node.ShardRecord(u.name)
	recorded.Held, recorded.Epoch = true, max(recorded.Epoch, desired.Epoch)
	if err := node.SaveShardRecord(u.name, recorded); err != nil {
		return err
	}
	r.link.Attach(r.broker.Shard())
	node.RecordFailure(u.name, nil)
	return nil
}

// catchUp copies what has changed while nobody led. If the control shard is away, messages go on all the same.
func (r *replica) catchUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, settleTime)
	defer cancel()
	_ = r.catalog.Sync(ctx, 0) // its Run tries again, and reports
	return nil
}

func (u *unit) config() broker.Config {
	return u.opts.Control.Config().Of(u.name)
}

func (u *unit) configure() {
	u.mu.Lock()
	defer u.mu.Unlock()
	if r := u.replica.Load(); r != nil {
		r.broker.Configure(u.config())
	}
}

// borrow returns the replica, or nil. The replica stays open until the caller reports that it is done, as one of the replica's users.
func (u *unit) borrow() *replica {
	u.mu.Lock()
	defer u.mu.Unlock()
	r := u.replica.Load()
	if r != nil {
		r.users.Add(1)
	}
	return r
}

func (u *unit) closeReplica() error {
	u.mu.Lock()
	r := u.replica.Swap(nil)
	u.mu.Unlock()
	if r == nil {
		return nil
	}
	r.link.Close()
	r.users.Wait()
	return r.broker.Close()
}
