package retention

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/entry"
)

// sendTo sends n messages of 10,000 bytes, to which a record adds less than 300.
func (r *rig) sendTo(id int32, n int) {
	for range n {
		r.send("T", id, "k", strings.Repeat("x", 10_000))
	}
}

func (r *rig) left(id int32) int { return len(r.read("T", id)) }

func TestSizeLimitsOfQueuesAndOfTopics(t *testing.T) {
	for name, one := range map[string]struct {
		attributes []string
		chosen     int32
		left       [3]int // of 3, 20 and 60 messages, sent in this order
	}{
		"each queue":             {[]string{"retention.queue.bytes=96000"}, 0, [3]int{3, 10, 10}},
		"all queues":             {[]string{"retention.bytes=289000"}, 0, [3]int{0, 0, 29}},
		"both":                   {[]string{"retention.bytes=699000", "retention.queue.bytes=199000"}, 3, [3]int{0, 9, 20}},
		"all, chosen partitions": {[]string{"retention.bytes=289000"}, 3, [3]int{3, 10, 29}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, r *rig) {
				r.ChosenPartitions = func(*entry.Topic) int32 { return one.chosen }
				r.put("T", 3, one.attributes...)
				trim := r.trimmer()
				for id, n := range []int{3, 20, 60} {
					r.sendTo(int32(id), n)
					trim()
				}
				for id, want := range one.left {
					require.Equal(t, want, r.left(int32(id)), "queue %d", id)
				}
			})
		})
	}
}

func TestALimitOfQueuesFollowsTheChangesOfItsTopic(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		const limit = "retention.queue.bytes=96000"
		trim := r.trimmer()
		r.put("T", 1)
		r.sendTo(0, 30)
		r.put("T", 1, limit)
		trim()
		require.Equal(t, 10, r.left(0), "it counts what is there")

		r.put("T", 2, limit)
		r.sendTo(1, 30)
		trim()
		require.Equal(t, 10, r.left(0))
		require.Equal(t, 10, r.left(1))

		r.do(&entry.DeleteTopic{Name: "T"})
		r.put("T", 2, limit)
		r.sendTo(0, 35)
		r.sendTo(1, 5)
		trim()
		require.Equal(t, 10, r.left(0))
		require.Equal(t, 5, r.left(1))
	})
}
