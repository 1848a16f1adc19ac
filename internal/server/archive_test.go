package server_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/storage/entry"
)

func (c *configured) putKept(topic, retention string) error {
	return c.admin.PutTopic(c.t.Context(), topic, admin.TopicConfig{
		ReadQueues: 1, WriteQueues: 1, Perm: admin.PermRead | admin.PermWrite, Attributes: map[string]string{"retention.time": retention},
	})
}

// fill sends so many MiB that shrink well.
func (c *configured) fill(topic string, mib int) {
	p, err := c.client().Producer(client.Compress(client.NoCompression, 0))
	require.NoError(c.t, err)
	defer p.Close()
	for i := range 16 * mib {
		_, err := p.Send(c.t.Context(), &client.Message{Topic: topic, Body: fmt.Appendf(nil, "%-65000d", i)})
		require.NoError(c.t, err)
	}
}

func (c *configured) awaitFiles(pattern string, atLeast int) {
	c.t.Helper()
	require.Eventually(c.t, func() bool { found, _ := filepath.Glob(pattern); return len(found) >= atLeast }, time.Minute, 20*time.Millisecond, pattern)
}

func TestAnAddressOfTheArchiveIsTriedWhenItIsSet(t *testing.T) {
	t.Parallel()
	c, folder := startConfigured(t, nil, "packed-records=off\ncompress-after=off\nretention-bytes=2MiB\n"), t.TempDir()
	refused := func(address, why string) {
		t.Helper()
		require.ErrorContains(t, c.admin.SetConfig(t.Context(), c.Address(), map[string]string{"archive": address}), why)
	}
	refused("archive", "absolute path")
	refused(filepath.Join(c.data, "archive"), "inside the data folder")
	refused(filepath.Join(c.file, "archive"), "not a directory")
	refused("ftp://127.0.0.1/archive", "a bucket is s3://")
	refused("https://key:secret@127.0.0.1/archive", "AWS_ACCESS_KEY_ID")
	require.Less(t, c.format(), entry.FormatArchive)

	c.set("archive", folder)
	require.Equal(t, entry.FormatArchive, c.format())
	require.NoError(t, c.putKept("audit", "30d"))
	refused("unset", "topic audit needs it")
	c.fill("audit", 4)
	c.awaitFiles(filepath.Join(folder, "DefaultCluster-*", "broker-a", "audit", "*.mqa"), 1)
	require.Eventually(t, func() bool { return c.Broker().Shard().Log().Start() >= 2<<20 }, time.Minute, 20*time.Millisecond)

	moved := filepath.Join(t.TempDir(), "moved")
	refused(moved, "copy the objects there first")
	require.NoError(t, os.CopyFS(moved, os.DirFS(folder)))
	c.set("archive", moved)
	require.NoError(t, os.RemoveAll(folder))
	pulled, err := c.admin.Pull(t.Context(), admin.Queue{Topic: "audit", Broker: "broker-a"}, 0, 1, "*", 0)
	require.NoError(t, err)
	require.Equal(t, fmt.Appendf(nil, "%-65000d", 0), pulled.Messages[0].Body)

	require.NoError(t, os.Rename(moved, folder)) // as if a mount were lost
	c.fill("audit", 2)
	require.Eventually(t, func() bool {
		return strings.Contains(c.Broker().Archive.Health().Problem, "Check the address and the mount")
	}, time.Minute, 20*time.Millisecond)
	require.NoDirExists(t, moved)
}

func TestAServerWithoutItsArchiveKeepsWhatItShouldUpload(t *testing.T) {
	t.Parallel()
	const conf = "retention-bytes=2MiB\n"
	c := startConfigured(t, nil, conf+"archive="+filepath.ToSlash(t.TempDir()))
	require.NoError(t, c.putKept("audit", "forever"))
	c.fill("audit", 4)
	require.Eventually(t, func() bool { return c.Broker().Archive.Health().Objects > 0 }, time.Minute, 20*time.Millisecond)
	c.restart(conf)
	end := c.Broker().Shard().Log().Written()
	c.fill("audit", 4)
	require.Eventually(t, func() bool { h := c.Broker().Archive.Health(); return h.Holds && h.Problem != "" }, time.Minute, 20*time.Millisecond)
	require.Contains(t, c.Broker().Archive.Health().Problem, "the setting archive is empty")
	require.LessOrEqual(t, c.Broker().Shard().Log().Start(), end)
}

func TestTheDiskKeepsATopicWhoseArchiveWasUnsetBeforeTheFirstUpload(t *testing.T) {
	t.Parallel()
	c := startConfigured(t, nil, "archive="+filepath.ToSlash(t.TempDir()))
	require.NoError(t, c.putKept("audit", "forever"))
	require.Eventually(t, func() bool { return c.Broker().Archive.Health().Topics > 0 }, time.Minute, 20*time.Millisecond)
	c.restart("checkpoint-interval=1s\nretention-bytes=2MiB\n")
	c.fill("audit", 4)
	require.Eventually(t, func() bool { return c.Broker().Shard().Log().Start() > 0 }, time.Minute, 20*time.Millisecond)
	pulled, err := c.admin.Pull(t.Context(), admin.Queue{Topic: "audit", Broker: "broker-a"}, 0, 1, "*", 0)
	require.NoError(t, err)
	require.Equal(t, fmt.Appendf(nil, "%-65000d", 0), pulled.Messages[0].Body)
}

func TestANewServerCompressesAndAnOldOneWhenItIsTold(t *testing.T) {
	t.Parallel()
	fresh := startConfigured(t, nil, "")
	require.Equal(t, time.Hour, fresh.Broker().Config().CompressAfter())

	const conf = "checkpoint-interval=1s\nretention-bytes=4MiB\n"
	old := startConfigured(t, nil, "compress-after=off")
	old.restart(conf)
	require.Zero(t, old.Broker().Config().CompressAfter())
	require.Less(t, old.format(), entry.FormatCompressed)
	old.set("compress-after", "1s")
	for i := range 3 {
		old.fill("orders", 2)
		old.awaitFiles(filepath.Join(old.data, "broker-a", "log", "*.log.zst"), 2*i+1)
	}
	require.Equal(t, entry.FormatCompressed, old.format())
	require.Zero(t, old.Broker().Shard().Log().Start(), "retention counts what is on the disk")

	old.stop()
	require.NoError(t, os.RemoveAll(filepath.Join(old.data, "broker-a", "views")))
	old.restart(conf)
	route, err := old.admin.Route(t.Context(), "orders")
	require.NoError(t, err)
	count := 0
	for _, q := range route.ReadQueues() {
		for page := (admin.Pulled{Max: 1}); page.Next < page.Max; count += len(page.Messages) {
			page, err = old.admin.Pull(t.Context(), q, page.Next, 32, "*", 0)
			require.NoError(t, err)
		}
	}
	require.Equal(t, 3*2*16, count, "the views are rebuilt from compressed segments")
}
