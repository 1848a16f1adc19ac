package salvage

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/transfer/salvaging"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/cluster/takeover"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

var host = netip.MustParseAddrPort("127.0.0.1:10911")

func TestAClockThatWasSetBackDoesNotMakeALogNew(t *testing.T) {
	var l log
	l.add(1, record("orders", "a"))
	start := l.add(1, record("orders", "b"))
	l.add(1, record("orders", "c"))
	l[0].Time = 5000
	p := &Plan{folder: l.folder()}
	p.folder.Shards = map[string]noderecord.ShardRecord{"broker-a": {Epoch: 1}}
	end := takeover.End{Entry: takeover.Entry{Term: 1, Index: 2}, Start: int64(start), Written: time.UnixMilli(1)}
	require.NoError(t, p.planLogs(&takeover.Takeover{Forks: []takeover.Fork{{Shard: "broker-a", End: end}}}))
	require.Equal(t, "broker-a 1", fmt.Sprint(p.Shards[0].Name, " ", p.Messages()))

	p.Shards, p.folder.Walk, end.Epoch = nil, l[:1].folder().Walk, 1
	require.NoError(t, p.planLogs(&takeover.Takeover{Forks: []takeover.Fork{{Shard: "broker-a", End: end}}}))
	require.Zero(t, p.Messages(), "the folder's log ends before the fork")
}

// log has one record in an entry at most. Entry i is at position 1000·i, and so is its record.
type log []commitlog.Frame

func record(topic, id string, properties ...string) *message.Record {
	r := &message.Record{Topic: []byte(topic), BornHost: host, StoreHost: host, Properties: message.AppendProperty(nil, message.PropertyUniqueKey, id)}
	for i := 0; i < len(properties); i += 2 {
		r.Properties = message.AppendProperty(r.Properties, properties[i], properties[i+1])
	}
	return r
}

func (l *log) add(term uint64, r *message.Record, commands ...entry.Command) message.Position {
	f := commitlog.Frame{Header: commitlog.Header{Kind: commitlog.KindMessages, Term: term, Index: uint64(len(*l) + 1), Time: 1}}
	f.Position = message.Position(1000 * f.Index)
	if r != nil {
		r.Position = f.Position
		f.Count, f.Payload = 1, message.AppendRecord(nil, r)
	}
	for _, c := range commands {
		f.Payload = entry.Append(f.Payload, c)
	}
	*l = append(*l, f)
	return f.Position
}

func (l log) folder() *Folder {
	return &Folder{Walk: func(_ string, from message.Position, fn func(commitlog.Frame) error) (err error) {
		for i := 0; i < len(l) && err == nil; i++ {
			if l[i].Position >= from {
				err = fn(l[i])
			}
		}
		return err
	}}
}

func (l log) plan(t *testing.T, fork takeover.Entry, done takeover.Salvaged) (p *Plan, kinds []string) {
	s, err := l.folder().plan("broker-a", takeover.Fork{Shard: "broker-a", End: takeover.End{Entry: fork, Start: 1000 * int64(fork.Index)}}, done)
	require.NoError(t, err)
	p = &Plan{Shards: []*Shard{s}}
	items, err := p.List(0)
	require.NoError(t, err)
	require.Len(t, items, int(p.Messages()))
	for _, item := range items {
		kinds = append(kinds, item.ID+" "+item.Kind)
	}
	return p, kinds
}

