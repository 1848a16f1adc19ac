package commitlog

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

func TestALogKeepsTheSizeOfItsSegments(t *testing.T) {
	for _, real := range []bool{true, false} {
		for _, entries := range []uint64{1, 40} { // in one segment, in several
			for _, asked := range []int64{64 << 10, 128 << 10, 192 << 10, 256 << 10, 1 << 20, 1 << 36} {
				t.Run(fmt.Sprint("real ", real, ", entries ", entries, ", asked for ", asked), func(t *testing.T) {
					o := small(vfs.NewMem(), false)
					if real {
						o.FS, o.Dir = vfs.Default, t.TempDir()
					}
					o.SegmentBytes = 128 << 10
					l, _, _, err := tryOpen(o, 0)
					require.NoError(t, err)
					for i := uint64(1); i <= entries; i++ {
						add(t, l, 1, i, 9000)
						require.NoError(t, l.Write())
					}
					require.NoError(t, l.Sync())
					require.NoError(t, l.Close())
					if !real && entries == 1 && asked > maxSegmentBytes {
						return // nothing tells the size there
					}
					o.SegmentBytes = asked
					l, frames, _, err := tryOpen(o, 0)
					require.NoError(t, err)
					require.Len(t, frames, int(entries))
					if real || entries > 1 {
						require.EqualValues(t, 128<<10, l.SegmentBytes())
					}
					for i := entries + 1; i <= entries+30; i++ {
						add(t, l, 1, i, 9000)
						require.NoError(t, l.Write())
					}
					require.NoError(t, l.Close())
					o.SegmentBytes = 128 << 10
					_, frames = open(t, o)
					require.Len(t, frames, int(entries)+30)
					check(t, frames, 1)
				})
			}
		}
	}
}

func TestASizeThatCannotBeIsRefusedForANewLog(t *testing.T) {
	o := small(vfs.NewMem(), false)
	o.SegmentBytes = 1 << 36
	_, err := Open(o)
	require.ErrorContains(t, err, "segment-bytes")
}

func TestRingBytesAreRoundedUp(t *testing.T) {
	eachRing(t, func(t *testing.T, plain bool) {
		o := small(vfs.NewMem(), plain)
		o.RingBytes = 96 << 10
		l, _ := open(t, o)
		require.EqualValues(t, 128<<10, l.RingBytes())
		for i := uint64(1); i < 50; i++ {
			add(t, l, 1, i, 5000)
			require.NoError(t, l.Write())
		}
		require.NoError(t, l.Iterate(0, func(f Frame) error {
			requireSame(t, payload(f.Index, len(f.Payload)), f.Payload)
			return nil
		}))
	})
}
