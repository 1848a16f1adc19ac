package compress

import (
	"bytes"
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBlocksCarryAStreamAndRefuseDamage(t *testing.T) {
	var wire bytes.Buffer
	long, w := bytes.Repeat([]byte("an order was paid "), MaxBlock/4), BlockWriter{To: &wire}
	for _, b := range [][]byte{long, nil, []byte("x")} {
		_, err := w.Write(b)
		require.NoError(t, err)
	}
	require.Less(t, wire.Len(), len(long)/10)
	got, err := io.ReadAll(&BlockReader{From: bytes.NewReader(wire.Bytes())})
	require.NoError(t, err)
	require.Equal(t, append(long, 'x'), got)
	for _, bad := range [][]byte{wire.Bytes()[:4], wire.Bytes()[:20], {255, 0, 0, 0}, {0, 0, 0, 4, 255, 255, 255, 127}, {0, 0, 0, 2, 9, 1}} {
		_, err := io.ReadAll(&BlockReader{From: bytes.NewReader(bad)})
		require.Error(t, err)
	}
}

func BenchmarkBlockWriter(b *testing.B) {
	batch, w := bytes.Repeat([]byte("an order was paid "), 1000), BlockWriter{To: io.Discard}
	b.ReportAllocs()
	b.SetBytes(int64(len(batch)))
	for b.Loop() {
		w.Write(batch)
	}
}