func TestOnlyWhatClientsHaveSentIsSalvaged(t *testing.T) {
	var l log
	parked := func(topic, id string) *message.Record { return record(topic, id, message.PropertyRealTopic, "orders") }
	commit := func(id string, half message.Position) {
		r := record("orders", id)
		r.PreparedOffset = int64(half)
		l.add(1, r, &entry.EndTransaction{Half: half, Decision: entry.Commit})
	}
	retry := func(id string, origin message.Position) {
		l.add(1, record("%DLQ%g", id, message.PropertyOriginMessageID, string(message.AppendOffsetID(nil, host, origin))))
	}
	early, earlyTimer, earlyHalf := l.add(1, record("orders", "early")), l.add(1, parked(message.TopicTimer, "t0")), l.add(1, parked(message.TopicHalf, "h0"))
	plain := l.add(1, record("orders", "plain"))
	l.add(1, parked("orders", "t0"), &entry.TimerDone{Parked: earlyTimer})
	commit("h0", earlyHalf)
	l.add(1, parked("orders", "fired"), &entry.TimerDone{Parked: l.add(1, parked(message.TopicTimer, "fired"))})
	l.add(1, nil, &entry.TimerDone{Parked: l.add(1, parked(message.TopicTimer, "recalled")), Outcome: entry.Recalled})
	commit("h1", l.add(1, parked(message.TopicHalf, "h1")))
	l.add(1, nil, &entry.EndTransaction{Half: l.add(1, parked(message.TopicHalf, "h2")), Decision: entry.Rollback})
	l.add(1, parked(message.TopicHalf, "h3"), &entry.CommitOffsets{Group: "g", Topic: "orders"})
	retry("early", early)
	retry("plain", plain)

	p, kinds := l.plan(t, takeover.Entry{Term: 1, Index: 3}, takeover.Salvaged{})
	require.Equal(t, []string{"plain message", "fired delayed", "h1 committed", "h3 half", "early message"}, kinds)
	require.Equal(t, []string{"g"}, p.Shards[0].Groups)
	require.Len(t, p.Shards[0].Decisions, 1)
	require.EqualValues(t, earlyHalf, p.Shards[0].Decisions[0].Position)
}

func TestTheForkIsFoundByTermAndIndex(t *testing.T) {
	var l log
	l.add(1, record("orders", "a"))
	l.add(1, record("orders", "b"))
	l.add(3, record("orders", "c"))
	l.add(3, record("orders", "d"))
	l.add(3, record("orders", "e"))
	_, kinds := l.plan(t, takeover.Entry{Term: 1, Index: 4}, takeover.Salvaged{})
	require.Equal(t, []string{"c message", "d message", "e message"}, kinds, "a later leader has replaced the survivor's last entries")
	_, kinds = l.plan(t, takeover.Entry{Term: 4, Index: 3}, takeover.Salvaged{})
	require.Empty(t, kinds, "these entries were never committed")

	fork, done := takeover.Entry{Term: 1, Index: 2}, takeover.Salvaged{Entry: takeover.Entry{Term: 3, Index: 4}}
	p, _ := l.plan(t, fork, takeover.Salvaged{})
	require.NoError(t, p.CheckGaps())
	for _, lacking := range []log{l[3:], {l[0], l[1], l[3], l[4]}} {
		p, _ = lacking.plan(t, fork, takeover.Salvaged{})
		require.ErrorContains(t, p.CheckGaps(), "lacks the entries 3 to 3")
		p, kinds = lacking.plan(t, fork, done)
		require.NoError(t, p.CheckGaps(), "another folder has had them")
		require.Equal(t, []string{"e message"}, kinds)
	}
}

func TestBranchesGoWithTheirDecisions(t *testing.T) {
	var l log
	prepare := func(xid string) {
		l.add(1, nil, &entry.PrepareBranch{XID: xid, Messages: [][]byte{message.AppendRecord(nil, record("of-"+xid, xid))}})
	}
	prepare("early")
	prepare("open")
	prepare("late")
	l.add(1, record("orders", "early"), &entry.EndBranch{XID: "early", Decision: entry.Commit})
	l[3].Flags = commitlog.FlagExclusive
	l.add(1, nil, &entry.EndBranch{XID: "late", Decision: entry.Rollback})
	p, kinds := l.plan(t, takeover.Entry{Term: 1, Index: 1}, takeover.Salvaged{})
	require.Equal(t, []string{"early message"}, kinds)
	require.Equal(t, []string{"open"}, p.Shards[0].Branches)
	require.Equal(t, map[string]bool{"orders": true, "of-open": true}, p.Shards[0].needed)
	var sent []string
	require.NoError(t, p.Shards[0].each(func(m *salvaging.Message) error {
		sent = append(sent, fmt.Sprintf("%d %T", m.Entry.Index, m.Command))
		return nil
	}))
	require.Equal(t, []string{"2 *entry.PrepareBranch", "4 *entry.EndBranch", "5 *entry.EndBranch"}, sent)
}

