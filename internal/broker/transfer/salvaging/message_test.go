package salvaging

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

func FuzzMessage(f *testing.F) {
	host := netip.MustParseAddrPort("127.0.0.1:10911")
	record := message.Record{Topic: []byte("T"), Body: []byte("x"), BornHost: host, StoreHost: host}
	for _, m := range []Message{
		{Committed: true, Record: record},
		{Number: 2, Command: &entry.PrepareBranch{XID: "1:aa:"}},
		{Following: 3, Command: &entry.EndBranch{XID: "1:aa:", Decision: entry.Commit}, Record: record},
	} {
		var got Message
		encoded := m.Append(nil)
		rest, err := got.parse(encoded)
		require.NoError(f, err)
		require.Empty(f, rest)
		require.Equal(f, encoded, got.Append(nil))
		f.Add(encoded)
		f.Add(encoded[:len(encoded)-1])
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if rest, err := new(Message).parse(b); err == nil {
			require.Less(t, len(rest), len(b))
		}
	})
}
