package pop

import (
	"fmt"
	"log/slog"
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// offsets are those of one group in one topic.
type offsets map[int32]message.QueueOffset

// Advance implements Offsets.
func (o offsets) Advance(_, _ []byte, queue int32, from, to message.QueueOffset) bool {
	if at, ok := o[queue]; ok && at != from || !ok && from != -1 {
		return false
	}
	o[queue] = to
	return true
}

// rig is a view and what it is compared with.
type rig struct {
	t     testing.TB
	view  *View
	store *kv.Store
	at    offsets
	index uint64
}

func newRig(t testing.TB) *rig {
	s, err := kv.Open(vfs.NewMem(), "views", slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	at := offsets{}
	return &rig{t: t, view: New(at), store: s, at: at}
}

func (r *rig) fold(c entry.Command) {
	r.t.Helper()
	r.index++
	require.NoError(r.t, r.view.FoldCommand(shard.At{Index: r.index}, entry.Raw{Kind: c.Kind(), Body: c.AppendBody(nil)}))
}

// reload writes a checkpoint and goes on with what it says.
func (r *rig) reload() {
	r.t.Helper()
	write, done := r.view.Checkpoint()
	b := r.store.NewBatch()
	write(b)
	require.NoError(r.t, r.store.Commit(b, kv.Applied{Position: 1, Index: 1, Term: 1}))
	done()
	r.view = New(r.at)
	require.NoError(r.t, r.view.Load(r.store))
}

// place is where the model says that a message lies.
func place(queue int32, off message.QueueOffset) entry.Location {
	return entry.Location{Position: message.Position(1000*int64(off+1) + int64(queue)), Size: int32(100 + off/3)}
}

// popped is an item for messages from an offset on.
func popped(queue int32, from, base message.QueueOffset, b uint64, next message.QueueOffset) entry.Popped {
	p := entry.Popped{Queue: queue, From: from, Next: next, Base: base, Bits: b}
	last := entry.Location{}
	for ; b != 0; b &= b - 1 {
		at := place(queue, base+message.QueueOffset(bits.TrailingZeros64(b)))
		p.Places = entry.AppendLocation(p.Places, last, at)
		last = at
	}
	return p
}

// held is what the model knows of a message that is out.
type held struct {
	first, popped, due int64
	ended              bool
}

type key struct {
	queue int32
	off   message.QueueOffset
}

// model is the same as the view, message by message.
type model struct {
	late map[key]int64 // receipts before this time are of a pop that was returned
	*rig
	rng  *rand.Rand
	now  int64
	out  map[key]*held
	pops []entry.Acked // as receipts name them
}

func (m *model) pop() {
	q := m.rng.Int32N(2)
	from, ok := m.at[q]
	if !ok {
		from = -1
	}
	base := max(from, 0) + message.QueueOffset(m.rng.IntN(3))
	b := m.rng.Uint64()>>m.rng.IntN(64) | 1
	next := base + message.QueueOffset(bits.Len64(b)+m.rng.IntN(3))
	wrong := m.rng.IntN(8) == 0
	if wrong {
		from += 7
	}
	hidden := m.rng.Int64N(100)
	m.fold(&entry.Pop{Group: "G", Topic: "T", Time: m.now, Invisible: hidden, Items: []entry.Popped{popped(q, from, base, b, next)}})
	if wrong {
		require.Equal(m.t, []Refusal{{"G", "T", q, m.now, from, 0, false}}, m.view.Refused())
		return
	}
	require.Empty(m.t, m.view.Refused())
	require.Equal(m.t, next, m.at[q])
	m.pops = append(m.pops, entry.Acked{Queue: q, Time: m.now, Base: base, Bits: b})
	for rest := b; rest != 0; rest &= rest - 1 {
		m.out[key{q, base + message.QueueOffset(bits.TrailingZeros64(rest))}] = &held{first: m.now, popped: m.now, due: m.now + hidden}
	}
}

func (m *model) ack() {
	if len(m.pops) == 0 {
		return
	}
	a := m.pops[m.rng.IntN(len(m.pops))]
	a.Bits &= m.rng.Uint64()
	a.Time += m.rng.Int64N(3) / 2 // sometimes another pop's
	m.fold(&entry.AckPops{Group: "G", Topic: "T", Items: []entry.Acked{a}})
	stay := uint64(0)
	for rest := a.Bits; rest != 0; rest &= rest - 1 {
		k := key{a.Queue, a.Base + message.QueueOffset(bits.TrailingZeros64(rest))}
		switch h := m.out[k]; {
		case h == nil && a.Time >= m.late[k]: // acknowledged before
		case h != nil && !h.ended && h.first <= a.Time && a.Time <= h.popped:
			delete(m.out, k)
		default:
			stay |= rest & -rest
		}
	}
	if stay == 0 {
		require.Empty(m.t, m.view.Refused())
	} else {
		require.Equal(m.t, []Refusal{{"G", "T", a.Queue, a.Time, a.Base, stay, false}}, m.view.Refused())
	}
}

func (m *model) hide() {
	for k, h := range m.out {
		if h.ended {
			continue
		}
		c := &entry.HidePop{Group: "G", Topic: "T", Queue: k.queue, Offset: k.off, Was: h.popped, Time: m.now, Invisible: m.rng.Int64N(100)}
		m.fold(c)
		require.Empty(m.t, m.view.Refused())
		h.popped, h.due = m.now, m.now+c.Invisible
		m.pops = append(m.pops, entry.Acked{Queue: k.queue, Time: m.now, Base: k.off, Bits: 1})
		return
	}
}

func (m *model) end() {
	before := m.now - m.rng.Int64N(20)
	back := max(m.rng.Int64N(100)-80, 0)
	m.fold(&entry.EndPops{Before: before, Back: back})
	for _, h := range m.out {
		if !h.ended {
			h.due -= back
			h.ended = h.due < before
		}
	}
}

func (m *model) giveBack() {
	for _, e := range m.view.Ended(nil, 1+m.rng.IntN(20)) {
		m.fold(&entry.ReturnPops{Group: e.Group, Topic: e.Topic, Items: []entry.Acked{{Queue: e.Queue, Base: e.Offset, Bits: 1}}})
		k := key{e.Queue, e.Offset}
		m.late[k] = m.out[k].popped + 1
		delete(m.out, k)
	}
}

func (m *model) reset() {
	q := m.rng.Int32N(2)
	to := message.QueueOffset(m.rng.Int64N(int64(m.at[q]) + 1))
	m.fold(&entry.ResetOffsets{Group: "G", Topic: "T", Items: []entry.QueueAt{{Queue: q, Offset: to}}, Actor: "admin"})
	m.at[q] = to
	for k := range m.out {
		if k.queue == q {
			delete(m.out, k)
		}
	}
}

// check compares everything.
func (m *model) check() {
	next, some := int64(0), false
	ended := map[key]bool{}
	of := [2]int{}
	for k, h := range m.out {
		of[k.queue]++
		want := LeaseActive
		if h.ended {
			ended[k], want = true, LeaseExpired
		} else if !some || h.due < next {
			next, some = h.due, true
		}
		require.Equal(m.t, want, m.view.LeaseState([]byte("G"), []byte("T"), k.queue, k.off, h.popped), "%+v %+v", k, h)
	}
	require.Equal(m.t, len(m.out), m.view.Len())
	due, ok := m.view.Next()
	require.Equal(m.t, some, ok)
	require.Equal(m.t, next, due)
	for _, e := range m.view.Ended(nil, 1<<30) {
		k := key{e.Queue, e.Offset}
		require.True(m.t, ended[k], "%+v", e)
		require.Equal(m.t, place(e.Queue, e.Offset), e.Place)
		require.Equal(m.t, m.out[k].first, e.Popped)
		delete(ended, k)
	}
	require.Empty(m.t, ended)
	for q, n := range of {
		require.Equal(m.t, n, m.view.Out([]byte("G"), []byte("T"), int32(q)))
	}
}

// The view says the same as a list of messages, whatever happens, also over checkpoints.
func TestTheViewIsAListOfMessages(t *testing.T) {
	for seed := range uint64(20) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := &model{late: map[key]int64{}, rig: newRig(t), rng: rand.New(rand.NewPCG(seed, 8)), now: 1 << 40, out: map[key]*held{}}
			for range 400 {
				m.now += m.rng.Int64N(10)
				switch m.rng.IntN(12) {
				case 0, 1, 2:
					m.pop()
				case 3, 4, 5, 6:
					m.ack()
				case 7:
					m.hide()
				case 8:
					m.end()
				case 9:
					m.giveBack()
				case 10:
					if m.rng.IntN(10) == 0 {
						m.reset()
					}
				case 11:
					m.reload()
					clear(m.late)
				}
				m.check()
			}
		})
	}
}

