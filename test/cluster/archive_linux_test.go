//go:build archive

package cluster_test

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"hash/crc32"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/tools/localcluster"
)

var (
	archivedMessages = flag.Int("archive.messages", 200_000, "how many messages are archived")
	archiveKills     = flag.Int("archive.kills", 4, "how often a leader or the S3 server is killed")
)

func TestAnArchiveHasEveryMessageAfterKills(t *testing.T) {
	const size, killPause, segmentBytes = 100, 10 * time.Second, 9 << 20
	s3, g := startS3(t), newGroup(t)
	for _, n := range g {
		n.withKafka().server.Env = append(n.server.Env, bucketKeys...)
	}
	shards := min(1+*archivedMessages/1e6, 3)
	flags := []string{
		"--set=retention-time=1m", "--set=compress-after=20s", fmt.Sprint("--set=segment-bytes=", segmentBytes), "--set=max-popped=10000000", fmt.Sprint("--set=shards=", shards),
	}
	g.form(shards, flags...)
	g[0].must("cluster", "config", "archive="+s3.address(), "--timeout=1m")
	g[0].putTopic(archivedTopic, admin.TopicConfig{ReadQueues: 4, WriteQueues: 4, Perm: admin.PermRead | admin.PermWrite, Attributes: map[string]string{"retention.time": "forever"}})
	g[0].must("group", "create", "grpc")
	g[0].must("offset", "reset", "--group=grpc", "--topic", archivedTopic, "--to=earliest", "--yes")

	var sending sync.WaitGroup
	var sent sentOrders
	sending.Go(func() {
		sent = sendOrders(t, g, *archivedMessages, *archivedMessages / *archiveKills / int(killPause.Seconds()), ordersOf(size))
	})
	for i := range *archiveKills {
		next := time.After(killPause)
		if i%4 == 1 {
			s3.process.Kill()
			s3.start()
		} else {
			leader := g.at(g[0].awaitLeaders()[i%shards].Leader)
			leader.kill()
			g.without(leader)[0].awaitLeaders()
			leader.start(append(flags, g.join())...)
			g.awaitWhole()
		}
		<-next
	}
	sending.Wait()
	status := g[0].awaitOnlyArchived(segmentBytes)
	t.Logf("%d objects with %d MiB; the logs have %d MiB", status.Objects, status.ArchiveBytes>>20, status.DiskBytes>>20)
	t.Log(g[1].must("archive", "verify"))

	want, total := requireOrders(g[2], sent, size, *archivedMessages)
	ready, err := localcluster.ReadReady(g[0].server.ReadyFile())
	require.NoError(t, err)
	for _, reader := range [][2]string{{"classic", ""}, {"kafka", ready.Addresses["kafka"]}, {"grpc", g[1].address}} {
		began := time.Now()
		require.Equal(t, want, replayByJava(t, g, reader[0], reader[1], total), reader[0])
		t.Logf("%s: %d messages in %v", reader[0], total, time.Since(began).Round(time.Second))
	}
}

// requireOrders finds each acknowledged order at its offset, and returns the lines that Replay.java has to print, and the number of messages.
func requireOrders(n *node, sent sentOrders, size, count int) (lines []string, total int64) {
	n.admin(func(ctx context.Context, a *admin.Client) error {
		lines, total = nil, 0
		route, err := a.Route(ctx, archivedTopic)
		if err != nil {
			return err
		}
		for _, q := range route.ReadQueues() {
			numbers, sum, next := sent[client.Queue{Topic: q.Topic, Broker: q.Broker, ID: int(q.ID)}], crc32.NewIEEE(), int64(0)
			for page := (admin.Pulled{Max: 1}); next < page.Max; {
				if page, err = a.Pull(n.t.Context(), q, next, 1000, "*", 0); err != nil {
					return err
				}
				require.NotEmpty(n.t, page.Messages, "%v at %d", q, next)
				for _, m := range page.Messages {
					if m.Offset != next || next < int64(len(numbers)) && numbers[next] > 0 && !bytes.Equal(m.Body, orderOf(int(numbers[next]-1), size)) {
						n.t.Fatalf("%v has %q at offset %d, in place of offset %d", q, m.Body, m.Offset, next)
					}
					sum.Write(m.Body)
					next++
				}
			}
			require.GreaterOrEqual(n.t, next, int64(len(numbers)))
			lines, total = append(lines, fmt.Sprint("queue ", next, " ", sum.Sum32())), total+next
		}
		return nil
	})
	require.GreaterOrEqual(n.t, total, int64(count))
	return slices.Sorted(slices.Values(lines)), total
}

func replayByJava(t *testing.T, g group, protocol, server string, total int64) []string {
	ctx, cancel := context.WithTimeout(t.Context(), limit+time.Duration(total)*200*time.Microsecond)
	defer cancel()
	cmd := command(ctx, "java", "-Duser.home="+t.TempDir(), "-XX:-UsePerfData", "-XX:+UseSerialGC", "-cp", os.Getenv("METAQ_REPLAY_CLASSPATH"), "Replay",
		protocol, server, archivedTopic, fmt.Sprint(total))
	cmd.Env, cmd.Stderr = append(cmd.Env, "NAMESRV_ADDR="+g.addresses()), logFile(t)
	out, err := cmd.Output()
	require.NoError(t, err, protocol)
	return slices.Sorted(slices.Values(slices.DeleteFunc(strings.Split(string(out), "\n"), func(line string) bool { return !strings.HasPrefix(line, "queue ") })))
}
