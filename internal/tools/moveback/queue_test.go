package moveback

import (
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/tools/importer/source"
	"github.com/metaqio/metaq/message"
)

// RocketMQ's queue has copies with gaps between their originals, repeated copies, and other messages.
func TestAnOffsetPassesExactlyTheConsumedCopiesAtTheFront(t *testing.T) {
	for seed := range uint64(2000) {
		random := rand.New(rand.NewPCG(seed, 0))
		q := newQueue(admin.Queue{Topic: "orders", Broker: "broker-a"}, "id", nil, 0)
		unconsumed := map[string]int64{"a": random.Int64N(30), "b": random.Int64N(30), "c": random.Int64N(30)}
		q.setBounds(0, 30, unconsumed)
		var originals []int64 // none for a message that is no new copy
		for next := q.next(); next < 30; {
			origin, original := q.originOf(next), next
			switch random.IntN(30) {
			case 0:
				origin, original = "", none
			case 1:
				origin, original = delayedOrigin+"00", none
			case 2:
				origin, original = newQueue(q.from, "earlier", nil, 0).originOf(next), none
			case 3:
				origin, original = q.originOf(q.last), none
			default:
				next += 1 + random.Int64N(2)
			}
			q.observe(int64(len(originals)), origin)
			originals = append(originals, original)
			for _, r := range q.translated() {
				want := 0
				for want < len(originals) && originals[want] != none && originals[want] < unconsumed[r.group] {
					want++
				}
				require.EqualValues(t, want, r.offset, "seed %d, group %s at %d, queue %v", seed, r.group, unconsumed[r.group], originals)
			}
		}
	}
}

func TestShardsKeepTheirOrderOnTheBrokers(t *testing.T) {
	for brokers, want := range map[string]string{"abc": "abc", "Aabc": "abc", "x": "xxx", "ab": "aab", "xyz": "xyz", "uvwxyz": "uwy"} {
		var list []*broker
		for _, name := range brokers {
			list = append(list, &broker{Broker: &source.Broker{Name: string(name)}})
		}
		got := assignBrokers([]string{"a", "b", "c"}, list)
		require.Equal(t, want, got["a"].Name+got["b"].Name+got["c"].Name, brokers)
	}
}

func TestADelayedCopyIsNeverEarly(t *testing.T) {
	now, named := time.UnixMilli(1_000_000), &source.Broker{Name: "b"}
	wheel := &broker{Broker: named, precision: time.Second, maxDelay: time.Hour}
	levels := &broker{Broker: named, levels: []time.Duration{time.Second, time.Minute, time.Second}}
	property := func(b *broker, after time.Duration, name string) string {
		var r message.Record
		if err := b.delay(&r, now.Add(after), now); err != nil {
			return err.Error()
		}
		return source.Property(&r, name)
	}
	for after, want := range map[time.Duration]int{time.Millisecond: 1_001_001, time.Second: 1_001_001, 1001 * time.Millisecond: 1_002_001} {
		require.Equal(t, strconv.Itoa(want), property(wheel, after, message.PropertyTimerDeliverMs), after)
	}
	for after, want := range map[time.Duration]string{0: "", time.Second: "1", 1001 * time.Millisecond: "2", time.Minute: "2"} {
		require.Equal(t, want, property(levels, after, message.PropertyDelayLevel), after)
	}
	require.Contains(t, property(wheel, time.Hour, ""), "raise timerMaxDelaySec on b")
	require.Contains(t, property(levels, time.Hour, ""), "add one to messageDelayLevel on b")
}