// A queue that is popped in order gives nothing more until everything is acknowledged, or its time is over; then it gives the rest again.
func TestInOrder(t *testing.T) {
	r := newRig(t)
	pop := func(time int64, attempt string, count int32, items ...entry.Popped) bool {
		r.fold(&entry.Pop{Group: "G", Topic: "T", Time: time, Invisible: 100, Order: true, Attempt: attempt, Count: count, Items: items})
		return len(r.view.Refused()) == 0
	}
	ack := func(time int64, off message.QueueOffset) bool {
		r.fold(&entry.AckPops{Group: "G", Topic: "T", Items: []entry.Acked{{Queue: 1, Time: time, Base: off, Bits: 1}}})
		return len(r.view.Refused()) == 0
	}
	require.True(t, pop(1000, "a", 0, popped(1, -1, 5, 0b1011, 9)))
	require.Equal(t, message.QueueOffset(5), r.at[1])
	require.False(t, pop(1050, "b", 0, popped(1, 5, 9, 1, 10)), "the next ones")
	require.False(t, pop(1050, "b", 1, popped(1, 5, 5, 0b1011, 9)), "the same, too early")
	require.True(t, pop(1060, "a", 0, popped(1, 5, 5, 0b1011, 9)), "the request again")
	r.reload()
	require.True(t, ack(1000, 6), "the first answer, which arrived after all")
	require.False(t, ack(999, 5))
	o, ok := r.view.InOrder([]byte("G"), []byte("T"), 1)
	require.True(t, ok)
	require.Equal(t, InOrder{Base: 5, Next: 9, Left: 0b1001, Until: 1160, Attempt: "a", Time: 1060}, o)
	require.Equal(t, []entry.Location{place(1, 5), place(1, 8)}, r.view.Locations(nil, []byte("G"), []byte("T"), 1))

	r.fold(&entry.HidePop{Group: "G", Topic: "T", Queue: 1, Offset: 8, Was: 1060, Time: 1060, Invisible: 500})
	require.Empty(t, r.view.Refused())
	require.False(t, pop(1200, "c", 1, popped(1, 5, 5, 0b1001, 9)), "one has more time")
	require.True(t, pop(1561, "c", 1, popped(1, 5, 5, 0b1001, 9)))
	require.False(t, ack(1060, 5), "of a pop that is over")
	r.reload()
	require.True(t, ack(1561, 8))
	require.Equal(t, message.QueueOffset(5), r.at[1])
	require.True(t, ack(1561, 5))
	require.Equal(t, message.QueueOffset(9), r.at[1])
	require.True(t, pop(1570, "c", 0, popped(1, 9, 9, 1, 10)))
	r.fold(&entry.DeleteTopic{Name: "T"})
	_, ok = r.view.InOrder([]byte("G"), []byte("T"), 1)
	require.False(t, ok)
}

