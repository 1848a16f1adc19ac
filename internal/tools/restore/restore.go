package restore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/base/disk"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/transfer/backups"
	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/protocols/nameserver"
	"github.com/metaqio/metaq/internal/server/shards"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/tools/archive"
)

// Options describe where a backup is restored.
type Options struct {
	Folder  string
	Disk    vfs.FS            // default: the machine's
	Step    func(text string) // is told what takes time; may be nil
	Release bool              // the copy replaces the original, so nothing is paused
}

// Result describes a completed restore.
type Result struct {
	Shards []Shard // the control shard first
	health.Restore
}

// Shard says how far a shard was restored.
type Shard struct {
	Name  string    `json:"name"`
	Until time.Time `json:"until,omitzero"` // zero: no backup has the shard, and it is empty
}

type restore struct {
	Options
	plan   *archive.Plan
	layout placement.Layout // at the plan's time, once the control shard is restored
}

// Run restores all shards that the cluster had at the plan's time, and says how far. No server opens the folder before Run has
// succeeded. After a failure it goes on where it has stopped.
func Run(ctx context.Context, plan *archive.Plan, o Options) (_ *Result, err error) {
	if plan.Format > daemon.FormatVersion {
		return nil, fmt.Errorf("the backup has data format %d, and this program knows formats up to %d: use the release that made it", plan.Format, daemon.FormatVersion)
	}
	r := restore{Options: o, plan: plan}
	if r.Disk == nil {
		r.Disk = disk.Default
	}
	if r.Step == nil {
		r.Step = func(string) {}
	}
	lock, err := daemon.BeginRestore(r.Disk, r.Folder, plan.String())
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	restored, err := r.all(ctx)
	switch {
	case errors.Is(err, archive.ErrDamaged):
		return nil, fmt.Errorf("%w; put that file back and repeat the command, or delete %s and restore a backup that `metaq backup verify` finds whole", err, r.Folder)
	case err != nil:
		return nil, fmt.Errorf("%w; the restore is unfinished, and the same command goes on with it", err)
	}
	return restored, nil
}

func (r *restore) all(ctx context.Context) (*Result, error) {
	result := new(Result)
	control, err := r.shard(ctx, r.plan.Shards[0].Name, func(b *broker.Broker) error {
		r.layout, result.Restore = shards.Layout(b), r.describe(b)
		return r.recordRestore(ctx, b, result.Restore)
	})
	if err != nil {
		return nil, err
	}
	result.Shards = []Shard{control}
	for i := 1; i < len(r.layout.Shards); i++ {
		s, err := r.shard(ctx, r.layout.Shards[i].Name, func(*broker.Broker) error { return nil })
		if err != nil {
			return nil, err
		}
		result.Shards = append(result.Shards, s)
	}
	if len(r.plan.Names) > 0 {
		if err := nameserver.WriteKV(r.Disk, filepath.Join(r.Folder, "nameserver"), r.plan.Names); err != nil {
			return nil, err
		}
	}
	if len(result.Shards) > 1 {
		err = r.makeSoleMember(result.Shards)
	} else { // as after a power cut, consumers may have read further than the log goes
		o := r.options(control.Name)
		o.Durability = shard.Async
		_, err = shard.Ahead(o)
	}
	if err != nil {
		return nil, err
	}
	format := max(r.plan.Format, daemon.ShardsFormat)
	if result.AwaitsRelease() && len(result.Imports) > 0 {
		format = max(format, backups.BlockedImportFormat)
	}
	return result, daemon.EndRestore(r.Disk, r.Folder, format)
}

func (r *restore) options(name string) shard.Options {
	first := r.plan.Shards[0]
	return shard.Options{FS: r.Disk, Dir: filepath.Join(r.Folder, name), SegmentBytes: first.SegmentBytes, RingBytes: int(first.RingBytes)}
}

