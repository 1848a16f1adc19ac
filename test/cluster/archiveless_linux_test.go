//go:build archive

package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/time/rate"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
)

var keptForEver = admin.TopicConfig{ReadQueues: 8, WriteQueues: 8, Perm: admin.PermRead | admin.PermWrite, Attributes: map[string]string{"retention.time": "forever"}}

// The topic has a hundredth of the traffic, and the log keeps a minute.
func TestARetainedTopicHasEveryMessageAfterKills(t *testing.T) {
	const size, perSecond, killPause = 1024, 25, 10 * time.Second
	g, count := newGroup(t), perSecond**archiveKills*int(killPause.Seconds())
	flags := []string{"--set=retention-time=1m", "--set=segment-bytes=9MiB", "--set=checkpoint-interval=5s", "--set=shards=1"}
	g.form(1, flags...)
	g[0].putTopic(archivedTopic, keptForEver)
	g[0].putStateTopic("others")

	others, stopOthers := context.WithCancel(t.Context())
	var filling, sending sync.WaitGroup
	defer func() { stopOthers(); filling.Wait() }()
	filling.Go(func() { sendOthers(others, t, g, 99*size, perSecond) })
	var sent sentOrders
	sending.Go(func() { sent = sendOrders(t, g, count, perSecond, ordersOf(size)) })
	for range *archiveKills {
		next, leader := time.After(killPause), g.at(g[0].awaitLeaders()[0].Leader)
		leader.kill()
		g.without(leader)[0].awaitLeaders()
		leader.start(append(flags, g.join())...)
		g.awaitWhole()
		<-next
	}
	sending.Wait()
	end := g[0].metric("metaq_log_tail_position_bytes")
	for _, n := range g {
		eventually(t, func() error {
			return errorUnless(n.metric("metaq_log_start_position_bytes") >= end, "the log still has the topic's messages")
		})
	}
	stopOthers()

	bodies := int64(count * size)
	for _, n := range g {
		n.lead()
		requireOrders(n, sent, size, count)
		t.Logf("%s has %d KiB beside the log, for %d KiB of bodies", n.address, n.storeBytes()>>10, bodies>>10)
		require.LessOrEqual(t, n.storeBytes(), 2*bodies)
	}
	g[0].must("topic", "delete", archivedTopic, "--yes")
	for _, n := range g {
		eventually(t, func() error {
			return errorUnless(n.metric("metaq_retained_bytes") == 0 && n.storeBytes() < bodies/10, fmt.Sprint(n.storeBytes(), " bytes are left"))
		})
		t.Logf("%s has %d KiB after the deletion", n.address, n.storeBytes()>>10)
	}
}

// sendOthers sends until ctx ends.
func sendOthers(ctx context.Context, t *testing.T, g group, size, perSecond int) {
	c, err := client.New(g.addresses(), client.WithLogger(nil))
	require.NoError(t, err)
	defer c.Close()
	p, err := c.Producer(client.Compress(client.NoCompression, 0))
	require.NoError(t, err)
	for pace := rate.NewLimiter(rate.Limit(perSecond), 5*perSecond); pace.Wait(ctx) == nil; {
		_, _ = p.Send(ctx, &client.Message{Topic: "others", Body: make([]byte, size)}) // a killed leader loses some
	}
}

// storeBytes is the size of the tables in views/ and memory/.
func (n *node) storeBytes() (sum int64) {
	tables, err := filepath.Glob(n.path("data/broker-a/*/*.sst"))
	require.NoError(n.t, err)
	for _, table := range tables {
		if info, err := os.Stat(table); !errors.Is(err, os.ErrNotExist) {
			require.NoError(n.t, err)
			sum += info.Size()
		}
	}
	return sum
}

// startRetaining starts a single server whose log has two segments.
func startRetaining(b *testing.B, retains bool) *node {
	n := startAlone(b, binary, nil, fmt.Sprint("--set=retention-bytes=", 2*costSegment))
	if retains {
		n.putTopic(archivedTopic, keptForEver)
	}
	return n
}

// BenchmarkRetainedBesideSends offers half of the full rate of 1 KiB messages, in turns with all of them copied and with none.
func BenchmarkRetainedBesideSends(b *testing.B) {
	const size, seconds = 1024, 10
	orders := make([][]byte, 50_000) // made first, because that takes longer than sending them
	for i := range orders {
		orders[i] = orderOf(i, size)
	}
	measure := func(n *node, count, perSecond int) float64 {
		began, before := time.Now(), n.server.Process.CPUTime()
		sendOrders(b, group{n}, count, perSecond, func(number int) []byte { return orders[number%len(orders)] })
		reached := float64(count) / time.Since(began).Seconds()
		b.Logf("%.0f a second, %.1f µs of the server each; the log has %.0f MiB, and begins at %.0f", reached, float64((n.server.Process.CPUTime()-before).Microseconds())/float64(count),
			n.metric("metaq_log_tail_position_bytes")/(1<<20), n.metric("metaq_log_start_position_bytes")/(1<<20))
		n.kill()
		require.NoError(b, os.RemoveAll(n.path("data")))
		return reached
	}
	half := int(measure(startRetaining(b, false), 1_000_000, 0) / 2)
	var ratios []float64
	for range 3 {
		without := measure(startRetaining(b, false), half*seconds, half)
		ratios = append(ratios, measure(startRetaining(b, true), half*seconds, half)/without)
	}
	b.Logf("rate with, to rate without: %.3f", slices.Sorted(slices.Values(ratios)))
}

// BenchmarkRetainedForAYear logs the time of a start and the memory after it, with 5,000 messages for each day of a month and of a year.
func BenchmarkRetainedForAYear(b *testing.B) {
	for _, days := range []int{30, 365} {
		n := startRetaining(b, true)
		sendOrders(b, group{n}, days*5_000, 0, ordersOf(1024))
		eventually(b, func() error {
			return errorUnless(n.metric("metaq_log_tail_position_bytes")-n.metric("metaq_log_start_position_bytes") <= 2*costSegment, "old segments stay")
		})
		n.stop()
		var starts, memory []float64
		for range 5 {
			began := time.Now()
			n.start()
			n.awaitReady()
			starts = append(starts, time.Since(began).Seconds())
			n.archiveStatus() // it measures the topic
			memory = append(memory, n.metric("process_resident_memory_bytes")/(1<<20))
			n.stop()
		}
		b.Logf("%d days: %d MiB beside the log; start in %.3f s, %.0f MiB", days, n.storeBytes()>>20, slices.Sorted(slices.Values(starts))[2], slices.Sorted(slices.Values(memory))[2])
	}
}
