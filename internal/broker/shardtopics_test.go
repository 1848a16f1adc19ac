package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// shardSet is three shards in one process. The first is the control shard.
type shardSet struct {
	t       *testing.T
	brokers map[string]*Broker
	syncs   map[string]*CatalogSync
	admin   *admin.Admin
	format  int // the newest that all nodes read
}

var shardNames = []string{"a", "b", "c"}

func newShardSet(t *testing.T) *shardSet {
	s := &shardSet{t: t, brokers: map[string]*Broker{}, syncs: map[string]*CatalogSync{}, format: entry.FormatShardTopics}
	raise := func(format int) error {
		if format > s.format {
			return shard.ErrOlderMember
		}
		return nil
	}
	for _, name := range shardNames {
		c := Defaults()
		c.Name = name
		b, _, err := Open(Options{Shard: shard.Options{FS: vfs.NewMem(), Dir: name, SegmentBytes: 1 << 20, RingBytes: 1 << 20}, Config: c, Raise: raise})
		require.NoError(t, err)
		t.Cleanup(func() { b.Close() })
		s.brokers[name] = b
	}
	control := s.brokers["a"]
	control.Registry.Sharing.Shards, s.admin = func() []string { return shardNames }, control.Admin(tester)
	for _, name := range shardNames[1:] {
		m := NewCatalogSync(control, s.brokers[name], control.Fence)
		s.syncs[name] = m
		s.brokers[name].Registry.Sharing.Request = func(ctx context.Context, missing registry.Missing) error {
			return errors.Join(control.Registry.Provide(t.Context(), missing), m.Sync(ctx, 0))
		}
	}
	return s
}

// settle has all shards copy, and drops the tombstones.
func (s *shardSet) settle() {
	for _, m := range s.syncs {
		require.NoError(s.t, m.Sync(s.t.Context(), 0))
	}
	tombstones, control := records.Table[bool](registry.Tombstones), s.brokers["a"].Records
	for row := range tombstones.Ascend(control, "") {
		require.NoError(s.t, control.Write(s.t.Context(), tombstones.Delete(row.Key)))
	}
}

func (s *shardSet) put(only, name string, queues int32, attributes ...string) (note string) {
	s.t.Helper()
	topic := entry.Topic{Name: name, ReadQueues: queues, WriteQueues: queues, Perm: 6, Attributes: map[string]string{}}
	for i := 0; i < len(attributes); i += 2 {
		topic.Attributes[attributes[i]] = attributes[i+1]
	}
	note, err := s.admin.PutTopicOn(s.t.Context(), topic, only)
	require.NoError(s.t, err)
	s.settle()
	return note
}

// describe lists the queues and messages of a topic on each shard that has it.
func (s *shardSet) describe(name string) (text string) {
	for _, on := range shardNames {
		t, exists := s.brokers[on].Topic(name)
		if _, there := t.On(on); exists && there {
			text += fmt.Sprintf("%s:%dq%dm ", on, t.WriteQueues, s.brokers[on].Admin(tester).Bounds(name)[0].Max)
		}
	}
	return text
}

func (s *shardSet) send(topic string, shards ...string) {
	for _, on := range shards {
		s.brokers[on].mustSend(s.t, &sending.Request{Topic: []byte(topic), DefaultTopic: []byte(message.TopicAutoCreate), DefaultQueues: 3, Body: []byte("x")})
	}
}

func TestATopicIsCreatedAndChangedOnTheShardThatIsNamed(t *testing.T) {
	s := newShardSet(t)
	require.Empty(t, s.put("b", "T", 2))
	require.Equal(t, "b:2q0m ", s.describe("T"))
	require.NoError(t, s.brokers["a"].Registry.MakeSystem(t.Context()))
	require.Equal(t, "b:2q0m ", s.describe("T"), "a new leader leaves it")
	_, err := s.brokers["a"].Send(t.Context(), tester, &sending.Request{Topic: []byte("T"), Body: []byte("x")})
	require.ErrorContains(t, err, "not exist")

	s.put("a", "T", 4, "+cleanup.policy", "COMPACTION")
	s.put("b", "T", 5, "+retention.time", "1s")
	s.send("T", "c")
	s.settle()
	require.Equal(t, "a:4q0m b:5q0m c:3q1m ", s.describe("T"), "a send creates it where it arrives")
	for on, want := range map[string]map[string]string{"a": {"cleanup.policy": "COMPACTION"}, "b": {"retention.time": "1s"}, "c": nil} {
		topic, _ := s.brokers[on].Topic("T")
		require.Equal(t, want, topic.Attributes, on)
	}
	s.put("", "T", 8)
	require.Equal(t, "a:8q0m b:8q0m c:8q1m ", s.describe("T"))
	_, err = s.admin.PutTopicOn(t.Context(), entry.Topic{Name: "T"}, "d")
	require.ErrorContains(t, err, `there is no shard "d", only a, b, c`)
}