// shard makes a shard's folder, folds its views, and calls use with the open shard.
func (r *restore) shard(ctx context.Context, name string, use func(*broker.Broker) error) (restored Shard, err error) {
	var firstEpoch, epoch int
	if s := r.layout.Find(name); s != nil {
		firstEpoch, epoch = r.layout.FirstEpoch(name), s.Epoch
	}
	source, err := r.plan.Source(ctx, name, firstEpoch, epoch)
	if err != nil {
		return restored, err
	}
	o := r.options(name)
	restored.Name = name
	if source != nil {
		restored.Until, o.SegmentBytes = source.Until, source.SegmentBytes
		if _, err = r.Disk.Stat(o.Dir); errors.Is(err, fs.ErrNotExist) {
			err = copyShard(ctx, source, o, r.plan.Format >= entry.FormatCompressed)
		}
	}
	if err == nil {
		r.Step("building the indexes of " + name)
		err = r.fold(name, o, func(b *broker.Broker) error { return errors.Join(b.Archive.Disown(ctx), use(b)) })
	}
	if err != nil {
		return restored, fmt.Errorf("shard %s: %w", name, err)
	}
	return restored, ctx.Err()
}

// copyShard makes a shard's folder, whole or not at all.
func copyShard(ctx context.Context, source *archive.Source, o shard.Options, compress bool) error {
	c, err := shard.OpenCopy(o)
	if err != nil {
		return err
	}
	if compress {
		c.Compress()
	}
	if err := errors.Join(source.Frames(ctx, c.Has.To, c.AppendFrames), c.Close()); err != nil {
		return err
	}
	if base := source.Base(ctx); base != nil {
		if err := c.PutBase(base); err != nil {
			return err
		}
	}
	return c.Install()
}

// fold opens a shard as a single server's, without running its timers or retention.
func (r *restore) fold(name string, o shard.Options, use func(*broker.Broker) error) error {
	if err := shard.ForgetMembers(o); err != nil { // an earlier attempt may have come so far
		return err
	}
	config := broker.Defaults()
	config.Cluster, config.Name = r.plan.Cluster, name
	b, _, err := broker.Open(broker.Options{Shard: o, Config: config})
	if err != nil {
		return err
	}
	return errors.Join(use(b), b.Close())
}

// describe lists what the copy must not do in the original's name.
func (r *restore) describe(control *broker.Broker) health.Restore {
	d := health.Restore{Backup: r.plan.ID(), Cluster: r.plan.ClusterID, At: r.plan.At.UTC(), Time: control.Records.Now()}
	if r.Release {
		d.Released = d.Time
	}
	for row := range importing.Imports.Ascend(control.Records, "") {
		d.Imports = append(d.Imports, health.HeldImport{Shard: row.Key, Begun: row.Value.Begun, Nameservers: row.Value.Nameservers})
	}
	return d
}

// recordRestore marks the cluster as a restored copy, and makes it continue the backup series that it came from.
func (r *restore) recordRestore(ctx context.Context, control *broker.Broker, d health.Restore) error {
	bytes, _ := r.plan.Size()
	newest := backups.Backup{ID: d.Backup, Time: d.At, Place: r.plan.Location(), Bytes: bytes}
	status := backups.Status{Series: r.plan.Series, Begun: newest.Time, Newest: &newest}
	return control.Records.Write(ctx, backups.Table.Put(backups.Key, status), backups.Restores.Put(backups.Key, d))
}

// makeSoleMember makes one new node the only member of all shards. Its first start founds a cluster, which computes a new placement.
func (r *restore) makeSoleMember(restored []Shard) error {
	const maxID = 1 << 53 // exact in every reader of JSON
	record := noderecord.Record{Self: noderecord.Member{ID: 1 + rand.Uint64N(maxID)}, SegmentBytes: r.plan.Shards[0].SegmentBytes, Shards: map[string]noderecord.ShardRecord{}}
	record.Restored = map[string]time.Time{}
	for i, s := range r.layout.Shards {
		record.Restored[s.Name] = restored[i].Until.UTC()
		o := r.options(s.Name)
		o.ID = record.Self.ID
		if i > 0 {
			record.Shards[s.Name] = noderecord.ShardRecord{Held: true, Epoch: s.Epoch, Fork: s.Fork}
		}
		if err := shard.Secede(o); err != nil {
			return err
		}
	}
	return daemon.WriteCluster(r.Disk, r.Folder, record)
}
