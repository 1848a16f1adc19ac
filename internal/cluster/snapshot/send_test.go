package snapshot

import (
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/health"
)

func TestSnapshotsShareOneRate(t *testing.T) {
	for _, perSecond := range []int64{1000, 1 << 20} {
		synctest.Test(t, func(t *testing.T) {
			s, begun := NewSender(func() int64 { return perSecond }), time.Now()
			var all sync.WaitGroup
			for range 2 {
				ours, theirs := net.Pipe()
				all.Go(func() { io.Copy(io.Discard, theirs) })
				f := &feed{sender: s, ctx: t.Context(), conn: ours, logBytes: func() int64 { return 0 }}
				all.Go(func() { f.Write(make([]byte, 1<<20)); ours.Close() })
			}
			all.Wait()
			require.InEpsilon(t, float64(2<<20)/float64(perSecond), time.Since(begun).Seconds(), 0.15)
			require.Equal(t, []health.SnapshotStatus{{Bytes: 1 << 20}, {Bytes: 1 << 20}}, s.Progress())
		})
	}
}
