package cluster

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/compress"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/shard"
)

const (
	// stallTime ends a copy that gets nowhere. The receiver may have a whole segment to sync.
	stallTime = 2 * time.Minute
	// A copy that has failed is resumed after a pause that doubles up to maxCopyPause.
	maxCopyPause = 5 * time.Second
)

// Copy returns when the shard can be opened: a node that comes after the founders, or was stranded, first gets a snapshot. It follows [Node.Form].
func (n *Node) Copy(ctx context.Context, o shard.Options) error {
	if !shard.Discarded(o) && (n.opts.HasData || slices.Contains(o.Voters, o.ID)) {
		return nil
	}
	return n.control.Copy(ctx, o)
}

// Copy returns when the replica's folder has a snapshot, when ctx has ended, or with [ErrFenced].
func (r *Replica) Copy(ctx context.Context, o shard.Options) error {
	n := r.node
	defer r.noteCopied(0)
	for wait := retryPause; ; wait = min(2*wait, maxCopyPause) {
		err := r.copyOnce(ctx, o)
		if err == nil || errors.Is(err, ErrFenced) {
			return err
		}
		n.opts.Throttled.Warn("the shard is not copied yet; it is tried again", "shard", r.name, "error", err)
		if !period.Sleep(ctx, wait) {
			return context.Cause(ctx)
		}
	}
}

// noteCopied lets operators see how many bytes have arrived.
func (r *Replica) noteCopied(bytes int64) {
	r.node.mu.Lock()
	defer r.node.mu.Unlock()
	r.node.copied[r.name] = bytes
}

// copyOnce asks one replica after the other, the leader first. Each goes on where the last has ended, so damage on one of them does no harm.
func (r *Replica) copyOnce(ctx context.Context, o shard.Options) error {
	n := r.node
	var sources []*state
	for _, s := range n.survey(ctx, n.everywhere()...) {
		if err := n.fence(&s); err != nil {
			return err
		}
		err := n.obstacle(&s)
		if n.report(s.address, err); err != nil {
			continue
		}
		switch n.learn(s.Self, s.Known); {
		case s.replica(r.name).Leader == s.Self.ID:
			sources = slices.Insert(sources, 0, s.of(r.name))
		case s.replica(r.name).Applied > 0:
			sources = append(sources, s.of(r.name))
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
			n.opts.Throttled.Error("the log of another node is damaged, and is not copied: replace that node once another has the shard",
				"shard", r.name, "node", s.Self.Address, "error", err)
		}
		errs = append(errs, fmt.Errorf("from %s: %w", s.Self.Address, err))
	}
	return cmp.Or(errors.Join(errs...), errNoLeader)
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
	if err := r.node.Raise(after.Shared.needs()); err != nil {
		return err
	}
	err = to.Install()
	if files, _ := o.FS.List(o.Dir); len(files) > 0 {
		return nil // at most the sync has failed, which opening repeats
	}
	return err
}

func (r *Replica) fetch(ctx context.Context, to *shard.Copy, source *state) error {
	n, purpose, had := r.node, purposeResume, usable(to.Has, source.LogStart)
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
		r.noteCopied(bytes)
		n.opts.Throttled.Info("copying the shard", "shard", r.name, "from", source.Self.Address, "bytes", bytes, "log_bytes", source.Applied-source.LogStart)
	}
	return within(ctx, c, func() error {
		if err := writeJSON(c, to.Has); err != nil {
			return err
		}
		return to.Receive(bufio.NewReaderSize(&transfer{conn: c, read: had, progress: progress}, bufferBytes))
	})
}

// transfer is a connection that must not stall.
type transfer struct {
	conn     net.Conn
	read     int64
	progress func(read int64)
}

func (t *transfer) Read(b []byte) (int, error) {
	t.conn.SetDeadline(time.Now().Add(stallTime))
	t.progress(t.read)
	n, err := t.conn.Read(b)
	t.read += int64(n)
	return n, err
}