func TestAskingEachShardInTurnGivesATopicOfTheWholeCluster(t *testing.T) {
	s := newShardSet(t)
	for _, attributes := range [][]string{{"+cleanup.policy", "DELETE", "+retention.time", "2h"}, {"-retention.time", ""}} {
		for _, on := range []string{"c", "a", "b"} {
			s.put(on, "T", 3, attributes...)
		}
	}
	got, _ := s.brokers["b"].Topic("T")
	require.Equal(t, entry.Topic{Name: "T", ID: got.ID, ReadQueues: 3, WriteQueues: 3, Perm: 6, Attributes: map[string]string{"cleanup.policy": "DELETE"}}, got)

	for _, on := range []string{"b", "c", "a"} {
		s.put(on, "Once", 2, "+dedup", "unique-key")
		s.put(on, "Pinned", 2, "+shard", "c")
	}
	require.Equal(t, "b:2q0m c:2q0m ", s.describe("Once")+s.describe("Pinned"))
	require.Contains(t, s.put("a", "Pinned", 9), "keeps it on c")
	require.NoError(t, s.admin.DeleteTopicOn(t.Context(), "Pinned", "a"))
	s.settle()
	require.Equal(t, "c:2q0m ", s.describe("Pinned"))

	for _, on := range shardNames {
		require.NoError(t, errors.Join(s.admin.DeleteTopicOn(t.Context(), "T", on), s.admin.DeleteTopicOn(t.Context(), "Pinned", on)))
	}
	s.settle()
	for _, b := range s.brokers {
		require.NotContains(t, b.Admin(tester).TopicNames(), "T")
		require.NotContains(t, b.Admin(tester).TopicNames(), "Pinned")
	}
}

func TestAnOrderedTopicWithOneQueueHasOneInAll(t *testing.T) {
	s := newShardSet(t)
	require.NoError(t, s.admin.PutTopic(t.Context(), entry.Topic{Name: "T", ReadQueues: 1, WriteQueues: 1, Perm: 6, Order: true}))
	s.settle()
	require.Regexp(t, `^.:1q0m $`, s.describe("T"))
}

func TestDeletingOnOneShardKeepsWhatTheOthersHave(t *testing.T) {
	for only, want := range map[string]string{"a": "b:1q1m c:1q1m ", "b": "a:1q1m c:1q1m "} {
		s, ctx, retry := newShardSet(t), t.Context(), message.PopRetryTopicV2("G", "T")
		s.put("", "T", 1)
		require.NoError(t, s.admin.SetPopMode(ctx, &entry.PopMode{Group: "G", Topic: "T", Pop: true}))
		require.NoError(t, s.brokers["a"].Registry.EnsureQueue(ctx, retry))
		s.settle()
		s.send("T", shardNames...)

		require.NoError(t, s.admin.DeleteTopicOn(ctx, "T", only))
		if only != "a" {
			_, err := s.admin.PutTopicOn(ctx, entry.Topic{Name: "T", ReadQueues: 1, WriteQueues: 1, Perm: 6}, only)
			require.ErrorContains(t, err, "still being deleted on b")
		}
		s.settle()
		require.Equal(t, want, s.describe("T"))
		s.put(only, "T", 1)
		require.Contains(t, s.describe("T"), only+":1q0m")
		require.Equal(t, "a:1q0m b:1q0m c:1q0m ", s.describe(retry))
		for _, b := range s.brokers {
			require.Len(t, b.Admin(tester).PopModes(), 1)
		}

		require.NoError(t, errors.Join(s.admin.DeleteTopicOn(ctx, "T", only), s.admin.DeleteTopic(ctx, "T")))
		s.settle()
		require.Empty(t, s.describe("T")+s.describe(retry))
		for _, b := range s.brokers {
			require.Empty(t, b.Admin(tester).PopModes())
		}
	}
}

func TestDeletingAGroupOnOneShardKeepsItsOffsetsOnTheOthers(t *testing.T) {
	for _, only := range []string{"a", "b"} {
		s := newShardSet(t)
		require.NoError(t, s.admin.PutGroup(t.Context(), entry.DefaultGroup("G")))
		s.put("", "T", 1)
		for _, b := range s.brokers {
			require.NoError(t, b.store.Do(t.Context(), &entry.CommitOffsets{Group: "G", Topic: "T", Items: []entry.QueueAt{{}}}))
		}
		require.NoError(t, s.admin.DeleteGroupOn(t.Context(), "G", only, true))
		s.settle()
		for on, b := range s.brokers {
			_, exists := b.Group("G")
			require.False(t, exists)
			require.Equal(t, on == only, len(b.Admin(tester).TopicsOf("G")) == 0, on)
		}
	}
}

