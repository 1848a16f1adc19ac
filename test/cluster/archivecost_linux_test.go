//go:build archive

package cluster_test

import (
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

const costSegment = 64 << 20

// startAlone starts a single server with a topic of eight queues, which is kept for ever if there is an S3 server.
func startAlone(b *testing.B, program string, s3 *s3Server, flags ...string) *node {
	n, config := newNode(b), admin.TopicConfig{ReadQueues: 8, WriteQueues: 8, Perm: admin.PermRead | admin.PermWrite}
	n.program, n.server.Env = []string{program}, append(n.server.Env, bucketKeys...)
	if s3 != nil {
		flags, config.Attributes = append(flags, "--set=archive="+s3.address()), map[string]string{"retention.time": "forever"}
	}
	n.start(append(flags, "--set=durability=async", fmt.Sprint("--set=segment-bytes=", costSegment))...)
	n.awaitReady()
	n.putTopic(archivedTopic, config)
	return n
}

func (n *node) metric(name string) float64 {
	answer, err := http.Get("http://" + n.address + "/metrics")
	require.NoError(n.t, err)
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	require.NoError(n.t, err)
	found := regexp.MustCompile(`(?m)^` + name + `\S* (\S+)$`).FindSubmatch(text)
	require.NotNil(n.t, found, name)
	value, err := strconv.ParseFloat(string(found[1]), 64)
	require.NoError(n.t, err)
	return value
}

// bytesPerMessage counts the full segments of a stopped server with their share of the messages, and the views with all of them.
func (n *node) bytesPerMessage(count int, tail float64) (log, views float64) {
	var segments []float64
	require.NoError(n.t, filepath.Walk(n.path("data/broker-a"), func(path string, info fs.FileInfo, err error) error {
		if err != nil || info.IsDir() || info.Name() == "LOCK" || info.Name() == "reserve" {
			return err
		}
		size := float64(info.Sys().(*syscall.Stat_t).Blocks * 512)
		if filepath.Base(filepath.Dir(path)) == "log" {
			segments = append(segments, size)
		} else {
			views += size
		}
		return nil
	}))
	full := int(tail / costSegment)
	for _, size := range segments[:full] {
		log += size
	}
	return log / (float64(count) * float64(full) * costSegment / tail), views / float64(count)
}

// BenchmarkArchiveSpace logs the bytes for each message, the requests, and the rate of a replay. It compares with the releases that the variables name.
func BenchmarkArchiveSpace(b *testing.B) {
	s3 := startS3(b)
	for _, c := range []struct{ size, count int }{{100, 5_000_000}, {1024, 1_000_000}} {
		for _, variable := range []string{mixableVariable, previousVariable} {
			release := os.Getenv(variable)
			if release == "" {
				continue
			}
			n := startAlone(b, release, nil)
			sendOrders(b, group{n}, c.count, 0, ordersOf(c.size))
			tail := n.metric("metaq_log_tail_position_bytes")
			n.stop()
			log, views := n.bytesPerMessage(c.count, tail)
			b.Logf("%d bytes, %s, not compressed: log %.1f, views %.1f", c.size, filepath.Base(release), log, views)
		}
		n := startAlone(b, binary, s3, "--set=compress-after=1s", "--set=checkpoint-interval=1s")
		sendOrders(b, group{n}, c.count, 0, ordersOf(c.size))
		tail := n.metric("metaq_log_tail_position_bytes")
		eventually(b, func() error {
			compressed, _ := filepath.Glob(n.path("data/broker-a/log/*.zst"))
			return errorUnless(len(compressed) == int(tail/costSegment) && n.archiveStatus().Shards[0].WaitingSeconds == 0, "segments are left")
		})
		archived, uploads := float64(c.count)*float64(int(tail/costSegment))*costSegment/tail, n.metric("metaq_archive_uploads_total")
		gib, stored := archived*float64(c.size)/(1<<30), float64(n.archiveStatus().ArchiveBytes)
		compressedRate := replayRate(b, n, "compressed", c.count, c.size)
		n.stop()
		log, views := n.bytesPerMessage(c.count, tail)
		n.start("--set=archive="+s3.address(), fmt.Sprint("--set=retention-bytes=", 2*costSegment), fmt.Sprint("--set=segment-bytes=", costSegment), "--set=retention-time=1m")
		n.awaitReady()
		n.awaitOnlyArchived(costSegment)
		rate := replayRate(b, n, "archived", c.count, c.size)
		b.Logf("%d bytes: log %.1f, views %.1f, archive %.1f; for each GiB of bodies %.1f uploads and %.0f reads; replay %.0f MB/s, from compressed segments %.0f",
			c.size, log, views, stored/archived, uploads/gib, n.metric("metaq_archive_reads_total")/gib, rate, compressedRate)
		n.stop()
	}
}

// replayRate is in MB of bodies a second.
func replayRate(b *testing.B, n *node, name string, count, size int) float64 {
	c, err := client.New(n.address, client.WithLogger(nil))
	require.NoError(b, err)
	defer c.Close()
	began := time.Now()
	puller, err := c.Puller(name, client.FromFirst(), client.Subscribe(archivedTopic, ""), client.ReuseMemory())
	require.NoError(b, err)
	defer puller.Close()
	for left := count; left > 0; {
		got, err := puller.Poll(b.Context(), 4096)
		require.NoError(b, err)
		left -= len(got)
	}
	return float64(count*size) / 1e6 / time.Since(began).Seconds()
}

// BenchmarkArchiveBesideSends offers half of the full rate of 1 KiB messages, in turns with and without compression and upload.
func BenchmarkArchiveBesideSends(b *testing.B) {
	const size, seconds = 1024, 12
	s3, orders := startS3(b), make([][]byte, 100_000) // made first, because that takes longer than sending them
	for i := range orders {
		orders[i] = orderOf(i, size)
	}
	measure := func(n *node, count, perSecond int) (rate, micros float64) {
		began, before := time.Now(), n.server.Process.CPUTime()
		sendOrders(b, group{n}, count, perSecond, func(number int) []byte { return orders[number%len(orders)] })
		rate, micros = float64(count)/time.Since(began).Seconds(), float64((n.server.Process.CPUTime()-before).Microseconds())/float64(count)
		b.Logf("%.0f a second, %.1f µs of the server each; the log has %.0f MiB, takes %.0f, and the archive has %d", rate, micros,
			n.metric("metaq_log_tail_position_bytes")/(1<<20), n.metric("metaq_log_disk_bytes")/(1<<20), n.archiveStatus().ArchiveBytes>>20)
		n.kill()
		require.NoError(b, os.RemoveAll(n.path("data")))
		return rate, micros
	}
	full, _ := measure(startAlone(b, binary, nil), 1_500_000, 0)
	var ratios []float64
	for range 3 {
		half := int(full / 2)
		without, _ := measure(startAlone(b, binary, nil), half*seconds, half)
		with, _ := measure(startAlone(b, binary, s3, "--set=compress-after=1s"), half*seconds, half)
		ratios = append(ratios, with/without)
	}
	b.Logf("rate with, to rate without: %.3f", slices.Sorted(slices.Values(ratios)))
}

// BenchmarkArchiveOfManyObjects logs the time of a start and the memory after it. The objects are only in the catalog.
func BenchmarkArchiveOfManyObjects(b *testing.B) {
	for _, objects := range []int{10_000, 100_000} {
		n := startAlone(b, binary, nil)
		n.stop()
		addObjects(b, n, objects)
		var starts, memory []float64
		for range 5 {
			began := time.Now()
			n.start()
			n.awaitReady()
			starts = append(starts, time.Since(began).Seconds())
			require.EqualValues(b, objects, n.archiveStatus().Objects)
			memory = append(memory, n.metric("process_resident_memory_bytes")/(1<<20))
			n.stop()
		}
		b.Logf("%d objects: start in %.3f s, %.0f MiB", objects, slices.Sorted(slices.Values(starts))[2], slices.Sorted(slices.Values(memory))[2])
	}
}

func addObjects(b *testing.B, n *node, objects int) {
	opened, _, err := broker.Open(broker.Options{Shard: shard.Options{Dir: n.path("data/broker-a"), Durability: shard.Async}, Config: broker.Defaults()})
	require.NoError(b, err)
	for i := 0; i < objects; {
		var batch shard.Batch
		for end := i + 1000; i < end; i++ {
			o := entry.Object{
				Name: fmt.Sprintf("DefaultCluster-0123456789ab/broker-a/orders/%020d-%016x.mqa", i, i*7919), Bytes: 32 << 20, TableBytes: 9000, Messages: 8000,
				First: message.Position(2*i + 1), Last: message.Position(2*i + 2), Oldest: time.Now().UnixMilli(), Newest: time.Now().UnixMilli(),
			}
			for id := range int32(8) {
				o.Ends = append(o.Ends, entry.QueueAt{Queue: id, Offset: message.QueueOffset(1000 * (i + 1))})
			}
			batch.Command(&entry.PlanObject{Topic: archivedTopic, Name: o.Name})
			batch.Command(&entry.AddObject{Series: 1, Object: o})
		}
		require.NoError(b, opened.Shard().Do(b.Context(), &batch))
	}
	require.NoError(b, opened.Close())
}
