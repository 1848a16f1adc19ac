package daemon

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAdvertisedAddressThatNobodyListensOn(t *testing.T) {
	own := func(ip netip.Addr) bool { return ip.String() == "192.0.2.1" }
	for _, c := range []struct{ bind, told, why string }{
		{"127.0.0.1", "127.0.0.1:10911", ""},
		{"127.0.0.1", "localhost:9876", ""},
		{"::1", "localhost:0", ""},
		{"0.0.0.0", "127.0.0.9:10911", ""},
		{"::", "192.0.2.1:10911", ""},
		{"0.0.0.0", "mq.example:10911", ""},
		{"127.0.0.1", "127.0.0.9:10911", "it is bound to 127.0.0.1"},
		{"127.0.0.1", "192.0.2.1:10911", "it is bound to 127.0.0.1"},
		{"192.0.2.1", "localhost:10911", "it is bound to 192.0.2.1"},
		{"127.0.0.1", "mq.example:10911", "listens only on 127.0.0.1"},
		{"0.0.0.0", "192.0.2.7:10911", "no interface"},
		{"0.0.0.0", "0.0.0.0:10911", "its own machine"},
		{"0.0.0.0", "192.0.2.1:7000", "none of its ports is 7000"},
	} {
		s := Defaults()
		s.Bind = c.bind
		why := whyUnreachable(s, c.told, own)
		require.Contains(t, why, c.why, c)
		require.Equal(t, c.why == "", why == "", c)
	}
	mapped := Defaults()
	mapped.Bind, mapped.ExternalPorts = "0.0.0.0", ExternalPorts{ListenerNameserver: 19876}
	require.Empty(t, whyUnreachable(mapped, "127.0.0.1:10921", own))
	require.Contains(t, whyUnreachable(mapped, "0.0.0.0:10921", own), "its own machine")
	require.True(t, isOwnAddress(netip.MustParseAddr("127.0.0.1")))

	_, report, err := load(t, "broker.conf", "\nbrokerIP1=127.0.0.9")
	require.NoError(t, err)
	require.Len(t, report.Warnings, 1)
	require.Contains(t, report.Warnings[0], "broker.conf: line 2: brokerIP1: clients are told 127.0.0.9:10911, where this server does not listen")
}
