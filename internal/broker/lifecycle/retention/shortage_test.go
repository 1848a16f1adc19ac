package retention

import (
	"maps"
	"slices"
	"strconv"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/message"
)

const testDisk = 4 << 20 // with 1 % of room, a topic may grow by ten messages of sendSome

// sizedDisk reports a use that the test sets.
type sizedDisk struct {
	vfs.FS
	percent *int
}

func (d sizedDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	if *d.percent == 0 {
		return vfs.DiskUsage{}, vfs.ErrUnsupported
	}
	used := uint64(testDisk * *d.percent / 100)
	return vfs.DiskUsage{TotalBytes: testDisk, UsedBytes: used, AvailBytes: testDisk - used}, nil
}

// refused measures the topics, and returns the texts of their refusals.
func (r *rig) refused(w *shortage) map[string]string {
	w.runOnce()
	texts := map[string]string{}
	if all := r.store.RefusingGrowth.Load(); all != nil {
		for t, why := range *all {
			texts[t.Name] = why.Text
		}
	}
	return texts
}

func TestOnlyTheTopicThatFillsAShortDiskIsRefused(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		var published []sample.Holder
		r.PublishHolders = func(list []sample.Holder) { published = list }
		for _, topic := range []string{"Flood", "Orders", "Drained", "Steady"} {
			r.put(topic, 1)
			r.join("G", topic, 0)
		}
		r.put("Unread", 1)
		w := &shortage{s: r.Service}
		r.diskUse = 84
		r.sendSome("Steady", 40)
		require.Empty(t, r.refused(w))

		r.diskUse = 89
		r.sendSome("Flood", 100)
		r.sendSome("Orders", 5)
		for _, topic := range []string{"Drained", "Steady", "Unread"} {
			r.sendSome(topic, 30)
		}
		r.commit("G", "Drained", 30)
		r.commit("G", "Steady", 30)
		require.Equal(t, map[string]string{"Flood": "topic Flood fills the disk, which is more than 85 % full (disk-max-use): group G holds 0.1 MiB of it; " +
			"consume or purge the topic, or delete the group, or enlarge the disk"}, r.refused(w))
		require.Equal(t, []any{"Flood", "G", int64(100)}, []any{published[0].Topic, published[0].Name, published[0].Messages})
		require.Equal(t, 1, r.Holding().Refused)

		r.commit("G", "Flood", 95)
		require.Empty(t, r.refused(w), "its consumers have caught up")

		r.logStuck.Store(true)
		r.sendSome("Unread", 30)
		r.sendSome("Orders", 1)
		require.Equal(t, []string{"Unread"}, slices.Collect(maps.Keys(r.refused(w))), "all that arrives stays while the log does")

		r.diskUse = 70
		require.Empty(t, r.refused(w))
		require.Empty(t, published)
	})
}

func TestRetriesAndDeadLettersCountTowardsTheirSource(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		failures := []string{message.RetryTopic("G"), message.DLQTopic("G")}
		for _, topic := range append(failures, "Poison") {
			r.put(topic, 1)
		}
		r.join("G", "Poison", 0)
		w := &shortage{s: r.Service}
		r.diskUse = 89
		require.Empty(t, r.refused(w))
		for i := range 14 {
			r.sendWith(failures[i%2], 0, message.PropertyRetryTopic+"\x01Poison\x02", strconv.Itoa(i)+string(make([]byte, 1000)))
		}
		require.Equal(t, []string{"Poison"}, slices.Collect(maps.Keys(r.refused(w))))
	})
}
