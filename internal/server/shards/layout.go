package shards

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/partitions"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/cluster"
	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// Where the control shard keeps the layout. Part of the on-disk format.
const (
	layouts   = records.Table[placement.Layout]("cluster")
	layoutKey = "layout"
)

// Layout returns the cluster's layout, as far as this node has applied the control shard's log. Readers share its slices: clone it before a
// change.
func Layout(control *broker.Broker) placement.Layout {
	row, _ := layouts.Get(control.Records, layoutKey)
	row.Value.Version = row.Version
	return row.Value
}

// LayoutChanged returns a channel that is closed at the next change of the layout.
func LayoutChanged(control *broker.Broker) <-chan struct{} { return layouts.Changed(control.Records) }

// LayoutCache decodes the layout only when it has changed. The zero value is ready; any goroutine may use it that does not
// have the control shard's state lock.
type LayoutCache struct{ last atomic.Pointer[cachedLayout] }

type cachedLayout struct {
	placement.Layout
	changed <-chan struct{}
}

// Get returns the same result as [Layout], from the cache if possible.
func (c *LayoutCache) Get(control *broker.Broker) placement.Layout { return c.current(control).Layout }

// current returns the cached layout. The pointer stays the same until the layout changes.
func (c *LayoutCache) current(control *broker.Broker) *cachedLayout {
	control.Shard().AssertUnlocked() // a changed layout is read under the state lock
	changed, last := layouts.Changed(control.Records), c.last.Load()
	if last == nil || last.changed != changed {
		last = &cachedLayout{Layout(control), changed}
		c.last.Store(last)
	}
	return last
}

// SaveLayout replaces the layout of that version. Before there is a second shard, it pins the topics that have to stay on the first.
// Topics that need their order spread to new shards by a resize.
func SaveLayout(ctx context.Context, control *broker.Broker, l placement.Layout) (err error) {
	for _, name := range l.Names()[1:] {
		if _, taken := control.CatalogTopic(name); taken && Layout(control).Find(name) == nil {
			return fmt.Errorf("there is a topic %s, and the new shard needs that name for its own: delete the topic first", name)
		}
	}
	if l.HasSites() {
		if err := control.RequireFormat(ctx, cluster.SitesFormat); err != nil {
			return err
		}
	}
	if l.ScaleOut || len(l.Rebuilt) > 0 {
		if err := control.RequireFormat(ctx, entry.FormatScaleOut); err != nil {
			return err
		}
	}
	if len(Layout(control).Shards) < 2 && len(l.Shards) > 1 {
		if _, err := control.Fence(ctx); err != nil { // as long as a node's release is too old, nothing changes
			return err
		}
		if err := control.Admin(rebalancer()).PinTopics(ctx); err != nil {
			return err
		}
	}
	if len(l.Shards) > max(len(Layout(control).Shards), 1) && partitions.Tables.Len(control.Records) > 0 {
		if err := control.RequireFormat(ctx, entry.FormatShardTopics); err != nil {
			return err
		}
		if err := control.Admin(rebalancer()).ConfinePartitions(ctx); err != nil {
			return err
		}
	}
	old, admin := Layout(control), control.Admin(rebalancer())
	added := slices.DeleteFunc(l.Names()[1:], func(name string) bool { return old.Find(name) != nil })
	var ordered []string
	if len(added) > 0 {
		if ordered, err = admin.ConfineOrdered(ctx); err != nil {
			return err
		}
	}
	if err := control.Records.Write(ctx, layouts.Put(layoutKey, l).If(l.Version)); err != nil {
		return err
	}
	kept := slices.DeleteFunc(l.Names(), func(name string) bool {
		was := old.Find(name)
		return was == nil || !was.Removal.Begun() || l.Find(name).Removal.Begun()
	})
	return cmp.Or(admin.SpreadOrdered(ctx, ordered, added), admin.ReturnOrdered(ctx, kept))
}

// sharingShards names the shards that share topics and groups. A single shard that has a layout only for its sites shares nothing.
func sharingShards(l placement.Layout) []string {
	if len(l.Shards) == 1 && len(l.Dropped) == 0 {
		return nil
	}
	return l.Names()
}

func rebalancer() *broker.Caller {
	return &broker.Caller{Identity: broker.Identity{Protocol: admission.Rebalance}}
}
