package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/units"
	"github.com/metaqio/metaq/internal/base/weaksecret"
	"github.com/metaqio/metaq/internal/broker/transfer/backups"
	"github.com/metaqio/metaq/internal/cluster"
	"github.com/metaqio/metaq/internal/cluster/diskspace"
	"github.com/metaqio/metaq/internal/cluster/handshake"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/server/shards"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// resignTime is how long a leader that is to stop waits for another one. It is part of stopRequestsTime.
const resignTime = 3 * time.Second

// firstVoteTime bounds [Server.AwaitFirstVote]: a node that hangs, or a long copy, must not keep a program from starting.
const firstVoteTime = time.Minute

// defaultRebuildTime is what rebuild-after=auto means in a new cluster. It outlasts a restart of a machine.
const defaultRebuildTime = 30 * time.Minute

var errEmbedded = errors.New("join: this server cannot be a node of a cluster; in a test, use metaqtest.StartCluster")

// openAll opens the parts, in a cluster once that has formed.
func (n *Server) openAll(ctx context.Context, folder string) (err error) {
	s := n.opts.Settings
	damage := daemon.RepairCluster(n.opts.Disk, folder)
	if err := daemon.ReadCluster(n.opts.Disk, folder, &n.nodeRecord); err != nil {
		return err
	}
	if len(s.Join) == 0 {
		if n.nodeRecord.Cluster != "" {
			return fmt.Errorf("data folder %s is that of node %s of a cluster, and alone would diverge from the others: start it with --join; nothing was changed",
				folder, n.nodeRecord.Self.Address)
		}
		if n.nodeRecord.Rejoin != nil {
			return fmt.Errorf("data folder %s waits to rejoin its cluster: start it with --join; nothing was changed", folder)
		}
		if err := n.checkRestored(folder); err != nil {
			return err
		}
		_, err := n.opts.Disk.Stat(filepath.Join(folder, s.Shard))
		n.founded = errors.Is(err, fs.ErrNotExist)
		return n.open(folder)
	}
	ln := n.listeners[slices.IndexFunc(n.listeners, func(l daemon.Listening) bool { return l.Name == daemon.ListenerBroker })]
	if _, ok := ln.Listener.(remoting.DeadlineListener); !ok {
		return errEmbedded
	}
	if n.cluster, err = n.newNode(folder); err != nil {
		return err
	}
	if damage != nil {
		n.log.Warn("the node's record of its cluster is damaged, and the node goes on with its copy", "error", damage)
		n.repairRecorder(s.Shard)(shard.Repair{Part: noderecord.PartRecord, Cause: damage.Error()})
	}
	n.raise, n.newcomer = n.cluster.RequireFormat, n.nodeRecord.Cluster == ""
	n.closers = append(n.closers, func() error { return n.discardStranded(folder) })
	defer func() { n.closers = append(n.closers, n.cluster.Close) }() // so it is closed before those who serve its streams
	n.startup.node.Store(n.cluster)
	if n.nodeRecord, err = n.cluster.Form(ctx); err != nil {
		return err
	}
	n.founded = n.newcomer && n.cluster.FoundedEmpty()
	if s.Learner != n.nodeRecord.Self.Learner && s.Region == "" { // in a standby region the layout decides
		n.log.Warn("learner is not used: it counts only when a node joins, and `metaq cluster promote` gives a vote", "learner", s.Learner, "used", n.nodeRecord.Self.Learner)
	}
	if size := n.nodeRecord.SegmentBytes; size != 0 && size != s.SegmentBytes {
		n.log.Warn("segment-bytes is not used: the log of a cluster keeps its size on all nodes", "segment_bytes", s.SegmentBytes, "used", size)
	}
	return n.openControl(ctx, folder)
}

// openControl opens a node of a cluster that has formed. It first copies the control shard if that is missing, and repairs it if it is
// damaged.
func (n *Server) openControl(ctx context.Context, folder string) error {
	name, o := n.opts.Settings.Shard, n.replicated(n.controlFolder(folder))
	for {
		if err := n.cluster.Copy(ctx, o); err != nil {
			return err
		}
		err := n.open(folder)
		if err == nil {
			n.cluster.RecordFailure(name, nil)
			return n.cluster.Attach(n.broker.Shard())
		}
		if members := shard.Members(o); errors.Is(err, shard.ErrNeedsSnapshot) && slices.Equal(members.Voters, []uint64{o.ID}) {
			return fmt.Errorf("%w. No other node votes in this shard: restore a backup, or see `metaq log repair`", err)
		}
		if err = n.cluster.Mend(ctx, name, o, err); cluster.NeedsPeers(err) {
			n.log.Error("the control shard cannot run on this node; it is tried again", "error", err)
			n.cluster.RecordFailure(name, err)
		} else if err != nil {
			return err
		}
	}
}

