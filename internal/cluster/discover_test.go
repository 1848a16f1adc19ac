package cluster

import (
	"context"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// zone answers for any name.
type zone struct{ targets, ips []string }

func (z *zone) LookupHost(context.Context, string) ([]string, error) { return z.ips, nil }

func (z *zone) LookupSRV(context.Context, string, string, string) (_ string, records []*net.SRV, err error) {
	for _, target := range z.targets {
		records = append(records, &net.SRV{Target: target + ".", Port: 1}, &net.SRV{Target: target + ".", Port: 2})
	}
	return "", records, nil
}

func TestNodesFindEachOtherByOneName(t *testing.T) {
	all, z := sites(t, 3), &zone{targets: []string{"pod0", "pod1"}, ips: []string{"127.0.0.9"}}
	o := Options{Join: []string{"metaq:7"}, Nodes: 3, Resolver: z, Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, all[strings.TrimPrefix(address, "pod")[0]-'0'].address)
	}}
	for _, s := range all {
		require.ErrorContains(t, s.start(o).discover(t.Context()), "waits for 3 (join-nodes)")
	}
	for _, s := range all {
		done, err := s.enter(t.Context())
		require.NoError(t, err)
		require.False(t, done, "two agree, and the third is not named yet")
	}
	z.targets = append(z.targets, "pod2")
	for _, s := range all {
		require.NoError(t, s.discover(t.Context()))
	}
	for i, s := range all {
		require.NoError(t, s.form())
		require.Equal(t, z.targets[i]+":7", s.Self().Address)
		require.Len(t, s.state().Voters, 3)
		require.Equal(t, 3, s.state().FirstShards)
	}

	*z = zone{ips: []string{"127.0.0.3", "::1", "127.0.0.2", "127.0.0.1"}}
	n := New(o)
	defer n.Close()
	require.NoError(t, n.discover(t.Context()))
	require.Equal(t, []string{"127.0.0.1:7", "127.0.0.2:7", "127.0.0.3:7"}, n.named())
}
