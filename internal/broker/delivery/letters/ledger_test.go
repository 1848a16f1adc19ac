package letters

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/testing/storetest"
	"github.com/metaqio/metaq/message"
)

var (
	deadTopic = message.DLQTopic("G")
	host      = netip.MustParseAddrPort("127.0.0.1:10911")
)

// rig is a ledger with the states that it should have.
type rig struct {
	*Ledger
	t       *testing.T
	letters []Letter // by offset
	want    []State
	low     int
}

func newRig(t *testing.T) *rig {
	st := storetest.Open(t, storetest.Topic(deadTopic))
	return &rig{Ledger: NewLedger(st, records.New(st)), t: t}
}

// die stores dead letters.
func (r *rig) die(n int) {
	for ; n > 0; n -= 500 {
		tx := r.store.Begin()
		b := tx.Batch
		for range min(n, 500) {
			start := len(b.Records)
			b.Records = message.AppendRecord(b.Records, &message.Record{Topic: []byte(deadTopic), BornHost: host, StoreHost: host})
			b.Msgs = append(b.Msgs, shard.Msg{
				Target: tx.Find([]byte(deadTopic)).Queue(0), Start: int32(start), Size: int32(len(b.Records) - start), TimeAt: int32(message.StoreTimeAt(b.Records[start:])),
			})
		}
		require.NoError(r.t, tx.Commit(r.t.Context()))
		for i, m := range b.Msgs {
			r.letters, r.want = append(r.letters, Letter{Offset: m.Offset, Position: b.Position(i)}), append(r.want, New)
		}
	}
}

func (r *rig) mark(s State, offsets ...int) {
	for some := range slices.Chunk(offsets, 500) {
		u, err := r.Begin(r.t.Context(), "G")
		require.NoError(r.t, err)
		for _, i := range some {
			u.Mark(r.letters[i], s)
			r.want[i] = s
		}
		require.NoError(r.t, u.Commit(r.t.Context(), nil))
		u.End()
	}
}

func (r *rig) trim(before int) {
	require.NoError(r.t, r.store.Do(r.t.Context(), &entry.TrimQueues{Topic: deadTopic, Items: []entry.QueueAt{{Offset: message.QueueOffset(before)}}}))
	r.low = before
}

// check compares every way to read the states with the expected ones.
func (r *rig) check() {
	set, err := r.Read("G")
	require.NoError(r.t, err)
	forward, backward, single := make([]State, len(r.want)), make([]State, len(r.want)), make([]State, len(r.want))
	var counts Counts
	for _, s := range []State{New, Resent, Dismissed} {
		for from, until := range set[0].From(0, s) {
			copy(forward[from:until], slices.Repeat([]State{s}, int(until-from)))
		}
		for from, until := range set[0].Backward(s) {
			copy(backward[from:until], slices.Repeat([]State{s}, int(until-from)))
		}
	}
	for i := r.low; i < len(r.want); i++ {
		single[i] = set.StateOf(r.letters[i])
		counts.count(r.want[i], 1)
	}
	want := slices.Concat(make([]State, r.low), r.want[r.low:])
	require.Equal(r.t, want, forward)
	require.Equal(r.t, want, backward)
	require.Equal(r.t, want, single)
	require.Equal(r.t, counts, set.Counts())
}

func every(from, until, step int) (offsets []int) {
	for i := from; i < until; i += step {
		offsets = append(offsets, i)
	}
	return offsets
}

func TestStatesFollowRandomChanges(t *testing.T) {
	seed := rand.Uint64()
	t.Log("seed", seed)
	r, random := newRig(t), rand.New(rand.NewPCG(seed, 0))
	for round := range 12 {
		r.die(500)
		var offsets []int
		for range 400 {
			offsets = append(offsets, r.low+random.IntN(len(r.want)-r.low))
		}
		r.mark([]State{Resent, Dismissed}[round%2], offsets...)
		if round%3 == 2 {
			r.trim(r.low + random.IntN(700))
			r.check()
			require.NoError(t, r.tidy(t.Context()))
		}
		r.check()
	}
}

func TestOldLettersTakeOneRecord(t *testing.T) {
	r := newRig(t)
	r.die(4000)
	r.mark(Resent, every(1, 4000, 2)...)
	require.Greater(t, pageTable.Len(r.records), 4)
	r.check()
	r.mark(Resent, every(2, 4000, 2)...)
	r.check()
	rows := pageTable.WithPrefix(r.records, "G/")
	require.Len(t, rows, 1)
	require.Equal(t, []run{makeRun(1, New), makeRun(3999, Resent)}, rows[0].Value.Runs)

	r.trim(4000)
	require.NoError(t, r.tidy(t.Context()))
	require.Zero(t, pageTable.Len(r.records))
}

func TestOnlyNewLettersAreDismissed(t *testing.T) {
	r := newRig(t)
	r.die(3)
	r.mark(Resent, 0)
	n, err := r.MarkNew(t.Context(), "G", []Letter{r.letters[0], r.letters[1], r.letters[1], {Offset: 2, Position: 1}, {Offset: 3}, {Queue: 1}}, Dismissed)
	require.NoError(t, err)
	require.EqualValues(t, 1, n)
	r.want[1] = Dismissed
	r.check()
}

func TestStatesEndWithTheirTopic(t *testing.T) {
	r := newRig(t)
	r.die(10)
	r.mark(Dismissed, every(0, 10, 1)...)
	r.check()
	require.NoError(t, r.store.Do(t.Context(), &entry.DeleteTopic{Name: deadTopic}))
	require.NoError(t, r.store.Do(t.Context(), storetest.Topic(deadTopic)))
	r.letters, r.want = nil, nil
	for range 3 { // fewer than before, as many, and more
		r.die(5)
		r.check()
	}
	r.mark(Resent, 3)
	require.NoError(t, r.tidy(t.Context()))
	r.check()
}
