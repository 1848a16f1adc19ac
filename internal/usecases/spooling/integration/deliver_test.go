package integration_test

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/transfer/salvaging"
	"github.com/metaqio/metaq/internal/broker/transfer/spooled"
	"github.com/metaqio/metaq/internal/cluster/takeover"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// shardWithTopic is a broker with the available topic T.
type shardWithTopic struct {
	*broker.Broker
	t    *testing.T
	disk vfs.FS
}

func openShard(t *testing.T) shardWithTopic {
	disk := vfs.NewMem()
	b, _, err := broker.Open(broker.Options{Shard: shard.Options{FS: disk, Dir: "shard", SegmentBytes: 16 << 20}, Config: broker.Defaults()})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, b.Close()) })
	s := shardWithTopic{b, t, disk}
	s.do(topicWithID(1))
	return s
}

func topicWithID(id uint64) *entry.PutTopic {
	return &entry.PutTopic{Topic: entry.Topic{Name: "T", ID: id, ReadQueues: 1, WriteQueues: 1, Perm: 6, Attributes: map[string]string{"consistency": "available"}}}
}

func (s shardWithTopic) do(c entry.Command) {
	var batch shard.Batch
	batch.Command(c)
	require.NoError(s.t, s.Shard().Do(s.t.Context(), &batch))
}

// accept encodes a message as a spool has it.
func (s shardWithTopic) accept() []byte {
	accepted, err := s.Spooled.Accept(broker.ServerCaller(), &sending.Request{Topic: []byte("T"), Body: []byte("x")}, s.Config().Name)
	require.NoError(s.t, err)
	return accepted.Messages[0]
}

func (s shardWithTopic) stored() int64 {
	end, err := s.Bound(s.t.Context(), broker.ServerCaller(), "T", 0, true)
	require.NoError(s.t, err)
	return int64(end)
}

// drain delivers the first messages of the spool A, from wherever the shard asks.
func (s shardWithTopic) drain(catalog shardWithTopic, messages ...[]byte) (done spooled.Spool) {
	for n := int64(len(messages)); done.Next() < n; {
		var err error
		d := &spooled.Delivery{Spool: spooled.Spool{ID: "A", Kept: n}, From: done.Next(), First: done.Next(), Messages: messages[done.Next():]}
		done, err = s.Spooled.Deliver(s.t.Context(), catalog.Spooled, d)
		require.NoError(s.t, err)
	}
	return done
}

// salvage sends the entry of a former cluster with so many messages and a command.
func (s shardWithTopic) salvage(catalog shardWithTopic, index uint64, messages int, command entry.Command) {
	host := netip.MustParseAddrPort("127.0.0.1:10911")
	r := salvaging.Request{Cluster: "former"}
	for i := range messages + 1 {
		m := salvaging.Message{Entry: takeover.Entry{Term: 1, Index: index}, Number: i, Command: command}
		if i < messages {
			m.Record, m.Following = message.Record{Topic: []byte("T"), Body: []byte("x"), BornHost: host, StoreHost: host}, messages-1-i
		}
		r.Messages = m.Append(r.Messages)
	}
	_, err := s.Salvager.Store(s.t.Context(), broker.ServerCaller(), catalog.Salvager, r, host)
	require.NoError(s.t, err)
}

func TestASpoolAndTheLogThatHasGotItGiveEachMessageOnce(t *testing.T) {
	record := &entry.PutRecord{Table: "spools", Key: "A", Value: `{"id":"A","kept":5,"delivered":3}`}
	for before := range 6 {
		s := openShard(t)
		file := slices.Repeat([][]byte{s.accept()}, 5)
		s.drain(s, file[:before]...)
		s.salvage(s, 1, 3, record)
		require.EqualValues(t, max(before, 3), s.stored())
		s.drain(s, file...)
		require.EqualValues(t, 5, s.stored())
	}
}

func TestTheControlShardKeepsTheProgressOfARemovedShard(t *testing.T) {
	control, removed, addedAgain := openShard(t), openShard(t), openShard(t)
	file := slices.Repeat([][]byte{control.accept()}, 3)
	done := removed.drain(control, file[:2]...)
	removed.salvage(control, 1, 2, nil)
	require.NoError(t, control.Records.Write(t.Context(), done.Put()))
	for key, progress := range removed.Salvager.Records() {
		require.NoError(t, control.Records.Write(t.Context(), salvaging.Progress.Put(key, progress)))
	}
	addedAgain.drain(control, file...)
	addedAgain.salvage(control, 1, 2, nil)
	require.EqualValues(t, 1, addedAgain.stored())
}

func TestASpoolDoesNotEnterALaterTopicOfTheName(t *testing.T) {
	s := openShard(t)
	kept := s.accept()
	s.do(&entry.DeleteTopic{Name: "T"})
	s.do(topicWithID(2))
	require.Equal(t, []string{"topic T was deleted and created again"}, s.drain(s, kept).Refusals)
	require.Zero(t, s.stored())
}