// Records that retention takes are kept while any group has them, and released by the last one.
func TestRecordsAreKeptWhileTheyAreOut(t *testing.T) {
	r := newRig(t)
	needed := func() (list []message.Position) {
		next, err := r.view.Needed(r.store.Reader, 0, 1<<40, func(pos message.Position, size int32) error {
			require.Positive(t, size)
			list = append(list, pos)
			return nil
		})
		require.NoError(t, err)
		require.Equal(t, message.Position(1<<40), next)
		slices.Sort(list)
		return list
	}
	kept := func() (list []message.Position) {
		for off := range message.QueueOffset(9) {
			_, found, err := r.store.Kept(nil, place(0, off).Position)
			require.NoError(t, err)
			if found {
				list = append(list, place(0, off).Position)
			}
		}
		return list
	}
	r.fold(&entry.Pop{Group: "G", Topic: "T", Time: 5, Invisible: 50, Items: []entry.Popped{popped(0, -1, 0, 0b111, 3)}})
	r.at[0] = -1
	r.fold(&entry.Pop{Group: "H", Topic: "T", Time: 5, Invisible: 50, Order: true, Items: []entry.Popped{popped(0, -1, 1, 0b11, 3)}})
	r.fold(&entry.AckPops{Group: "G", Topic: "T", Items: []entry.Acked{{Time: 5, Base: 0, Bits: 1}}})
	r.fold(&entry.DropLog{Before: place(0, 8).Position})
	r.reload()
	one, two := place(0, 1).Position, place(0, 2).Position
	require.Equal(t, []message.Position{one, one, two, two}, needed())
	b := r.store.NewBatch()
	b.Keep(one, []byte("1"))
	b.Keep(two, []byte("2"))
	require.NoError(t, r.store.CommitKept(b, place(0, 8).Position))

	r.fold(&entry.HidePop{Group: "G", Topic: "T", Offset: 1, Was: 5, Time: 9, Invisible: 9})
	r.fold(&entry.AckPops{Group: "G", Topic: "T", Items: []entry.Acked{{Time: 5, Base: 2, Bits: 1}}})
	r.reload()
	require.Equal(t, []message.Position{one, two}, kept(), "H has both")
	r.fold(&entry.AckPops{Group: "H", Topic: "T", Items: []entry.Acked{{Time: 5, Base: 1, Bits: 3}}})
	r.reload()
	require.Equal(t, []message.Position{one}, kept(), "G has it")
	require.Equal(t, []message.Position{one}, needed())
	r.fold(&entry.DeleteGroup{Name: "G", CleanOffsets: true})
	r.reload()
	require.Empty(t, kept())
}

