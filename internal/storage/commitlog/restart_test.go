package commitlog

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/base/pagecache"
)

func TestRestartsDoNotReadMoreAndMoreOfTheEmptyRest(t *testing.T) {
	o := Options{Dir: t.TempDir(), SegmentBytes: 64 << 20, RingBytes: 1 << 20}
	l, _, _, err := tryOpen(o, 0)
	require.NoError(t, err)
	for i := uint64(1); i < 100; i++ {
		add(t, l, 1, i, 5000)
	}
	require.NoError(t, l.Write())
	require.NoError(t, l.Sync())
	tail := l.Tail()
	require.NoError(t, l.Close())
	counted := func() (n int64) {
		f, err := vfs.Default.Open(vfs.Default.PathJoin(o.Dir, segmentName(0)))
		require.NoError(t, err)
		for _, e := range pagecache.DataExtents(f, o.SegmentBytes) {
			n += e.To - e.From
		}
		require.NoError(t, f.Close())
		return n
	}
	before := counted()
	for i := range 20 {
		from := tail
		if i%2 == 0 {
			from = 0
		}
		l, _, _, err := tryOpen(o, from)
		require.NoError(t, err)
		require.NoError(t, l.Close())
	}
	require.Equal(t, before, counted())
}