func (n *Server) controlFolder(folder string) shard.Options {
	name := n.opts.Settings.Shard
	return shard.Options{FS: n.opts.Disk, Dir: filepath.Join(folder, name), Established: n.established(name), Repaired: n.repairRecorder(name), Log: n.log}
}

// established is the [shard.Options.Established] of the control shard. The host knows that of the other shards.
func (n *Server) established(name string) bool {
	return name == n.opts.Settings.Shard && n.nodeRecord.Opened && n.nodeRecord.SegmentBytes != 0
}

// CloseAfter closes the server, given the error of Run. again reports whether the node must be opened again: for a snapshot or a repair of
// the control shard, or for a takeover.
func (n *Server) CloseAfter(ran error) (again bool, err error) {
	damaged := n.cluster != nil && ran != nil && shard.IsDamage(n.broker.Shard().Failure())
	switch err = n.Close(); {
	case damaged: // which Close may report once more
		n.log.Warn("the node opens its data again, to repair the control shard", "error", errors.Join(ran, err))
		return true, nil
	case n.cluster != nil && ran == nil && shard.IsDamage(err):
		n.log.Warn("the last checkpoint has found damage, which the next start repairs", "error", err)
		return false, nil
	case (err == nil || shard.IsDamage(err)) && (errors.Is(ran, cluster.ErrStranded) || errors.Is(ran, cluster.ErrTakeover)): // opening repairs damage
		return true, nil
	}
	return false, errors.Join(ran, err)
}

// discardStranded has the next start copy the control shard, if that cannot catch up. REQUIRES: the broker is closed.
func (n *Server) discardStranded(folder string) error {
	if !n.cluster.Stranded() {
		return nil
	}
	return shard.Discard(n.controlFolder(folder))
}

func (n *Server) newNode(folder string) (*cluster.Node, error) {
	s := n.opts.Settings
	secret, err := daemon.ReadSecret(s.ClusterSecretFile, s.ClusterSecret)
	if err != nil {
		return nil, err
	}
	if warning := daemon.SecretWarning(secret); warning != "" {
		n.log.Warn("cluster-secret-file", "warning", warning)
	}
	if warning := weaksecret.OfCluster(secret); warning != "" {
		n.log.Warn("cluster-secret", "warning", warning)
	}
	files, err := n.opts.Disk.List(filepath.Join(folder, s.Shard))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("look for data: %w", err)
	}
	format := 0
	if n.data != nil {
		format = n.data.Node.Format
	}
	layouts := new(shards.LayoutCache)
	advertise, _ := s.Advertise.Address(daemon.ListenerBroker, n.port(daemon.ListenerBroker))
	return cluster.New(cluster.Options{
		Join: s.Join, Secret: secret, TLS: handshake.TLSMode(s.ClusterTLSMode), Advertise: advertise, Version: n.opts.Version, Record: n.nodeRecord,
		HasData: len(files) > 0 || shard.Discarded(n.controlFolder(folder)), Format: daemon.FormatVersion, DataFormat: format, Raise: n.raise,
		Ports: n.dedicatedPorts(), Zone: s.Zone, Region: s.Region, Learner: s.Learner, SnapshotRate: func() int64 { return n.settings().SnapshotBytesPerSecond },
		Dial: n.opts.Dial, Save: func(r noderecord.Record) error { return n.saveNodeRecord(folder, r) },
		Scaling: n.scaling, Nodes: s.JoinNodes, Shard: s.Shard, Shards: s.Shards, Layout: func() placement.Layout { return layouts.Get(n.broker) },
		SaveLayout: n.saveLayout,
		Shrink: func(ctx context.Context, s cluster.ShrinkRequest) (string, bool, error) {
			return n.removal.Shrink(ctx, s)
		},
		Refusing: func() bool { return n.broker.Refusing() },
		Disk:     func() *diskspace.Disk { return n.diskOf(folder) },
		Audit:    func(ctx context.Context, c cluster.Command) error { return n.topology.AuditCommand(ctx, c) },
		Shared: cluster.Shared{
			"cluster": s.Cluster, "shard": s.Shard, "durability": string(s.Durability), "ring-bytes": units.FormatSize(s.RingBytes),
		},
		Spools: cluster.Spools{
			Waiting: func(ctx context.Context, node string) (int64, bool) { return n.spool.Waiting(ctx, node) },
			Discard: func(ctx context.Context, node string, messages int64) error {
				return n.spool.Discard(ctx, node, messages)
			},
		},
		Restored:  func() *health.Restore { return backups.Restored(n.broker.Records) },
		Takeovers: n.takeovers(folder), Log: n.log, Throttled: daemon.Throttle(n.log, refusedEvery),
	}), nil
}