func TestARecordIsReleasedWhenRetentionComesDuringACheckpoint(t *testing.T) {
	r, pos := newRig(t), place(0, 0).Position
	r.fold(&entry.Pop{Group: "G", Topic: "T", Time: 5, Invisible: 50, Items: []entry.Popped{popped(0, -1, 0, 1, 1)}})
	r.reload()
	r.fold(&entry.AckPops{Group: "G", Topic: "T", Items: []entry.Acked{{Time: 5, Bits: 1}}})
	require.Empty(t, r.view.unneeded())
	r.fold(&entry.DropLog{Before: pos + 1})
	require.Contains(t, r.view.unneeded(), pos)
	require.Empty(t, r.view.unneeded())
}

func TestModes(t *testing.T) {
	r := newRig(t)
	for _, topic := range []string{"A", "B", "C"} {
		r.fold(&entry.PopMode{Group: "G", Topic: topic, Pop: true, Share: 3})
	}
	r.fold(&entry.PopMode{Group: "G", Topic: "B", Share: -1})
	r.reload()
	r.fold(&entry.DeleteTopic{Name: "C"})
	r.reload()
	got := map[string]Mode{}
	r.view.Modes(func(group, topic string, m Mode) { got[group+topic] = m })
	require.Equal(t, map[string]Mode{"GA": {true, 3}, "GB": {false, -1}}, got)
	r.fold(&entry.DeleteGroup{Name: "G"})
	r.reload()
	_, ok := r.view.Mode("G", "A")
	require.False(t, ok)
}

