package retention

import (
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/base/objectstore"
	"github.com/metaqio/metaq/internal/broker/lifecycle/holding"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

const keepAttribute = AttributeUnconsumed + "=" + KeepUnconsumed

func (r *rig) commit(group, topic string, at message.QueueOffset) {
	r.do(&entry.CommitOffsets{Group: group, Topic: topic, Items: []entry.QueueAt{{Offset: at}}})
}

// sendSome sends n messages to queue 0, and returns their positions.
func (r *rig) sendSome(topic string, n int) (positions []message.Position) {
	for range n {
		r.send(topic, 0, "k", string(make([]byte, 1000)))
		w, _ := r.store.Window(topic, 0)
		last, err := r.store.RawEntries(w.Queue, w.High-1, make([]queue.Entry, 1))
		require.NoError(r.t, err)
		positions = append(positions, last[0].Position)
	}
	return positions
}

func (r *rig) configure(change func(*config.Config)) {
	c := *r.store.Config()
	change(&c)
	r.store.Configure(c)
}

// trimmer returns a function that runs one round of the leader's retention of topics.
func (r *rig) trimmer() func() {
	var topics []*limitedTopic
	return func() {
		require.NoError(r.t, r.UpdateRetained(r.t.Context()))
		topics = r.limitedTopics(topics)
		for _, t := range topics {
			require.NoError(r.t, r.trimTopic(r.t.Context(), t))
		}
		r.store.Shard.RLock()
		start := r.store.Queues.Start()
		r.store.Shard.RUnlock()
		require.NoError(r.t, r.trimUnprotected(r.t.Context(), topics, start))
		r.Trim()
	}
}

// keepsAll reports whether all messages of a topic are awaited.
func (r *rig) keepsAll(topic string) bool {
	return !slices.ContainsFunc(r.holding.Look(r.measure(topic).topic).Queues, func(q holding.Queue) bool { return q.Awaited > q.Low })
}

func (r *rig) sharing() []*queue.Topic {
	r.store.Shard.RLock()
	defer r.store.Shard.RUnlock()
	return r.sharingTopics()
}

func (r *rig) retained(topic string) bool { return r.measure(topic).topic.Retained() }

func TestOnlyUnfinishedMessagesAreCopied(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.put("T", 1, keepAttribute)
		positions := r.sendSome("T", 4)
		r.commit("Fast", "T", 4)
		r.commit("Slow", "T", 2)
		r.trimmer()()
		require.Len(t, r.offsets("T"), 4, "finished messages stay as long as the log")

		r.passLog()
		require.Equal(t, []message.QueueOffset{2, 3}, r.offsets("T"))
		_, err := r.store.Shard.ReadKept(nil, positions[1])
		require.ErrorIs(t, err, commitlog.ErrDropped)

		r.close()
		require.NoError(t, r.fs.RemoveAll("shard/views"))
		r.open()
		require.Equal(t, []message.QueueOffset{2, 3}, r.offsets("T"))

		trim := r.trimmer()
		trim()
		r.sendSome("T", 1)
		r.commit("Fast", "T", 5)
		r.commit("Slow", "T", 5)
		trim()
		require.Equal(t, []message.QueueOffset{4}, r.offsets("T"))
		r.checkpoint()
		_, err = r.store.Shard.ReadKept(nil, positions[3])
		require.ErrorIs(t, err, commitlog.ErrDropped)
	})
}

func TestAQueueWithoutAnOffsetHasNothingFinished(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.put("T", 2, keepAttribute)
		r.send("T", 0, "k", "x")
		r.send("T", 1, "k", "x")
		require.True(t, r.keepsAll("T"))
		r.commit("G", "T", 1)
		require.False(t, r.keepsAll("T"))
		r.passLog()
		require.Empty(t, r.read("T", 0))
		require.Len(t, r.read("T", 1), 1)
	})
}

func TestTheGroupOfATopicsNameCountsBeforeItHasOffsets(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.put("T", 1, keepAttribute)
		r.do(&entry.PutGroup{Group: entry.DefaultGroup("T")})
		r.sendSome("T", 2)
		r.commit("Other", "T", 2)
		require.True(t, r.keepsAll("T"))
		r.passLog()
		require.Equal(t, []message.QueueOffset{0, 1}, r.offsets("T"))
		r.commit("T", "T", 1)
		r.trimmer()()
		require.Equal(t, []message.QueueOffset{1}, r.offsets("T"))
	})
}