func TestOnlyCommittedKafkaTransactionsAreSalvaged(t *testing.T) {
	var l log
	send := func(producer, serial int64, id string) {
		r := record("orders", id)
		r.QueueOffset = message.QueueOffset(len(l))
		l.add(1, r, &entry.TransactionBatch{ProducerTransaction: entry.ProducerTransaction{Producer: producer, Serial: serial}, Topic: "orders", Count: 1, Offset: r.QueueOffset})
	}
	l.add(1, nil)
	send(1, 1, "committed")
	send(2, 1, "aborted")
	l.add(1, record("orders", "plain"))
	l.add(1, nil, &entry.EndProducerTransaction{Producer: 1, Serial: 1, Commit: true}, &entry.EndProducerTransaction{Producer: 2, Serial: 1})
	send(1, 1, "late")
	send(1, 2, "open")
	p, kinds := l.plan(t, takeover.Entry{Term: 1, Index: 1}, takeover.Salvaged{})
	require.Equal(t, []string{"committed message", "plain message"}, kinds)
	require.EqualValues(t, 1, p.Shards[0].Undecided)
}

func TestRequestsThatShareAnEntryAreSalvagedSeparately(t *testing.T) {
	work := [][]byte{message.AppendRecord(nil, record("orders", "work"))}
	spool := &entry.PutRecord{Table: "spools", Key: "A", Value: `{"id":"A","delivered":1}`}
	var l log
	l.add(1, record("orders", "forwarded", message.PropertyRealTopic, "reminders"), spool, &entry.TimerDone{Outcome: entry.Recalled},
		&entry.PrepareBranch{XID: "a", Messages: work}, &entry.PrepareBranch{XID: "b", Messages: work}, &entry.EndBranch{XID: "c", Decision: entry.Commit})
	l.add(1, record("orders", "spooled"), spool)
	l[1].Flags = commitlog.FlagExclusive
	p, _ := l.plan(t, takeover.Entry{}, takeover.Salvaged{})
	var sent []string
	require.NoError(t, p.Shards[0].each(func(m *salvaging.Message) error {
		sent = append(sent, fmt.Sprintf("%d.%d %s%T", m.Entry.Index, m.Number, m.Property(message.PropertyUniqueKey), m.Command))
		return nil
	}))
	require.Equal(t, []string{
		"1.0 forwarded<nil>", "1.1 *entry.PutRecord", "1.2 *entry.PrepareBranch", "1.3 *entry.PrepareBranch", "1.4 *entry.EndBranch",
		"2.0 spooled*entry.PutRecord", "2.1 *entry.PutRecord",
	}, sent)
}

func TestCopiesOfAnImportAreSalvagedOnlyAfterItsSwitch(t *testing.T) {
	var l log
	l.add(1, record("orders", "copy"), &entry.Backdate{})
	p, kinds := l.plan(t, takeover.Entry{}, takeover.Salvaged{})
	require.Empty(t, kinds)
	require.EqualValues(t, 1, p.Shards[0].Imported)
	l.add(1, nil, &entry.PutRecord{Table: "import-cursors", Key: "sealed", Value: "{}"})
	_, kinds = l.plan(t, takeover.Entry{}, takeover.Salvaged{})
	require.Equal(t, []string{"copy message"}, kinds)
}

func TestALogThatBeganBehindTheForkIsSalvagedWhole(t *testing.T) {
	var l log
	l.add(1, record("orders", "a"))
	for written, want := range map[int64]string{0: "broker-b@2 1", 1: "broker-b 0"} { // the entry has the time 1
		p := &Plan{folder: l.folder()}
		p.folder.Shards = map[string]noderecord.ShardRecord{"broker-b": {Epoch: 2}}
		end := takeover.End{Entry: takeover.Entry{Term: 3, Index: 9}, Written: time.UnixMilli(written)}
		require.NoError(t, p.planLogs(&takeover.Takeover{Forks: []takeover.Fork{{Shard: "broker-b", End: end}}}))
		require.Equal(t, want, fmt.Sprint(p.Shards[0].Name, " ", p.Messages()))
	}
}
