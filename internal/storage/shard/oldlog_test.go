package shard_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// beginThings stores an open and a decided transaction, a delayed message, and one of T, whose place it returns.
func beginThings(t *testing.T, r *replica, key string) (decided, plain entry.Location) {
	mustStore(t, r, message.TopicHalf, "PGROUP\x01P\x02")
	decided = mustStore(t, r, message.TopicHalf, "PGROUP\x01P\x02")
	r.command(t, &entry.EndTransaction{Half: decided.Position, Decision: entry.Rollback})
	mustStore(t, r, message.TopicTimer, message.PropertyTimerOutMs+"\x011800000000000\x02")
	return decided, mustStore(t, r, "T", message.PropertyUniqueKey+"\x01"+key+"\x02")
}

// An old copy of log/ is put back. What lay behind its end is forgotten, for other records will lie there; what lies before it stays.
func TestNothingPointsBehindTheEndOfAnOldLog(t *testing.T) {
	for _, retention := range []bool{false, true} {
		t.Run(fmt.Sprint("retention has passed its end: ", retention), func(t *testing.T) {
			set := setup{fs: vfs.NewMem(), segment: 64 << 10}
			r := mustOpen(t, set)
			once := putTopic("T", 1)
			once.Topic.Attributes = map[string]string{"dedup": "unique-key"}
			r.command(t, once)
			early, first := beginThings(t, r, "first")
			old, end := crashed(t, set.fs), r.Applied()
			late, second := beginThings(t, r, "second")
			both := entry.Popped{From: -1, Next: 2, Bits: 3, Places: entry.AppendLocation(entry.AppendLocation(nil, entry.Location{}, first), first, second)}
			r.command(t, &entry.Pop{Group: "G", Topic: "T", Time: 1, Invisible: 1000, Items: []entry.Popped{both}})
			r.command(t, &entry.Pop{Group: "ordered", Topic: "T", Time: 1, Invisible: 1000, Items: []entry.Popped{both}, Order: true})
			grow := func() {
				for range 10 {
					mustStore(t, r, "U", "k\x01"+strings.Repeat("x", 10_000))
				}
			}
			grow()
			if retention {
				r.command(t, &entry.DropLog{Before: r.Log().Segments()[1].Start})
			}
			require.NoError(t, r.Close())

			require.NoError(t, set.fs.RemoveAll("shard/log"))
			_, err := vfs.Clone(old, set.fs, "shard/log", "shard/log")
			require.NoError(t, err)
			for start := range 3 { // the second has the checkpoint, the third only the second copy
				if start == 2 {
					require.NoError(t, set.fs.RemoveAll("shard/views"))
				}
				r = mustOpen(t, set)
				require.Equal(t, 1+start, r.txns.Len())
				_, known := r.txns.Ended(early.Position)
				require.True(t, known)
				_, known = r.txns.Ended(late.Position)
				require.False(t, known)
				require.Equal(t, 1, r.timers.Len())
				require.Equal(t, 1, r.pops.Out([]byte("G"), []byte("T"), 0))
				require.Equal(t, []entry.Location{first}, r.pops.Locations(nil, []byte("ordered"), []byte("T"), 0))
				require.LessOrEqual(t, r.queues.Start(), end, "new messages are not given up")
				require.EqualValues(t, 2, r.queues.Topic([]byte("T")).Queues[0].End())
				if !retention {
					require.Equal(t, 1, r.windows.Of([]byte("T")).Len())
				}
				mustStore(t, r, message.TopicHalf, "PGROUP\x01P\x02")
				grow()
				require.NoError(t, r.Close())
			}
		})
	}
}
