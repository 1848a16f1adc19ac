package commitlog

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
)

// Frames are taken while the scan goes on: what is read ahead must not write over them.
func TestRecoveryHandsFramesOnWhileItReads(t *testing.T) {
	o := Options{Dir: t.TempDir(), SegmentBytes: 8 << 20}
	l, _, _, err := tryOpen(o, 0)
	require.NoError(t, err)
	const frames = 1000
	for i := range uint64(frames) {
		add(t, l, 1, i+1, 16<<10)
		require.NoError(t, l.Write())
	}
	require.NoError(t, l.Close())

	l, got := open(t, o)
	require.Len(t, got, frames)
	for i, f := range got {
		require.Equal(t, payload(uint64(i+1), 16<<10), f.Payload, i)
	}
	require.NoError(t, l.Close())

	for _, last := range []int{1, 63, 500, frames} { // in the first window, at its end, in the middle, and the last one
		l, err = Open(o)
		require.NoError(t, err)
		enough, n := errors.New("enough"), 0
		_, err = l.Recover(0, nil, func(*Frame) error {
			if n++; n == last {
				return enough
			}
			return nil
		})
		require.ErrorIs(t, err, enough)
		require.Equal(t, last, n)
		require.NoError(t, l.Close())
	}
}
