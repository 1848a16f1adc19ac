package shards

import (
	"cmp"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/daemon"
)

// namedListener has nothing but an address.
type namedListener struct {
	Listener
	port int
}

func (l namedListener) Addr() net.Addr { return &net.TCPAddr{Port: l.port} }

func TestAShardKeepsItsPortOverRestarts(t *testing.T) {
	const free = 40000
	var saved noderecord.Record
	start := func(taken ...int) noderecord.ShardRecord {
		node := cluster.New(cluster.Options{Advertise: "outside:20911", Record: saved, Save: func(r noderecord.Record) error { saved = r; return nil }})
		defer node.Close()
		h := Host{opts: Options{Node: node, Settings: daemon.Defaults(), Log: slog.New(slog.DiscardHandler)}}
		h.units.Store(new([]*unit))
		h.opts.Listen = func(_, address string) (net.Listener, error) {
			port := int(netip.MustParseAddrPort(address).Port())
			if slices.Contains(taken, port) {
				return nil, syscall.EADDRINUSE
			}
			return namedListener{port: cmp.Or(port, free)}, nil
		}
		p, err := h.openPort("c", 200)
		require.NoError(t, err)
		require.Equal(t, namedListener{port: saved.Shards["c"].Port + vipOffset}, p.vip)
		return saved.Shards["c"]
	}
	require.Equal(t, noderecord.ShardRecord{Port: 11111, Advertise: "outside:21111"}, start())
	require.Equal(t, free, start(11111).Port)
	require.Equal(t, free, start().Port, "offset ids name it")
	require.Equal(t, 11111, start(free).Port)
}