func TestDeletedOffsetsTakeTheirPopsAndLeaveTheMode(t *testing.T) {
	r := newRig(t)
	r.fold(&entry.PopMode{Group: "G", Topic: "T", Pop: true})
	for _, topic := range []string{"T", "U"} {
		clear(r.at)
		items := []entry.Popped{popped(0, -1, 0, 1, 1)}
		r.fold(&entry.Pop{Group: "G", Topic: topic, Time: 5, Invisible: 9, Items: items})
	}
	r.reload()
	r.fold(&entry.DeleteOffsets{Group: "G", Topic: "T"})
	r.reload()
	require.Equal(t, []int{0, 1}, []int{r.view.Out([]byte("G"), []byte("T"), 0), r.view.Out([]byte("G"), []byte("U"), 0)})
	require.Equal(t, 1, r.view.ModeCount())
}

// What the store has is checked, whatever it is.
func FuzzLoad(f *testing.F) {
	r := newRig(f)
	r.fold(&entry.Pop{Group: "G", Topic: "T", Time: 5, Invisible: 5, Items: []entry.Popped{popped(0, -1, 5, 0b1011, 9)}})
	r.fold(&entry.HidePop{Group: "G", Topic: "T", Offset: 6, Was: 5, Time: 6, Invisible: 7})
	r.fold(&entry.Pop{Group: "G", Topic: "T", Time: 5, Order: true, Attempt: "a", Items: []entry.Popped{popped(1, -1, 5, 0b1011, 9)}})
	r.fold(&entry.PopFIFO{Group: "G", Topic: "T", Queue: 2, From: -1, Next: 3, Read: queued(0, 7, 7, 8), Leased: []message.QueueOffset{0}, Attempt: "a"})
	for _, q := range r.view.dirty {
		f.Add(q.value())
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		v := New(offsets{})
		q := v.table([]byte("G"), []byte("T")).of(v, 0)
		if q.load(b) != nil {
			return
		}
		v.Ended(nil, 100)
		v.Locations(nil, []byte("G"), []byte("T"), 0)
		v.unneeded()
		q.fifo.Leased([]byte("a"))
		q.fifo.rewind(0)
	})
}

// One pop of 32 messages and their acknowledgement.
func BenchmarkFold(b *testing.B) {
	r := newRig(b)
	pop := entry.Pop{Group: "G", Topic: "T", Invisible: 60_000, Items: make([]entry.Popped, 1)}
	ack := entry.AckPops{Group: "G", Topic: "T", Items: make([]entry.Acked, 1)}
	var first, second []byte
	from := message.QueueOffset(-1)
	locations := popped(0, 0, 0, 1<<32-1, 0).Places
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		base := message.QueueOffset(i) * 32
		pop.Time = int64(i)
		pop.Items[0] = entry.Popped{From: from, Next: base + 32, Base: base, Bits: 1<<32 - 1, Places: locations}
		ack.Items[0] = entry.Acked{Time: int64(i), Base: base, Bits: 1<<32 - 1}
		first, second = pop.AppendBody(first[:0]), ack.AppendBody(second[:0])
		if err := r.view.FoldCommand(shard.At{Index: uint64(i)}, entry.Raw{Kind: entry.KindPop, Body: first}); err != nil {
			b.Fatal(err)
		}
		if err := r.view.FoldCommand(shard.At{Index: uint64(i)}, entry.Raw{Kind: entry.KindAckPops, Body: second}); err != nil {
			b.Fatal(err)
		}
		from = base + 32
	}
	require.Zero(b, r.view.Len())
}
