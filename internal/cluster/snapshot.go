package cluster

import (
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/commitlog"
	"github.com/metaqio/metaq/internal/shard"
)

const (
	// stallTime ends a copy that gets nowhere. The receiver may have a whole segment to sync.
	stallTime = 2 * time.Minute
	// A copy that has failed is begun again after a pause that doubles up to maxCopyPause.
	maxCopyPause = 5 * time.Second
)

// Copy returns when the shard can be opened: a node that comes after the founders first gets a snapshot from the leader. It follows [Node.Form].
func (n *Node) Copy(ctx context.Context, o shard.Options) error {
	if n.opts.HasData || slices.Contains(o.Voters, o.ID) {
		return nil
	}
	return n.control.Copy(ctx, o)
}

// Copy returns when the replica's folder has a snapshot of the leader, or ctx has ended.
func (r *Replica) Copy(ctx context.Context, o shard.Options) error {
	n := r.node
	defer r.noteCopied(0)
	for wait := retryPause; ; wait = min(2*wait, maxCopyPause) {
		err := r.copyOnce(ctx, o)
		if err == nil {
			return nil
		}
		n.opts.Throttled.Warn("the leader's data are not copied yet; it is tried again", "shard", r.name, "error", err)
		if !pause(ctx, wait) {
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

func (r *Replica) copyOnce(ctx context.Context, o shard.Options) error {
	n := r.node
	for _, s := range n.survey(ctx, n.everywhere()...) {
		err := n.obstacle(&s)
		if n.report(s.address, err); err != nil {
			continue
		}
		s.replicaState = s.replica(r.name)
		if n.learn(s.Self, s.Known); !s.Leading {
			continue
		}
		c, err := n.Dial(ctx, s.Self.ID, r.purpose(purposeSnapshot))
		if err != nil {
			return err
		}
		defer c.Close()
		progress := func(bytes int64) {
			r.noteCopied(bytes)
			n.opts.Throttled.Info("copying the leader's data", "shard", r.name, "leader", s.address, "bytes", bytes, "log_bytes", s.Applied-s.LogStart)
		}
		to, err := shard.OpenCopy(o)
		if err != nil {
			return err
		}
		if err = within(ctx, c, func() error { return to.Receive(&transfer{conn: c, progress: progress}) }); err == nil {
			err = to.Install()
		}
		return errors.Join(err, to.Close())
	}
	return errNoLeader
}

func (r *Replica) serveSnapshot(from uint64, c net.Conn) {
	n := r.node
	defer c.Close()
	if err := r.shard.Load().WriteSnapshot(r.life, &transfer{conn: c}, commitlog.Span{}); err != nil {
		m, _ := n.Member(from)
		n.opts.Throttled.Warn("a new node has not got its copy", "node", m.Address, "error", err)
	}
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

func (t *transfer) Write(b []byte) (int, error) {
	t.conn.SetDeadline(time.Now().Add(stallTime))
	return t.conn.Write(b)
}
