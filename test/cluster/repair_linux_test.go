package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/storage/commitlog"
)

const (
	damagedRanges = 200
	// Each range lies in a slot of its own, which is larger than any entry. So no entry is damaged on all three nodes.
	slotBytes, smallSegment = 64 << 10, 1 << 20
)

// bodyOf returns 8 kB that follow from a label, so that a consumer can verify each byte.
func bodyOf(label string) string {
	var seed [32]byte
	copy(seed[:], label)
	noise := make([]byte, 4000)
	_, _ = rand.NewChaCha8(seed).Read(noise)
	return fmt.Sprintf("%s %x", label, noise)
}

// ledger has the labels of the messages that were acknowledged, by topic, and of those that were consumed, by protocol.
type ledger struct {
	mu           sync.Mutex
	sent, gotten map[string][]string
	faults       []string
}

func (l *ledger) add(to map[string][]string, key, label string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	to[key] = append(to[key], label)
}

func (l *ledger) consume(protocol, body string) {
	label, _, _ := strings.Cut(body, " ")
	l.add(l.gotten, protocol, label)
	l.mu.Lock()
	defer l.mu.Unlock()
	if body != bodyOf(label) {
		l.faults = append(l.faults, fmt.Sprintf("%s has got a damaged message: %.40q", protocol, body))
	}
}

func (l *ledger) checkConsumed(p wayIn) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	gotten := slices.Sorted(slices.Values(l.gotten[p.name]))
	for _, label := range l.sent[p.topic] {
		if _, found := slices.BinarySearch(gotten, label); !found {
			return fmt.Errorf("%s has %d of %d messages, and lacks %s", p.name, len(gotten), len(l.sent[p.topic]), label)
		}
	}
	return errorUnless(len(gotten) > 0, p.name+" has nothing to consume")
}

// repeatUntil calls a client's step at a pace. After an error, as when the lead moves, the next call connects again.
func repeatUntil(ctx context.Context, t *testing.T, name string, step func() error) {
	pace := time.NewTicker(5 * time.Millisecond)
	defer pace.Stop()
	for ; ctx.Err() == nil; <-pace.C {
		if err := step(); err != nil && ctx.Err() == nil {
			t.Logf("%s: %.200s", name, err)
		}
	}
}

// slot is a part of a shard's log.
type slot struct {
	shard string
	at    int64
}

// slots divides what all nodes have of each shard.
func (g group) slots(shards []health.ShardStatus) (all []slot, err error) {
	for _, s := range shards {
		var tails []int64
		for _, n := range g {
			last, err := commitlog.Newest(n.path("data/"+s.Name+"/log"), nil)
			if err != nil {
				return nil, err
			}
			tails = append(tails, int64(last.Position))
		}
		for at := int64(0); at+2*slotBytes < slices.Min(tails); at += slotBytes {
			all = append(all, slot{s.Name, at})
		}
	}
	return all, nil
}

func (n *node) damageSlot(s slot, random *rand.Rand) {
	noise := make([]byte, 2+random.IntN(1<<random.IntN(15)))
	for i := range noise {
		noise[i] = byte(random.Uint32())
	}
	offset := s.at % smallSegment
	f, err := os.OpenFile(n.path(fmt.Sprintf("data/%s/log/%020d.log", s.shard, s.at-offset)), os.O_WRONLY, 0)
	require.NoError(n.t, err)
	_, err = f.WriteAt(noise, offset+random.Int64N(slotBytes/2))
	require.NoError(n.t, errors.Join(err, f.Close()))
}

func TestDamagedRangesAreRepairedUnderLoad(t *testing.T) {
	t.Parallel()
	g := newGroup(t).form(3, "--set=segment-bytes=1MiB", "--set=ring-bytes=1MiB", "--set=max-message-bytes=32KiB", "--set=check-bytes-per-second=128MiB",
		"--set=kafka-port=0", "--set=amqp-port=0", "--set=stomp-port=0")
	g[0].do(http.MethodPost, "/topics", object{"name": topic, "queues": 1}, nil)
	l, ways := &ledger{sent: map[string][]string{}, gotten: map[string][]string{}}, g.waysIn()
	var senders, consumers sync.WaitGroup
	sending, stopSending := context.WithCancel(t.Context())
	t.Cleanup(func() { stopSending(); senders.Wait(); consumers.Wait() })
	for _, p := range ways {
		senders.Go(func() {
			number := 0
			repeatUntil(sending, t, p.name, func() error {
				number++
				label := fmt.Sprint(p.name, "/", number)
				err := p.send(bodyOf(label))
				if err == nil {
					l.add(l.sent, p.topic, label)
				}
				return err
			})
		})
	}

	shards := g.awaitBalance()
	var slots []slot
	eventually(t, func() (err error) {
		slots, err = g.slots(shards)
		return errors.Join(err, errorUnless(len(slots) >= damagedRanges, "the logs are too short"))
	})
	random := rand.New(rand.NewPCG(1, 1))
	for i, s := range slots[:damagedRanges] {
		g[i%len(g)].damageSlot(s, random)
	}
	for _, p := range ways {
		consumers.Go(func() {
			repeatUntil(t.Context(), t, p.name, func() error { return p.receive(func(body string) { l.consume(p.name, body) }) })
		})
	}
	g[0].awaitStatus("repairing", func(s health.Status) bool {
		return !slices.ContainsFunc(g, func(n *node) bool {
			return !slices.ContainsFunc(s.Repairs, func(r noderecord.Repair) bool { return r.Node == n.address && r.Part == "log" })
		})
	})
	stopSending()
	senders.Wait()

	for _, p := range ways {
		eventually(t, func() error { return l.checkConsumed(p) })
	}
	l.mu.Lock()
	require.Empty(t, l.faults)
	l.mu.Unlock()
	for _, n := range g {
		for _, s := range shards {
			eventually(t, func() error {
				out, err := command(t.Context(), binary, "log", "verify", n.path("data/"+s.Name)).CombinedOutput()
				return errorUnless(err == nil, string(out))
			})
		}
		require.NoError(t, n.server.CheckRunning())
	}
	status := g[0].awaitStatus("safe", func(s health.Status) bool { return s.Survives == 1 })
	for _, r := range status.Repairs {
		require.Equal(t, "log", r.Part, "no replica was copied: %s", r)
	}
	g[1].awaitAnswer("has repaired its log of broker-a", "cluster", "status")
	t.Log(status.Repairs)
}
