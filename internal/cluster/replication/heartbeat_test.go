package replication

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/raftlog"
)

func FuzzBeat(f *testing.F) {
	f.Add(ShardBeat{[]byte("broker-a"), 2, raftlog.Beat{Term: 3, Index: 1 << 40, Leads: true}}.Append(nil))
	f.Add([]byte("\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"))
	f.Add([]byte("\x01a\x00"))
	f.Fuzz(func(t *testing.T, payload []byte) {
		b, _, err := ParseBeat(payload)
		if err != nil {
			require.ErrorIs(t, err, raftlog.ErrMessage)
			return
		}
		again, rest, err := ParseBeat(append(b.Append(nil), "next"...))
		require.NoError(t, err)
		require.Equal(t, b, again)
		require.Equal(t, "next", string(rest))
	})
}