func TestIdleAndConsumedTopicsCostNoEntry(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.put("Idle", 1, keepAttribute)
		r.put("Consumed", 1, keepAttribute)
		r.sendSome("Consumed", 3)
		r.commit("G", "Consumed", 3)
		r.passLog()
		require.Empty(t, r.offsets("Consumed"))
		require.Zero(t, r.store.Shard.RetainsSince())
		require.Empty(t, r.limitedTopics(nil))
	})
}

func TestATopicIsProtectedFromItsCreationOn(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.checkpoint()
		r.do(&entry.PutTopic{Topic: entry.Topic{Name: "T", ReadQueues: 1, WriteQueues: 1, Perm: 6, Attributes: map[string]string{AttributeUnconsumed: KeepUnconsumed}}})
		r.sendSome("T", 200)
		r.giveUpLog()
		r.checkpoint()
		r.Trim()
		require.Positive(t, r.store.Shard.Log().Start())
		require.Len(t, r.offsets("T"), 200)
	})
}

func TestADiskWithoutRoomForCommandsIsFreedAndLosesNothing(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		var full atomic.Bool
		r.close()
		r.faults = errorfs.InjectorFunc(func(op errorfs.Op) error {
			if full.Load() && op.Kind == errorfs.OpCreate && strings.HasPrefix(op.Path, "shard/log/") {
				return syscall.ENOSPC
			}
			return nil
		})
		r.open()
		const topic = "WithACommandThatIsLongerThanAnEmptyOne"
		r.put(topic, 1, keepAttribute)
		r.sendSome(topic, 200)
		full.Store(true)
		var err error
		for i := 0; err == nil && i < testSegment; i++ {
			err = r.store.Do(t.Context(), &entry.AuditRecord{})
		}
		require.ErrorIs(t, err, shard.ErrFull)
		require.Positive(t, r.giveUpLog())
		full.Store(false)
		r.checkpoint()
		r.Trim()
		require.Positive(t, r.store.Shard.Log().Start())
		require.Len(t, r.offsets(topic), 200)
	})
}

func TestNoAgeOrSizeDeletesUnfinishedMessages(t *testing.T) {
	for _, limit := range []string{"", "retention.time=1h", "retention.time=100h", "retention.bytes=1"} {
		t.Run(limit, func(t *testing.T) {
			inBubble(t, func(t *testing.T, r *rig) {
				r.configure(func(c *config.Config) { c.ExpireOnTime = true })
				r.put("T", 1, keepAttribute, limit)
				r.sendSome("T", 5)
				trim, e := r.trimmer(), expiry{s: r.Service}
				after := func(d time.Duration) []message.QueueOffset {
					r.pass(d)
					trim()
					require.NoError(t, e.runOnce(t.Context()))
					return r.offsets("T")
				}
				require.Len(t, after(200*time.Hour), 5)
				r.commit("G", "T", 2)
				require.Equal(t, []message.QueueOffset{2, 3, 4}, after(2*time.Hour))
				r.passLog()
				r.commit("G", "T", 3)
				require.Equal(t, []message.QueueOffset{3, 4}, after(2*time.Hour))
			})
		})
	}
}

func TestALongerTimeKeepsFinishedMessagesBeyondTheLog(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.put("T", 1, keepAttribute, "retention.time=100h")
		r.sendSome("T", 2)
		r.commit("G", "T", 2)
		r.configure(func(c *config.Config) { c.Archive = objectstore.Folder(vfs.NewMem(), "archive") })
		r.passLog()
		r.trimmer()()
		require.Len(t, r.offsets("T"), 2)
	})
}

func TestKeptMessagesGoWithAPurgeOrTheAttribute(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		for _, topic := range []string{"Purged", "Changed"} {
			r.put(topic, 1, keepAttribute)
			r.sendSome(topic, 2)
		}
		r.passLog()
		purged, err := r.Purge(t.Context(), []string{"Purged"}, "test")
		require.NoError(t, err)
		require.EqualValues(t, 2, purged)
		require.Empty(t, r.offsets("Purged"))

		r.sendSome("Changed", 1)
		r.put("Changed", 1, AttributeUnconsumed+"="+DeleteUnconsumed)
		r.Trim()
		require.False(t, r.retained("Changed"))
		require.Equal(t, []message.QueueOffset{2}, r.offsets("Changed"))
	})
}

