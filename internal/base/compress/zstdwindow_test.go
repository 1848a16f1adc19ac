package compress

import (
	"bytes"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/message"
)

// zstdStream compresses as a stream does, whose frame has no size and names the encoder's window.
func zstdStream(t testing.TB, plain []byte, window int) []byte {
	var packed bytes.Buffer
	w, err := zstd.NewWriter(&packed, zstd.WithWindowSize(window), zstd.WithEncoderConcurrency(1), zstd.WithLowerEncoderMem(true))
	require.NoError(t, err)
	w.Write(plain)
	require.NoError(t, w.Flush())
	require.NoError(t, w.Close())
	return packed.Bytes()
}

func TestALargeWindowIsLoweredToWhatTheContentNeeds(t *testing.T) {
	const flag, window = message.FlagCompressionZSTD, 32 << 20
	random := make([]byte, 1<<20)
	rand.NewChaCha8([32]byte{}).Read(random)
	distant, long := slices.Concat(random, random), make([]byte, 20<<20)
	single, err := zstd.NewWriter(nil, zstd.WithSingleSegment(true), zstd.WithEncoderConcurrency(1))
	require.NoError(t, err)
	tiny, skippable := zstdStream(t, []byte("tiny"), window), []byte("\x50\x2a\x4d\x18\x02\x00\x00\x00ab")
	for name, c := range map[string]struct {
		packed, plain []byte
		limit         int
		window        uint64
	}{
		"tiny":             {tiny, []byte("tiny"), 4 << 20, 256 << 10},
		"several frames":   {slices.Concat(tiny, skippable, tiny), []byte("tinytiny"), 4 << 20, 256 << 10},
		"distant match":    {zstdStream(t, distant, window), distant, 4 << 20, 4 << 20},
		"beyond the limit": {zstdStream(t, distant, window), distant[:1<<20+1], 1<<20 + 1, 2 << 20},
		"single segment":   {single.EncodeAll(long, nil), long[:1<<20], 1 << 20, 2 << 20},
		"needed":           {zstdStream(t, long, window), long, 64 << 20, window},
	} {
		original := bytes.Clone(c.packed)
		_, largest := withSmallWindows(c.packed, c.limit)
		require.Equal(t, c.window, largest, name)
		plain, _, err := UnpackStart(nil, c.packed, flag, c.limit, 128<<20)
		require.NoError(t, err, name)
		require.True(t, bytes.Equal(c.plain, plain), name)
		require.True(t, bytes.Equal(original, c.packed), name)
	}
}

func FuzzSmallWindows(f *testing.F) {
	f.Add(zstdStream(f, []byte("tiny"), 16<<20))
	d := newZstdReader(16 << 20)
	f.Fuzz(func(t *testing.T, packed []byte) {
		const limit = 1 << 20
		got, _, err := UnpackStart(nil, packed, message.FlagCompressionZSTD, limit, 16<<20)
		if err == nil && d.Reset(bytes.NewReader(packed)) == nil {
			if want, err := io.ReadAll(io.LimitReader(d, limit)); err == nil {
				require.True(t, bytes.Equal(want, got))
			}
		}
	})
}