func TestASalvagedBranchEndsAsInTheFormerClusterAndStoresItsMessageOnce(t *testing.T) {
	host := netip.MustParseAddrPort("127.0.0.1:10911")
	work := [][]byte{message.AppendRecord(nil, &message.Record{Topic: []byte("T"), Body: []byte("x"), BornHost: host, StoreHost: host})}
	for _, c := range []struct {
		here, former entry.Decision
		stored       int
	}{{0, entry.Commit, 1}, {entry.Commit, entry.Commit, 1}, {entry.Rollback, entry.Commit, 1}, {0, entry.Rollback, 0}} {
		s := openShard(t)
		s.salvage(s, 1, 0, &entry.PrepareBranch{XID: "1:aa:", Digest: 7, Messages: work})
		require.Len(t, s.Branches.List(), 1)
		if c.here != 0 {
			require.NoError(t, s.Branches.End(t.Context(), broker.ServerCaller(), "1:aa:", c.here))
		}
		for range 2 {
			s.salvage(s, 2, c.stored, &entry.EndBranch{XID: "1:aa:", Digest: 7, Decision: c.former})
		}
		require.Empty(t, s.Branches.List())
		require.EqualValues(t, c.stored, s.stored(), "%+v", c)
	}
}

func TestTheLogSaysWhichMessagesBelongToASpoolOrABranch(t *testing.T) {
	s, host := openShard(t), netip.MustParseAddrPort("127.0.0.1:10911")
	s.drain(s, s.accept())
	work := message.AppendRecord(nil, &message.Record{Topic: []byte("T"), Body: []byte("x"), BornHost: host, StoreHost: host})
	s.do(&entry.PrepareBranch{XID: "1:aa:", Messages: [][]byte{work}})
	require.NoError(t, s.Branches.End(t.Context(), broker.ServerCaller(), "1:aa:", entry.Commit))
	s.salvage(s, 1, 1, &entry.PutRecord{Table: "spools", Key: "B", Value: `{"id":"B","kept":1,"delivered":1}`})
	var exclusive []bool
	require.NoError(t, commitlog.Walk("shard/log", s.disk, 0, func(_ string, f commitlog.Frame) error {
		if f.Count > 0 {
			exclusive = append(exclusive, f.Flags&commitlog.FlagExclusive != 0)
		}
		return nil
	}))
	require.Equal(t, []bool{true, true, false}, exclusive, "a salvage combines the record of a spool with other messages")
}

func TestACopyMakesItsLiteTopic(t *testing.T) {
	host, room := netip.MustParseAddrPort("127.0.0.1:10911"), queue.LiteQueue("T", "room")
	r := message.Record{Topic: []byte("T"), Body: []byte("x"), BornHost: host, StoreHost: host, Properties: message.AppendProperty(nil, message.PropertyMultiDispatch, room)}
	for name, store := range map[string]func(shardWithTopic) error{
		"salvaged message": func(s shardWithTopic) error {
			m := salvaging.Message{Entry: takeover.Entry{Term: 1, Index: 1}, Record: r}
			_, err := s.Salvager.Store(t.Context(), broker.ServerCaller(), s.Salvager, salvaging.Request{Cluster: "former", Messages: m.Append(nil)}, host)
			return err
		},
		"salvaged branch": func(s shardWithTopic) error {
			s.salvage(s, 1, 0, &entry.PrepareBranch{XID: "1:aa:", Messages: [][]byte{message.AppendRecord(nil, &r)}})
			return s.Branches.End(t.Context(), broker.ServerCaller(), "1:aa:", entry.Commit)
		},
	} {
		s := openShard(t)
		require.NoError(t, store(s), name)
		end, err := s.Bound(t.Context(), broker.ServerCaller(), room, 0, true)
		require.NoError(t, err, name)
		require.EqualValues(t, 1, end, name)
	}
}

func TestADeliveryMayBeRepeated(t *testing.T) {
	b := openShard(t)
	m := b.accept()
	deliver := func(id string, from, first int64, messages ...[]byte) []int64 {
		s, err := b.Spooled.Deliver(t.Context(), b.Spooled, &spooled.Delivery{Spool: spooled.Spool{ID: id, Kept: 1}, From: from, First: first, Messages: messages})
		require.NoError(t, err)
		return []int64{s.Delivered, s.Lost, b.stored()}
	}
	require.Equal(t, []int64{2, 0, 2}, deliver("A", 0, 0, m, m))
	require.Equal(t, []int64{2, 0, 2}, deliver("A", 0, 0, m, m, m), "a repeat")
	require.Equal(t, []int64{2, 0, 2}, deliver("A", 5, 5, m), "the leader has lost entries")
	require.Equal(t, []int64{3, 3, 3}, deliver("A", 2, 4, m[:len(m)-1], m), "a gap, and a message that is cut short")
	for i := range 30 {
		deliver(fmt.Sprint("B", i), 0, 0, m)
	}
	require.Len(t, b.Spooled.Spools(), 20)
}
