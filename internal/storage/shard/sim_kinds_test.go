package shard_test

import (
	"fmt"
	"os"
	"path"
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/base/packed"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// simCommands has leaders write commands of every kind there is, one kind after the other, and messages that they speak of.
const simCompacted = "U2" // one of the topics that keeps the newest of each key

type simCommands struct {
	w      *world
	turn   int
	halves []message.Position
	parked []entry.TimerDone // what is to be said once of messages that wait for their time
	lights []inLight
	seen   map[entry.Kind]int // in logs that all replicas agreed on
}

// of makes a command of a kind that a leader might write now, or returns nil if there is none.
func (c *simCommands) of(n *node, kind entry.Kind) entry.Command {
	rng := c.w.rng
	topic, group := fmt.Sprint("U", rng.IntN(3)), fmt.Sprint("G", rng.IntN(3))
	items := []entry.QueueAt{{Queue: rng.Int32N(simQueues), Offset: message.QueueOffset(rng.IntN(1000))}}
	switch kind {
	case entry.KindPutTopic:
		put := putTopic(topic, 1+rng.Int32N(simQueues))
		if topic == simCompacted {
			put.Topic.Attributes = map[string]string{entry.AttributeCleanup: entry.Compaction}
		}
		return put
	case entry.KindDeleteTopic:
		return &entry.DeleteTopic{Name: topic}
	case entry.KindPutGroup:
		return &entry.PutGroup{Group: entry.DefaultGroup(group)}
	case entry.KindDeleteGroup:
		return &entry.DeleteGroup{Name: group, CleanOffsets: rng.IntN(2) == 0}
	case entry.KindCommitOffsets:
		commit := &entry.CommitOffsets{Group: group, Topic: topic, Items: items}
		if items[0].Offset%2 == 0 {
			commit.Stated = &entry.StatedCommit{Offset: items[0].Offset, Metadata: group}
		}
		return commit
	case entry.KindResetOffsets:
		return &entry.ResetOffsets{Group: group, Topic: topic, Items: items, Pending: rng.IntN(2) == 0}
	case entry.KindDropLog: // of the first segment, which stays: others may need it to catch up
		return &entry.DropLog{Before: message.Position(rng.Int64N(min(int64(n.r.Applied()), c.w.segment))), Reason: "test"}
	case entry.KindPutLights:
		return &entry.PutLights{Names: []string{fmt.Sprint(message.LightPrefix, rng.IntN(simLights))}}
	case entry.KindCompact:
		gone := []entry.Superseded{{Offset: items[0].Offset % 8, Position: message.Position(rng.IntN(1000))}}
		return &entry.Compact{Topic: simCompacted, Queue: items[0].Queue, Before: items[0].Offset, Left: rng.Int64N(10), Gone: gone}
	case entry.KindTrimQueues: // of messages that nobody looks for afterwards
		return &entry.TrimQueues{Topic: []string{topic, message.TopicTimer, message.TopicHalf}[rng.IntN(3)], Items: []entry.QueueAt{{Offset: message.QueueOffset(rng.IntN(8))}}, Reason: "test"}
	case entry.KindSkipOffsets:
		return &entry.SkipOffsets{Topic: topic, Items: items}
	case entry.KindBackdate:
		return &entry.Backdate{Oldest: rng.Int64N(c.w.clock + 1)}
	case entry.KindTimerDone:
		if len(c.parked) == 0 {
			return nil
		}
		i := rng.IntN(len(c.parked))
		done := c.parked[i]
		c.parked = slices.Delete(c.parked, i, i+1)
		return &done
	case entry.KindTransactionBatch:
		txn := entry.ProducerTransaction{Producer: 1 + rng.Int64N(3), Serial: 1 + rng.Int64N(9), ID: "job"}
		return &entry.TransactionBatch{ProducerTransaction: txn, Topic: topic, Queue: items[0].Queue, Count: 1, Offset: items[0].Offset}
	case entry.KindEndProducerTransaction:
		return &entry.EndProducerTransaction{Producer: 1 + rng.Int64N(3), Serial: 1 + rng.Int64N(9), Commit: rng.IntN(2) == 0}
	case entry.KindProducerBatch:
		return &entry.ProducerBatch{Topic: topic, Queue: items[0].Queue, Producer: rng.Int64N(3), Epoch: rng.Int32N(2), First: rng.Int32N(10), Count: 1, Offset: items[0].Offset}
	case entry.KindPlanObject:
		return &entry.PlanObject{Topic: topic, Name: group}
	case entry.KindAddObject:
		return &entry.AddObject{Series: rng.Uint64N(5), Starts: items, Object: entry.Object{Name: group, First: n.r.Applied(), Last: n.r.Applied(), Ends: items}}
	case entry.KindExpireObjects:
		return &entry.ExpireObjects{Series: rng.Uint64N(5), Before: 1}
	case entry.KindForgetObjects:
		return &entry.ForgetObjects{Series: rng.Uint64N(5), Before: 1, Orphan: group}
	case entry.KindDisownObjects:
		return &entry.DisownObjects{}
	case entry.KindRetainTopic:
		return &entry.RetainTopic{Topic: topic, Retained: rng.IntN(2) == 0, Start: n.r.Log().Start()}
	case entry.KindOwnQueues:
		return &entry.OwnQueues{Group: group, Topic: topic, Queues: []int32{items[0].Queue}, Client: []string{"", "c1", "c2"}[rng.IntN(3)]}
	case entry.KindPutSetting:
		return &entry.PutSetting{Scope: topic, Name: "name", Value: fmt.Sprint(rng.IntN(10))}
	case entry.KindPutOverride:
		return &entry.PutOverride{Override: entry.Override{Name: group, Value: topic}}
	case entry.KindPutRecord:
		return &entry.PutRecord{Table: topic, Key: group, Value: []string{"", "1", "2"}[rng.IntN(3)]}
	case entry.KindDeleteOverride:
		return &entry.DeleteOverride{Name: group}
	case entry.KindDeleteOffsets:
		return &entry.DeleteOffsets{Group: group, Topic: topic}
	case entry.KindPrepareBranch:
		return &entry.PrepareBranch{XID: group, Digest: rng.Uint64(), Messages: [][]byte{[]byte(topic)}, Leases: []entry.Lease{{Group: group, Topic: topic}}}
	case entry.KindEndBranch:
		return &entry.EndBranch{XID: group, Decision: entry.Decision(1 + rng.IntN(2)), Heuristic: rng.IntN(2) == 0}
	case entry.KindAuditRecord:
		return &entry.AuditRecord{What: "test"}
	}
	if command := c.pop(n, kind, group, topic, items[0].Queue); command != nil {
		return command
	}
	if len(c.halves) == 0 {
		return nil
	}
	half := c.halves[max(0, len(c.halves)-1-rng.IntN(5))]
	switch kind {
	case entry.KindEndTransaction:
		return &entry.EndTransaction{Half: half, Decision: entry.Decision(1 + rng.IntN(3))}
	case entry.KindCheckTransaction:
		return &entry.CheckTransaction{Half: half, Checks: rng.Int32N(16), Next: c.w.clock + rng.Int64N(1000)}
	}
	panic(fmt.Sprintf("the simulation does not know how to %v: say here what a leader would write", kind))
}

// pop is of for commands about popped messages.
func (c *simCommands) pop(n *node, kind entry.Kind, group, topic string, queue int32) entry.Command {
	rng := c.w.rng
	at := n.r.offsets.Of([]byte(group), []byte(topic)).At(queue)
	base := max(at-message.QueueOffset(rng.IntN(100)), 0)
	switch kind {
	case entry.KindPop:
		item := entry.Popped{Queue: queue, From: at, Base: max(at, 0), Next: max(at, 0) + 64, Bits: rng.Uint64() | 1}
		item.Places = entry.AppendLocation(nil, entry.Location{}, entry.Location{Position: 1 << 40, Size: 100}) // further than any log here
		return &entry.Pop{Group: group, Topic: topic, Time: c.w.clock, Invisible: rng.Int64N(2000), Items: []entry.Popped{item}, Order: rng.IntN(4) == 0}
	case entry.KindAckPops:
		return &entry.AckPops{Group: group, Topic: topic, Items: []entry.Acked{{Queue: queue, Time: c.w.clock - rng.Int64N(1000), Base: base, Bits: rng.Uint64()}}}
	case entry.KindHidePop:
		return &entry.HidePop{Group: group, Topic: topic, Queue: queue, Offset: base, Was: c.w.clock, Time: c.w.clock, Invisible: 1000}
	case entry.KindPostponePop:
		return &entry.PostponePop{HidePop: entry.HidePop{Group: group, Topic: topic, Queue: queue, Offset: base, Was: c.w.clock, Time: c.w.clock, Invisible: 1000}}
	case entry.KindRenewPops:
		return &entry.RenewPops{Group: group, Topic: topic, Items: []entry.Acked{{Queue: queue, Time: c.w.clock, Base: base, Bits: rng.Uint64()}}, Until: c.w.clock + 2000}
	case entry.KindEndPops:
		return &entry.EndPops{Before: c.w.clock, Back: rng.Int64N(100)}
	case entry.KindReturnPops:
		c := &entry.ReturnPops{Group: group, Topic: topic}
		for _, e := range n.r.pops.Ended(nil, 10) {
			c.Group, c.Topic = e.Group, e.Topic
			c.Items = append(c.Items, entry.Acked{Queue: e.Queue, Base: e.Offset, Bits: 1})
		}
		return c
	case entry.KindPopMode:
		return &entry.PopMode{Group: group, Topic: topic, Pop: true, Share: rng.Int32N(3)}
	}
	return c.fifo(n, kind, group, topic, queue)
}

// fifo is of for commands about message groups.
func (c *simCommands) fifo(n *node, kind entry.Kind, group, topic string, queue int32) entry.Command {
	rng := c.w.rng
	at := n.r.offsets.Of([]byte(group), []byte(topic)).At(queue)
	first := max(at, 0)
	switch kind {
	case entry.KindPopFIFO:
		pop := &entry.PopFIFO{Group: group, Topic: topic, Queue: queue, From: at, Next: first + 8, Time: c.w.clock, Invisible: rng.Int64N(2000), Attempt: "a"}
		for off := first; off < pop.Next; off++ {
			pop.Read = append(pop.Read, entry.Queued{Offset: off, Place: entry.Location{Position: 1 << 40, Size: 100}, Key: rng.Uint64N(8)})
		}
		pop.Leased = []message.QueueOffset{first}
		return pop
	case entry.KindRequeuePop:
		requeue := &entry.RequeuePop{Group: group, Topic: topic, Queue: queue, Uncounted: rng.IntN(2) == 0}
		for _, e := range n.r.pops.Ended(nil, 100) {
			if e.Queued {
				requeue.Group, requeue.Topic, requeue.Queue, requeue.Offset = e.Group, e.Topic, e.Queue, e.Offset
			}
		}
		return requeue
	case entry.KindFilterQueued:
		offsets := []message.QueueOffset{max(first-message.QueueOffset(rng.IntN(8)), 0)}
		return &entry.FilterQueued{Group: group, Topic: topic, Queue: queue, Offsets: offsets, Filter: 1, Drop: rng.IntN(2) == 0}
	}
	return nil
}

// add puts a command into a batch.
func (c *simCommands) add(n *node, b *shard.Batch) {
	if c == nil {
		return
	}
	kinds := entry.Kinds()
	if command := c.of(n, kinds[c.turn%len(kinds)]); command != nil {
		b.Command(command)
	}
	c.turn++
}

// send sends a message that is looked at by more views than others.
func (c *simCommands) send(n *node) {
	if c == nil || n.r == nil || !n.r.Leading() || c.w.rng.IntN(20) > 0 {
		return
	}
	if c.w.rng.IntN(2) == 0 {
		c.sendLight(n)
		return
	}
	b := &shard.Batch{}
	half, due := c.w.rng.IntN(2) == 0, c.w.clock
	record := message.Record{Topic: []byte(message.TopicHalf), Body: []byte("half"), Properties: []byte("PGROUP\x01P\x02")}
	if !half {
		record = message.Record{Topic: []byte(message.TopicTimer), Body: []byte("parked"), Properties: fmt.Appendf(nil, "%s\x01%d\x02", message.PropertyTimerOutMs, due)}
	}
	if !n.r.addRecord(b, 0, &record) {
		b.Command(putTopic(string(record.Topic), 1))
	}
	b.Done = func(b *shard.Batch) {
		switch {
		case b.Err != nil || len(b.Msgs) == 0:
		case half:
			c.halves = append(c.halves, b.Position(0))
		default:
			c.parked = append(c.parked, entry.TimerDone{Parked: b.Position(0), Due: due, Outcome: entry.Outcome(c.w.rng.IntN(3))})
		}
	}
	n.r.Submit(b)
}

// count notes which kinds a log has.
func (c *simCommands) count(n *node) error {
	if c == nil {
		return nil
	}
	return commitlog.Walk("shard/log", n.fs, 0, func(_ string, f commitlog.Frame) error {
		if f.Kind != commitlog.KindMessages {
			return nil
		}
		records := packed.NewReader(f.Payload)
		for range f.Count {
			if err := records.Parse(new(message.Record)); err != nil {
				return err
			}
		}
		commands := entry.NewReader(records.Rest())
		for raw, ok := commands.Next(); ok; raw, ok = commands.Next() {
			c.seen[raw.Kind]++
		}
		return commands.Err()
	})
}

// requireAll checks that nothing was left out of the simulation: no kind of command, and no view.
func (c *simCommands) requireAll(t *testing.T) {
	t.Helper()
	for _, kind := range entry.Kinds() {
		require.NotZero(t, c.seen[kind], "no log of the simulation says %v", kind)
	}
	w := newWorld(0)
	require.NoError(t, w.start(w.nodes[1]))
	r := w.nodes[1].r
	defer r.Close()
	have := map[string]bool{}
	for _, v := range append(r.views(), r.queues, r.keys) {
		have[path.Base(reflect.TypeOf(v).Elem().PkgPath())] = true
		require.Implements(t, (*shard.Restorer)(nil), v, "what it has would be gone with a damaged store")
	}
	views, err := os.ReadDir("../view")
	require.NoError(t, err)
	for _, v := range views {
		require.True(t, have[v.Name()], "replicas of the simulation have no view of package %s: see setup.open", v.Name())
	}
}