func TestChangesOnOneShardWaitUntilAllNodesReadTheirFormat(t *testing.T) {
	s := newShardSet(t)
	s.format--
	s.put("", "T", 2)
	_, err := s.admin.PutTopicOn(t.Context(), entry.Topic{Name: "T", ReadQueues: 3, WriteQueues: 3, Perm: 6}, "b")
	require.ErrorIs(t, err, shard.ErrOlderMember)
	require.ErrorContains(t, s.admin.DeleteTopicOn(t.Context(), "T", "b"), "cannot be deleted on b alone")
	require.ErrorContains(t, s.admin.DeleteGroupOn(t.Context(), "G", "b", true), "cannot be deleted on b alone")
	s.settle()
	require.Equal(t, "a:2q0m b:2q0m c:2q0m ", s.describe("T"))
}

func TestACatalogSyncComparesOnlyWhatHasChanged(t *testing.T) {
	s := newShardSet(t)
	s.settle()
	var commands []entry.Command
	for i := range 5000 { // more than the journal keeps
		commands = append(commands, &entry.PutTopic{Topic: entry.Topic{Name: "T" + strconv.Itoa(i), ReadQueues: 1, WriteQueues: 1, Perm: 6}})
	}
	require.NoError(t, s.brokers["a"].store.DoAll(t.Context(), commands...))
	s.settle()
	require.Equal(t, "a:1q0m b:1q0m c:1q0m ", s.describe("T0"))

	require.NoError(t, s.admin.PutGroup(t.Context(), entry.DefaultGroup("G")))
	from, to := s.syncs["b"].snapshots(s.brokers["b"].Shard().LeadingTerm())
	require.Equal(t, [...]int{1, 1, 0}, [...]int{len(from.groups), len(from.topics), len(to.topics)})
}

func TestACatalogSyncWakesWhenTheControlShardChanges(t *testing.T) {
	s := newShardSet(t)
	ctx, cancel := context.WithCancel(t.Context())
	ended, copied := make(chan error), make(chan []string, 2)
	s.settle()
	s.brokers["b"].OnTopics(func(names []string) { copied <- names })
	go func() { ended <- s.syncs["b"].Run(ctx) }()
	for _, name := range []string{"T", "U"} {
		require.NoError(t, s.admin.PutTopic(ctx, entry.Topic{Name: name, ReadQueues: 1, WriteQueues: 1, Perm: 6}))
		require.Equal(t, []string{name}, <-copied)
	}
	cancel()
	require.NoError(t, <-ended)
}

func TestATakeoverRepeatsTheDeletionsThatAShardHasLost(t *testing.T) {
	s, ctx := newShardSet(t), t.Context()
	s.format = entry.FormatIDs
	control, lagging := s.brokers["a"], s.brokers["b"]
	for _, name := range []string{"deleted", "reused"} {
		s.put("", name, 1)
		require.NoError(t, s.admin.PutGroup(ctx, entry.DefaultGroup(name)))
	}
	s.settle()
	s.send("deleted", "b")

	missed := s.syncs["b"]
	delete(s.syncs, "b")
	require.NoError(t, s.admin.DeleteTopic(ctx, "deleted"))
	require.NoError(t, s.admin.DeleteTopic(ctx, "reused"))
	require.NoError(t, s.admin.DeleteGroup(ctx, "deleted", true))
	require.NoError(t, s.admin.DeleteGroupOn(ctx, "reused", "c", false))
	s.settle()
	s.syncs["b"] = missed

	orphans := lagging.Orphans(control)
	later := orphans.Topics[slices.IndexFunc(orphans.Topics, func(t entry.Topic) bool { return t.Name == "reused" })]
	later.ID++ // another shard has got this one behind the end of the control shard's log
	orphans.Topics = append(orphans.Topics, later, later)
	orphans, err := control.RepeatDeletions(ctx, orphans)
	require.NoError(t, err)
	require.Equal(t, Orphans{Topics: []entry.Topic{later}}, orphans)
	require.NoError(t, control.Adopt(ctx, orphans))
	s.settle()
	require.Empty(t, s.describe("deleted"))
	require.Equal(t, "a:1q0m b:1q0m c:1q0m ", s.describe("reused"))
	require.Equal(t, 0, len(lagging.Orphans(control).Groups)+len(lagging.Orphans(control).Topics))
}

func TestOnlyTheLatestDeletionsAreKept(t *testing.T) {
	control := newShardSet(t).brokers["a"]
	var rows []records.Change
	for i := range keptDeletions + 2 {
		rows = append(rows, deletions.Put(fmt.Sprintf("%016x/1", i), registry.DeletedTopic))
	}
	require.NoError(t, control.Records.WriteAll(t.Context(), rows[2:]...))
	require.Empty(t, control.OldDeletions())
	require.NoError(t, control.Records.WriteAll(t.Context(), rows[:2]...))
	require.Equal(t, []records.Change{deletions.Delete("0000000000000000/1"), deletions.Delete("0000000000000001/1")}, control.OldDeletions())
}
