//go:build !portable

package server_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/testing/testenv"
)

// dropLogFromPageCache restarts the server, so that it has no page mapped.
func (c *configured) dropLogFromPageCache(conf string) {
	c.restart(conf)
	segments, err := filepath.Glob(filepath.Join(c.data, "*", "log", "*.log"))
	require.NoError(c.t, err)
	for _, name := range segments {
		f, err := os.Open(name)
		require.NoError(c.t, err)
		require.NoError(c.t, unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED))
		require.NoError(c.t, f.Close())
	}
}

func TestABacklogOfPackedMessagesIsReadFromTheDisk(t *testing.T) {
	t.Parallel()
	const conf, count = "durability=async\nring-bytes=4MiB\n", 20_000
	c := startConfigured(t, nil, conf)
	var disk unix.Statfs_t
	require.NoError(t, unix.Statfs(c.data, &disk))
	if disk.Type == unix.TMPFS_MAGIC {
		testenv.Missing(t, "a temporary folder on a disk")
	}
	require.NoError(t, c.admin.PutTopic(t.Context(), "T", admin.TopicConfig{ReadQueues: 4, WriteQueues: 4, Perm: admin.PermRead | admin.PermWrite}))
	p, err := c.client().Producer()
	require.NoError(t, err)
	for i := range count {
		p.SendAsync(t.Context(), &client.Message{Topic: "T", Flag: int32(i), Body: fmt.Appendf(nil, "%0500d", i)}, nil)
	}
	require.NoError(t, p.Flush(t.Context()))
	p.Close()
	for round, buffer := range []int64{256 << 20, 256 << 10} { // large pulls are served again from memory, small ones are copied
		c.dropLogFromPageCache(conf)
		puller, err := c.client().Puller(fmt.Sprint("G", round), client.FromFirst(), client.Subscribe("T", ""), client.BufferTotal(buffer))
		require.NoError(t, err)
		for seen := map[int32]bool{}; len(seen) < count; {
			got, err := puller.Poll(t.Context(), 1000)
			require.NoError(t, err)
			for _, d := range got {
				if seen[d.Flag] || string(d.Body) != fmt.Sprintf("%0500d", d.Flag) {
					t.Fatalf("message %d has come again, or with the body %s", d.Flag, d.Body)
				}
				seen[d.Flag] = true
			}
		}
		require.NoError(t, puller.Close())
		require.Positive(t, c.Broker().Stats.ColdPulls.Load())
	}
}
