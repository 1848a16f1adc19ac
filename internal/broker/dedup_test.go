package broker

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/dedup"
	"github.com/metaqio/metaq/message"
)

func putOnce(tb testing.TB, b *Broker, count int) {
	tb.Helper()
	require.NoError(tb, b.Admin(tester).PutTopic(tb.Context(), entry.Topic{
		Name: "T", ReadQueues: 4, WriteQueues: 4, Perm: 6,
		Attributes: map[string]string{"+" + dedup.AttributeMode: "unique-key", "+" + dedup.AttributeCount: fmt.Sprint(count)},
	}))
}

// BenchmarkSend64Keys is BenchmarkSend64 with keys that differ.
func BenchmarkSend64Keys(b *testing.B) { benchmarkKeys(b, 0) }

// BenchmarkSend64Once is the same in a topic with a window that is full.
func BenchmarkSend64Once(b *testing.B) { benchmarkKeys(b, 1_000_000) }

func benchmarkKeys(b *testing.B, window int) {
	br := benchBroker(b)
	if window > 0 {
		putOnce(b, br, window)
	}
	p, batch, r := br.testPass(), passBatch(), benchSend()
	key := r.Properties[len("UNIQ_KEY\x01"):][:32]
	sent := 0
	var n [8]byte
	send := func() {
		if sent%64 == 0 {
			batch.Reset()
			p.Begin(batch)
		}
		r.QueueID = int32(sent & 3)
		binary.BigEndian.PutUint64(n[:], uint64(sent))
		hex.Encode(key, n[:])
		if _, err := p.send.Send(admittedSend, &r); err != nil {
			b.Fatal(err)
		}
		if sent++; sent%64 == 0 {
			p.End()
		}
	}
	for range window + 64 {
		send()
	}
	b.ReportAllocs()
	for b.Loop() {
		send()
	}
	for sent%64 != 0 {
		send()
	}
	require.Zero(b, br.store.Shard.Stats.Duplicates.Load())
	if window > 0 {
		messages, bytes, _ := br.windows.Usage()
		b.ReportMetric(float64(bytes)/float64(messages), "window-B/message")
	}
}

// A window of ten minutes lasts for ten minutes, whatever the clock does.
func TestADedupWindowSurvivesTheClock(t *testing.T) {
	for name, clock := range map[string]struct{ first, second, speed int64 }{
		"right": {0, 0, 1}, "ahead": {100 * hour, 0, 1}, "back": {-100 * hour, 0, 1}, "still": {0, 0, 0},
		"ahead, then right": {100 * hour, -100 * hour, 1}, "back, then right": {-100 * hour, 100 * hour, 1},
	} {
		test := func(t *testing.T) {
			var wall atomic.Int64
			b := brokerWith(t, func() int64 { return 1_800_000_000_000 + wall.Load() })
			putOnce(t, b, 10_000)
			pass := func(d time.Duration) {
				for range d / time.Second {
					wall.Add(1000 * clock.speed)
					<-time.After(time.Second)
					b.store.Ages.Look() // as retention does
				}
			}
			stored := func(key string) bool {
				r := benchSend()
				r.Properties = message.AppendProperty(nil, message.PropertyUniqueKey, key)
				end := b.end("T", 0)
				return b.mustSend(t, &r).Offset == end
			}
			for i := range 1100 { // more than a block, which could be forgotten
				require.True(t, stored(fmt.Sprint(i)))
			}
			wall.Add(clock.first)
			pass(2 * time.Minute)
			require.True(t, stored("meanwhile"))
			require.False(t, stored("0"))
			wall.Add(clock.second)
			pass(7*time.Minute + 50*time.Second)
			require.True(t, stored("later"))
			require.False(t, stored("0"))
			pass(20 * time.Second)
			require.True(t, stored("0"))
			require.False(t, stored("meanwhile"))
			pass(2 * time.Minute)
			require.True(t, stored("meanwhile"))
			for range 150 {
				require.True(t, stored("again and again"))
				require.False(t, stored("again and again"))
				pass(11 * time.Minute)
			}
		}
		t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
	}
}
