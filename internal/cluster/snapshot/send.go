package snapshot

import (
	"bufio"
	"cmp"
	"context"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/wire"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/shard"
)

const (
	bufferBytes = 64 << 10
	// burstBytes lets a snapshot make up for timers that are late.
	burstBytes = 256 << 10
	// stallTime ends a copy that gets nowhere. The receiver may have a whole segment to sync.
	stallTime = 2 * time.Minute
)

// Sender sends the snapshots of one node.
type Sender struct {
	limit    func() int64
	throttle *rate.Limiter

	mu    sync.Mutex // guards feeds
	feeds map[*feed]health.SnapshotStatus
}

// NewSender creates a sender. limit returns the bytes a second that all its snapshots share; 0 means no limit.
func NewSender(limit func() int64) *Sender {
	return &Sender{limit: limit, throttle: rate.NewLimiter(rate.Inf, burstBytes), feeds: map[*feed]health.SnapshotStatus{}}
}

// Progress lists the snapshots that are being sent.
func (s *Sender) Progress() []health.SnapshotStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.feeds))
}

// Send answers a [Receive] with the part of a shard that the other node lacks. status has the names for [Sender.Progress].
func (s *Sender) Send(ctx context.Context, c net.Conn, from *shard.Shard, status health.SnapshotStatus) error {
	c.SetDeadline(time.Now().Add(stallTime))
	var has commitlog.Span
	if wire.ReadJSON(c, &has) != nil {
		return nil // nothing was asked for
	}
	start := int64(from.Log().Start())
	status.Bytes = usable(has, start)
	f := &feed{sender: s, ctx: ctx, conn: c, logBytes: func() int64 { return int64(from.Applied()) - start }, status: status}
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.feeds, f)
	}()
	w := bufio.NewWriterSize(f, bufferBytes)
	return cmp.Or(from.WriteSnapshot(ctx, w, has), w.Flush())
}

// usable returns how many bytes of an unfinished copy need not be sent again by a log that begins at start.
func usable(has commitlog.Span, start int64) int64 {
	if int64(has.From) > start {
		return 0
	}
	return max(int64(has.To)-start, 0)
}

// feed writes a snapshot at the rate that all those of a node share.
type feed struct {
	sender   *Sender
	ctx      context.Context
	conn     net.Conn
	logBytes func() int64
	status   health.SnapshotStatus
}

func (f *feed) Write(b []byte) (done int, err error) {
	for s := f.sender; done < len(b) && err == nil; {
		size := min(len(b)-done, bufferBytes)
		if limit := s.limit(); limit > 0 {
			size = int(min(int64(size), limit)) // so the receiver hears something each second
			s.throttle.SetLimit(rate.Limit(limit))
			if err := s.throttle.WaitN(f.ctx, size); err != nil {
				return done, err
			}
		}
		f.conn.SetDeadline(time.Now().Add(stallTime))
		size, err = f.conn.Write(b[done : done+size])
		done, f.status.Bytes, f.status.LogBytes = done+size, f.status.Bytes+int64(size), f.logBytes()
		s.mu.Lock()
		s.feeds[f] = f.status
		s.mu.Unlock()
	}
	return done, err
}