func (n *Server) saveLayout(ctx context.Context, l placement.Layout) error {
	return shards.SaveLayout(ctx, n.broker, l)
}

// scaling is [cluster.Options.Scaling]. It takes no lock, because a change of settings waits for the node.
func (n *Server) scaling(auto bool) cluster.Scaling {
	s := cmp.Or(n.replica.settings.Load(), &n.opts.Settings)
	c := cluster.Scaling{ScaleOut: s.ScaleOut == daemon.SwitchOn || s.ScaleOut == daemon.SwitchAuto && auto, RebuildShards: s.RebuildShards}
	if s.RebuildAfter != daemon.AutoDuration {
		c.RebuildAfter = s.RebuildAfter
	} else if auto {
		c.RebuildAfter = defaultRebuildTime
	}
	return c
}

// saveNodeRecord stores the node's record. It first raises the folder's format, because an older release would run a cluster's folder as a
// single server.
func (n *Server) saveNodeRecord(folder string, r noderecord.Record) error {
	if n.data == nil {
		if err := n.opts.Disk.MkdirAll(folder, 0o750); err != nil {
			return fmt.Errorf("make data folder: %w", err)
		}
	} else if r.Cluster != "" {
		format := daemon.ClusterFormat
		if r.FirstShards > 0 || len(r.Shards) > 0 {
			format = daemon.ShardsFormat
		}
		if err := errors.Join(n.data.Raise(format), n.cluster.RaiseFormat(format)); err != nil {
			return err
		}
	}
	return daemon.WriteCluster(n.opts.Disk, folder, r)
}

// replicated makes a shard one of the cluster's replicas, if there is a cluster.
func (n *Server) replicated(o shard.Options) shard.Options {
	if n.cluster == nil {
		return o
	}
	o.ID, o.Voters, o.Send, o.Raise = n.nodeRecord.Self.ID, n.nodeRecord.Founders, n.cluster.Send, n.cluster.RaiseFormat
	o.SegmentBytes, o.Boot, o.ExternalClock = cmp.Or(n.cluster.SegmentBytes(), o.SegmentBytes), n.opts.Boot, true
	return o
}

// peers returns the function that accepts connections from other nodes; nil without a cluster.
func (n *Server) peers() func(net.Conn) {
	if n.cluster == nil {
		return nil
	}
	return n.cluster.Accept
}

// AwaitFirstVote waits until the votes of a node that is new to its cluster count, if they can be expected to. Other servers do not wait: their
// majority may be started after them. REQUIRES: Run runs.
func (n *Server) AwaitFirstVote(ctx context.Context) {
	if n.newcomer {
		ctx, cancel := context.WithTimeout(ctx, firstVoteTime)
		defer cancel()
		n.cluster.AwaitReady(ctx)
	}
}

// runReadyAndResign announces when the node is ready. When ctx ends, it transfers the node's leaderships while the node still serves.
func (n *Server) runReadyAndResign(ctx context.Context) error {
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), resignTime)
		defer cancel()
		n.cluster.Resign(ctx)
	}()
	select {
	case <-ctx.Done():
		return nil
	case <-n.cluster.Ready():
	}
	if has, set := len(n.Shards()), n.opts.Settings.Shards; set != 0 && set != has {
		n.log.Warn("shards is not used: it is for a new cluster of empty nodes, and `metaq cluster rebalance --shards` adds more", "shards", set, "used", has)
	}
	if err := n.awaitInitialUser(ctx); err != nil || ctx.Err() != nil {
		return err
	}
	return n.whileReady(ctx, func(ctx context.Context) error { <-ctx.Done(); return nil })
}
