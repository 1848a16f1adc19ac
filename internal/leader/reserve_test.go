package leader

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/base/memory"
)

func TestALargeResultWaitsForTheCallersMemory(t *testing.T) {
	bubble(t, func(t *testing.T, p *pair) {
		const size = 1 << 20
		op := Op[int, []byte]{Name: "large", Large: true}
		Handle(p.far, op, func(ctx context.Context, _ Shard, n int) ([]byte, error) {
			return make([]byte, n), memory.From(ctx).Take(ctx, int64(n))
		})
		other, own := p.near.Memory().Begin(t.Context(), netip.Addr{}, nil), p.near.Memory().Begin(t.Context(), netip.Addr{}, nil)
		other.Add(memory.DefaultLimit / 2)
		time.AfterFunc(time.Second, func() {
			if reservation := p.far.Memory().Stats().Reserved; reservation != size {
				t.Errorf("the leader holds %d bytes", reservation)
			}
			other.Release()
		})
		began := time.Now()
		out, err := op.Call(own, p.near, onShard, size)
		require.NoError(t, err)
		require.Len(t, out, size)
		require.Equal(t, time.Second, time.Since(began))
		require.InDelta(t, resultCopies*size, own.Bytes(), 100)
		synctest.Wait()
		require.Zero(t, p.far.Memory().Stats().Reserved)
	})
}
