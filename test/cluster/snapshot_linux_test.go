package cluster_test

import (
	"archive/tar"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
)

func unpack(t *testing.T, archive, to string) {
	t.Helper()
	f, err := os.Open(archive)
	require.NoError(t, err)
	defer f.Close()
	z, err := zstd.NewReader(f)
	require.NoError(t, err)
	defer z.Close()
	r := tar.NewReader(z)
	for h, err := r.Next(); !errors.Is(err, io.EOF); h, err = r.Next() {
		require.NoError(t, err)
		path := filepath.Join(to, h.Name)
		if h.Typeflag == tar.TypeDir {
			require.NoError(t, os.MkdirAll(path, 0o755))
		} else {
			b, err := io.ReadAll(r)
			require.NoError(t, errors.Join(err, os.WriteFile(path, b, 0o644)))
		}
	}
}

// contents is what a folder of the first release holds and time does not change.
func (n *node) contents() map[string]any {
	found := map[string]any{}
	for topic, count := range map[string]int{"old": 14, "orders": 44, "once": 1, "prices": 3} {
		found[topic] = n.read(topic)
		require.Len(n.t, found[topic], count, topic)
	}
	n.admin(func(ctx context.Context, a *admin.Client) error {
		group, err := a.Group(ctx, "billing")
		found["group"] = group.Brokers[:min(len(group.Brokers), 1)] // of the first shard
		offsets, offsetsErr := a.Offsets(ctx, "billing", "orders")
		offsets = slices.DeleteFunc(offsets, func(o admin.GroupOffset) bool { return o.Broker != "broker-a" })
		found["offsets"], _ = json.Marshal(offsets) // without the broker's address
		return errors.Join(err, offsetsErr)
	})
	return found
}

// TestAFolderOfTheFirstReleaseFoundsACluster: retention has taken the beginning of its log, so the others need its views too.
func TestAFolderOfTheFirstReleaseFoundsACluster(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"stopped", "killed"} {
		alone, g := newNode(t), newGroup(t)
		for _, n := range []*node{alone, g[0]} {
			unpack(t, "../../internal/server/testdata/34f9de6/"+how+".tar.zst", n.path("data"))
		}
		alone.start()
		g.start()
		g[0].kill()
		for _, n := range g[1:] {
			n.lead()
			require.Equal(t, alone.contents(), n.contents())
			n.awaitAnswer("order 7", "message", "get", "--topic", "orders", "--key", "order-7")
		}
	}
}
