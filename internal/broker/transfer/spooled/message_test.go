package spooled

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/message"
)

func FuzzDecode(f *testing.F) {
	host := netip.MustParseAddrPort("127.0.0.1:10911")
	record := message.Record{Topic: []byte("T"), Body: []byte("a\nb"), Properties: []byte("TAGS\x01a\x02"), BornHost: host, StoreHost: host}
	for _, line := range []string{`{"Protocol":"remoting","User":"shop","Addr":"127.0.0.1:1","Producer":"P","Member":true,"TopicID":7}`, `{}`, `null`} {
		spooled := message.AppendRecord([]byte(line+"\n"), &record)
		m, err := decode(spooled)
		require.NoError(f, err)
		require.Equal(f, record.Body, m.Body)
		f.Add(spooled)
	}
	f.Fuzz(func(t *testing.T, spooled []byte) {
		if m, err := decode(spooled); err == nil {
			r := m.request()
			require.NotNil(t, r.Caller, "a send without a caller passes all guards")
			require.Equal(t, m.Topic, r.Topic)
		}
	})
}
