package compress

import (
	"bytes"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/base/bounded"
	"github.com/metaqio/metaq/internal/testing/testenv"
	"github.com/metaqio/metaq/message"
)

func TestZstdWithoutAKnownSizeTakesNoMoreThanTheLimit(t *testing.T) {
	plain := bytes.Repeat([]byte("paid"), 1<<18)
	sized, _, err := Pack(plain, message.FlagCompressionZSTD)
	require.NoError(t, err)
	var streamed bytes.Buffer
	w, err := zstd.NewWriter(&streamed, zstd.WithEncoderConcurrency(1))
	require.NoError(t, err)
	w.Write(plain)
	require.NoError(t, w.Close())
	for _, frame := range [][]byte{sized, streamed.Bytes()} {
		for frames := 1; frames <= 2; frames++ {
			got, err := Unpack(bytes.Repeat(frame, frames), message.FlagCompressionZSTD)
			require.NoError(t, err)
			require.True(t, bytes.Equal(bytes.Repeat(plain, frames), got))
		}
		_, err = Unpack(frame[:len(frame)-1], message.FlagCompressionZSTD)
		require.Error(t, err)
	}
	bomb := bytes.Repeat(streamed.Bytes(), MaxSize/len(plain)+1)
	require.Less(t, testenv.Allocated(func() { _, err = Unpack(bomb, message.FlagCompressionZSTD) }), int64(MaxSize*3/2))
	require.ErrorContains(t, err, (&bounded.Error{Limit: MaxSize, Unit: "bytes"}).Error())
}
