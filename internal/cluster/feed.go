package cluster

import (
	"bufio"
	"cmp"
	"fmt"
	"net"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"github.com/metaqio/metaq/internal/storage/commitlog"
)

// burstBytes lets a snapshot make up for timers that are late.
const burstBytes = 256 << 10

// SnapshotStatus is a snapshot that is being sent.
type SnapshotStatus struct {
	Shard    string `json:"shard"`
	From     string `json:"from"` // addresses of nodes
	To       string `json:"to"`
	Bytes    int64  `json:"bytes"`    // that were sent, also before a break
	LogBytes int64  `json:"logBytes"` // to be sent, as of now; the views follow
}

// String is a line for the operator.
func (s SnapshotStatus) String() string {
	return fmt.Sprintf("%s is copied from %s to %s: %d %% of %.1f MiB", s.Shard, s.From, s.To, min(99, 100*s.Bytes/max(s.LogBytes, 1)), float64(s.LogBytes)/(1<<20))
}

func (r *Replica) serveResume(to uint64, c net.Conn) {
	defer c.Close()
	c.SetDeadline(time.Now().Add(stallTime))
	if has := (commitlog.Span{}); readJSON(c, &has) == nil {
		r.sendSnapshot(to, c, has)
	}
}

func (r *Replica) sendSnapshot(to uint64, c net.Conn, has commitlog.Span) {
	n, s := r.node, r.shard.Load()
	m, _ := n.Member(to)
	f := &feed{replica: r, conn: c, start: int64(s.Log().Start())}
	f.status = SnapshotStatus{Shard: r.name, From: n.Self().Address, To: m.Address, Bytes: usable(has, f.start)}
	defer func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.feeds, f)
	}()
	w := bufio.NewWriterSize(f, bufferBytes)
	if err := cmp.Or(s.WriteSnapshot(r.life, w, has), w.Flush()); err != nil {
		n.opts.Throttled.Warn("a node has not got its snapshot", "shard", r.name, "node", m.Address, "error", err)
	}
}

// usable is how many bytes of an unfinished copy a log with a start need not send.
func usable(has commitlog.Span, start int64) int64 {
	if int64(has.From) > start {
		return 0
	}
	return max(int64(has.To)-start, 0)
}

// feed writes a snapshot at the rate that all those of a node share.
type feed struct {
	replica *Replica
	conn    net.Conn
	start   int64 // of the log
	status  SnapshotStatus
}

func (f *feed) Write(b []byte) (done int, err error) {
	for n := f.replica.node; done < len(b) && err == nil; {
		size := min(len(b)-done, bufferBytes)
		if limit := n.opts.SnapshotRate(); limit > 0 {
			size = int(min(int64(size), limit)) // so the receiver hears something each second
			n.throttle.SetLimit(rate.Limit(limit))
			if err := n.throttle.WaitN(f.replica.life, size); err != nil {
				return done, err
			}
		}
		f.conn.SetDeadline(time.Now().Add(stallTime))
		size, err = f.conn.Write(b[done : done+size])
		done, f.status.Bytes, f.status.LogBytes = done+size, f.status.Bytes+int64(size), f.replica.state().Applied-f.start
		n.mu.Lock()
		n.feeds[f] = f.status
		n.mu.Unlock()
	}
	return done, err
}

// snapshots are those that some nodes send, in order.
func snapshots(found map[uint64]sighting) (all []SnapshotStatus) {
	for _, s := range found {
		all = append(all, s.Snapshots...)
	}
	slices.SortFunc(all, func(a, b SnapshotStatus) int { return cmp.Or(cmp.Compare(a.Shard, b.Shard), cmp.Compare(a.To, b.To)) })
	return all
}
