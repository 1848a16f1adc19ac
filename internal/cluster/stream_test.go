package cluster

import (
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/wire"
)

func TestStreamsAreOnlyForNodesOfTheCluster(t *testing.T) {
	a, b, _ := three(t)
	b.Handle("who", func(from uint64, c net.Conn) { wire.WriteJSON(c, from) })
	c, err := a.Dial(t.Context(), b.Self().ID, "who")
	require.NoError(t, err)
	defer c.Close()
	var from uint64
	require.NoError(t, wire.ReadJSON(c, &from))
	require.Equal(t, a.Self().ID, from)

	for want, change := range map[string]func(*wire.Hello){
		"another cluster":        func(h *wire.Hello) { h.Cluster = "other" },
		"another data folder":    func(h *wire.Hello) { h.To++ },
		"ring-bytes is 1, not 2": func(h *wire.Hello) { h.Shared = Shared{"ring-bytes": "2"} },
		"serves no streams":      func(h *wire.Hello) { h.Purpose = "what" },
	} {
		h := wire.Hello{Purpose: "who", Cluster: a.state().Cluster, From: a.Self(), To: b.Self().ID, Shared: a.opts.Shared}
		change(&h)
		_, err := a.peerAt(b.address).Open(t.Context(), h)
		require.ErrorContains(t, err, want)
	}
	require.NoError(t, b.Close())
	require.ErrorIs(t, wire.ReadJSON(c, &from), io.EOF)
}
