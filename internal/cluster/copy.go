package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/compress"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/snapshot"
	"github.com/metaqio/metaq/internal/cluster/wire"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// A copy that has failed is resumed after a pause that doubles up to maxCopyPause.
const maxCopyPause = 5 * time.Second

// Copy returns when the shard can be opened: a node that comes after the founders, or was stranded, first gets a snapshot. It follows [Node.Form].
func (n *Node) Copy(ctx context.Context, o shard.Options) error {
	if !shard.Discarded(o) && (n.opts.HasData || o.Established || slices.Contains(o.Voters, o.ID)) {
		return nil
	}
	return n.control.Copy(ctx, o)
}

// Copy returns when the replica's folder has a snapshot, when ctx has ended, or with [ErrFenced].
func (r *Replica) Copy(ctx context.Context, o shard.Options) error {
	n := r.node
	defer r.recordCopied(0)
	if cause := shard.Damage(o); cause != nil {
		n.RecordFailure(r.name, cause)
	}
	for wait := retryPause; ; wait = min(2*wait, maxCopyPause) {
		err := r.copyOnce(ctx, o)
		if err == nil || errors.Is(err, ErrFenced) {
			return err
		}
		switch {
		case errors.Is(err, shard.ErrNeedsVote):
			err = cmp.Or(n.Mend(ctx, r.name, o, err), err)
		case commitlog.Temporary(err):
			err = errors.Join(err, shard.DeleteDamaged(o))
		}
		n.opts.Throttled.Warn("the shard is not copied yet; it is tried again", "shard", r.name, "error", err)
		if !period.Sleep(ctx, wait) {
			return context.Cause(ctx)
		}
	}
}

// recordCopied records how many bytes of a snapshot have arrived, so that operators can see the progress.
func (r *Replica) recordCopied(bytes int64) {
	r.node.mu.Lock()
	defer r.node.mu.Unlock()
	r.node.copied[r.name] = bytes
}

// copyOnce requests a snapshot from each replica, the leader first. Each transfer resumes where the last one ended, so damage on one
// replica does no harm.
func (r *Replica) copyOnce(ctx context.Context, o shard.Options) error {
	n := r.node
	var sources []*state
	for _, s := range n.survey(ctx, n.allAddresses()...) {
		if err := n.fence(&s); err != nil {
			return err
		}
		err := n.obstacle(&s)
		n.report(s.address, err)
		if err != nil {
			continue
		}
		switch n.learn(s.Self, s.Known); {
		case s.replica(r.name).Leader == s.Self.ID:
			sources = slices.Insert(sources, 0, s.forShard(r.name))
		case s.replica(r.name).Applied > 0:
			sources = append(sources, s.forShard(r.name))
		}
	}
	var errs []error
	for _, s := range sources {
		if slices.ContainsFunc(sources, func(other *state) bool { return other.LogStart > s.Applied }) {
			continue // its copy would be stranded at once
		}
		err := r.copyFrom(ctx, o, s)
		if err == nil || ctx.Err() != nil {
			return err
		}
		if errors.As(err, new(*commitlog.CorruptError)) {
			n.opts.Throttled.Error("the log of another node is damaged, and is not copied: the copy goes on from a third replica, or after that node's repair",
				"shard", r.name, "node", s.Self.Address, "error", err)
		}
		errs = append(errs, fmt.Errorf("from %s: %w", s.Self.Address, err))
	}
	return cmp.Or(errors.Join(errs...), wire.ErrNoLeader)
}

func (r *Replica) copyFrom(ctx context.Context, o shard.Options, source *state) (err error) {
	to, err := shard.OpenCopy(o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, to.Close()) }()
	if err := r.fetch(ctx, to, source); err != nil {
		return err
	}
	after := r.stateAt(ctx, source.Self.ID) // its data may have come to need a newer format meanwhile
	if after.Self.ID == 0 {
		return errors.New("it has not confirmed the data format of its snapshot")
	}
	if err := r.node.RaiseFormat(after.Shared.needs()); err != nil {
		return err
	}
	err = to.Install()
	if files, _ := o.FS.List(o.Dir); len(files) > 0 {
		return nil // at most the sync has failed, which opening repeats
	}
	return err
}

func (r *Replica) fetch(ctx context.Context, to *shard.Copy, source *state) error {
	n, purpose := r.node, purposeResume
	if n.inOtherRegion(source.Self.ID) {
		purpose += compressed
	}
	c, err := n.Dial(ctx, source.Self.ID, r.purpose(purpose))
	if err != nil {
		return err
	}
	defer c.Close()
	if purpose == purposeResume+compressed {
		c = compress.Reads(c)
	}
	progress := func(bytes int64) {
		r.recordCopied(bytes)
		n.opts.Throttled.Info("copying the shard", "shard", r.name, "from", source.Self.Address, "bytes", bytes, "log_bytes", source.Applied-source.LogStart)
	}
	return snapshot.Receive(ctx, c, to, source.LogStart, progress)
}

// serveResume sends a snapshot to a node that copies the shard.
func (r *Replica) serveResume(to uint64, c net.Conn) {
	defer c.Close()
	n := r.node
	m, _ := n.Member(to)
	if err := n.snapshots.Send(r.life, c, r.shard.Load(), health.SnapshotStatus{Shard: r.name, From: n.Self().Address, To: m.Address}); err != nil {
		n.opts.Throttled.Warn("a node has not got its snapshot", "shard", r.name, "node", m.Address, "error", err)
	}
}

// peerPins returns the log positions that the other nodes have pinned for the snapshots of this shard.
func (r *Replica) peerPins() (positions []message.Position) {
	for id, p := range r.node.view.Load().peers {
		if id != r.node.Self().ID {
			positions = append(positions, p.replica(r.name).Pins...)
		}
	}
	return positions
}
