package search

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/message"
)

func TestInAClusterAnOffsetIDMayHoldAnotherNodeOfTheShard(t *testing.T) {
	stored := netip.MustParseAddrPort("10.0.0.1:11011")
	for host, want := range map[string][2]bool{"10.0.0.1:11011": {true, true}, "10.0.0.2:11011": {false, true}, "10.0.0.1:10911": {false, false}} {
		id := string(message.AppendOffsetID(nil, netip.MustParseAddrPort(host), 64))
		require.Equal(t, want, [2]bool{SameOffsetID(id, stored, 64, false), SameOffsetID(id, stored, 64, true)}, host)
		require.False(t, SameOffsetID(id, stored, 128, true))
	}
}