func TestRetriesAndDeadLettersInheritKeeping(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.put("T", 1, keepAttribute)
		r.put("Plain", 1)
		r.commit("G", "T", 0)
		r.commit("G", "Plain", 0)
		r.commit("Own", "T", 0)
		r.commit("H", "Plain", 0)
		r.configure(func(c *config.Config) { c.DeleteUnconsumed = true }) // or all dead letters would stay
		left := map[string]int{
			message.RetryTopic("G"): 1, message.PopRetryTopicV2("G", "T"): 1, message.DLQTopic("G"): 1,
			message.PopRetryTopicV2("G", "Plain"): 0, message.RetryTopic("H"): 0, message.DLQTopic("Own"): 0,
		}
		for topic := range left {
			r.put(topic, 1)
			r.sendSome(topic, 1)
		}
		r.put(message.DLQTopic("Own"), 1, AttributeUnconsumed+"="+DeleteUnconsumed)
		r.passLog()
		for topic, n := range left {
			require.Len(t, r.offsets(topic), n, topic)
		}
	})
}

func TestWhatAKeepingTopicCannotHave(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		with := func(name, value string) *entry.Topic {
			return &entry.Topic{Name: "T", Attributes: map[string]string{AttributeUnconsumed: KeepUnconsumed, name: value}}
		}
		require.ErrorContains(t, r.CheckTopic(nil, with(entry.AttributeCleanup, entry.Compaction)), "compaction deletes")
		require.ErrorContains(t, r.CheckTopic(nil, with(entry.AttributeMessageType, entry.TypeLite)), "lite topics")
		long, short := with(AttributeRetentionTime, "100h"), with(AttributeRetentionTime, "1h")
		require.NoError(t, r.CheckTopic(nil, long))

		r.configure(func(c *config.Config) { c.Archive = objectstore.Folder(vfs.NewMem(), "archive") })
		require.NoError(t, r.CheckTopic(nil, short))
		require.NoError(t, r.CheckTopic(long, long), "it was there before the archive")
		require.ErrorContains(t, r.CheckTopic(short, long), "it is archived")
		archived := &entry.Topic{Name: "T", Attributes: map[string]string{AttributeRetentionTime: "100h"}}
		require.ErrorContains(t, r.CheckTopic(archived, short), "it is archived")
	})
}

// BenchmarkIdleKeepingTopics is the work of one period in which a topic was created, beside 10,000 idle ones with a group each.
func BenchmarkIdleKeepingTopics(b *testing.B) {
	r := newBenchRig(b)
	var commands []entry.Command
	for i := range 10_000 {
		name := "T" + strconv.Itoa(i)
		commands = append(commands,
			&entry.PutTopic{Topic: entry.Topic{Name: name, ReadQueues: 1, WriteQueues: 1, Attributes: map[string]string{AttributeUnconsumed: KeepUnconsumed}}},
			&entry.CommitOffsets{Group: name, Topic: name, Items: []entry.QueueAt{{}}})
	}
	require.NoError(b, r.store.DoAll(b.Context(), commands...))
	b.ReportAllocs()
	for b.Loop() {
		require.NoError(b, r.UpdateRetained(b.Context()))
		r.limitedTopics(nil)
		r.store.Shard.RLock()
		topics := r.sharingTopics()
		r.store.Shard.RUnlock()
		r.measureShare(topics)
	}
}

func newBenchRig(b *testing.B) *Service {
	st, _, err := store.Open(store.Options{Shard: shard.Options{FS: vfs.NewMem(), Dir: "shard", Log: slog.New(slog.DiscardHandler), SegmentBytes: 16 << 20}, Offsets: offset.New(), Config: config.Defaults()})
	require.NoError(b, err)
	b.Cleanup(func() { require.NoError(b, st.Shard.Close()) })
	return New(st, registry.New(st), holding.New(sourcesOf(st)), metrics.New(st))
}
