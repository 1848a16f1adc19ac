package timer

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

func record(topic, properties string) []byte {
	return message.AppendRecord(nil, &message.Record{Topic: []byte(topic), Body: []byte("x"), Properties: []byte(properties)})
}

func (v *View) park(t testing.TB, pos message.Position, due int64) {
	t.Helper()
	counts, err := shard.FoldBytes(v, shard.At{Position: pos}, record(message.TopicTimer, fmt.Sprintf("TIMER_OUT_MS\x01%d\x02", due)))
	require.NoError(t, err)
	require.True(t, counts)
}

func (v *View) finish(t testing.TB, p SortKey) {
	t.Helper()
	c := &entry.TimerDone{Parked: p.Position, Due: p.Due}
	require.NoError(t, v.FoldCommand(shard.At{}, entry.Raw{Kind: c.Kind(), Body: c.AppendBody(nil)}))
}

// at is a clock that stands.
func at(now int64) func() int64 { return func() int64 { return now } }

func keys(ps []Parked) []SortKey {
	out := []SortKey{}
	for _, p := range ps {
		out = append(out, p.SortKey)
	}
	return out
}

// pending is everything that is pending, found in steps.
func (v *View) pending(t testing.TB, limit int) []SortKey {
	t.Helper()
	out := []SortKey{}
	m := v.Now()
	for at := (SortKey{}); at != end; {
		list, next, err := m.From(at, limit)
		require.NoError(t, err)
		at, out = next, append(out, keys(list)...)
	}
	require.NoError(t, m.Close())
	return out
}

func openStore(t testing.TB) *kv.Store {
	t.Helper()
	s, err := kv.Open(vfs.NewMem(), "views", slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

func load(t testing.TB, s *kv.Store) *View {
	t.Helper()
	v := New()
	require.NoError(t, v.Load(s))
	return v
}

func save(t testing.TB, s *kv.Store, write func(*kv.Batch)) {
	t.Helper()
	b := s.NewBatch()
	write(b)
	require.NoError(t, s.Commit(b, kv.Applied{Position: 1, Index: 1, Term: 1}))
}

func checkpoint(t testing.TB, s *kv.Store, v *View) {
	t.Helper()
	write, done := v.Checkpoint()
	save(t, s, write)
	done()
}

func TestOnlyWhatIsParkedIsPending(t *testing.T) {
	v := load(t, openStore(t))
	for topic, props := range map[string]string{
		"T": "TIMER_OUT_MS\x015\x02", message.TopicTimer: "KEYS\x01k\x02", message.TopicSchedule: "TIMER_OUT_MS\x01soon\x02",
	} {
		counts, err := shard.FoldBytes(v, shard.At{Position: 1}, record(topic, props))
		require.NoError(t, err)
		require.True(t, counts, "what it does with a record is no reason for others not to count it")
	}
	require.Zero(t, v.Len())
	_, err := shard.FoldBytes(v, shard.At{}, []byte("no record"))
	require.Error(t, err)
	_, err = shard.FoldBytes(v, shard.At{Position: 7}, record(message.TopicSchedule, "TIMER_OUT_MS\x015\x02"))
	require.NoError(t, err)
	require.Equal(t, 1, v.Len())
	require.Equal(t, []SortKey{{5, 7}}, v.pending(t, 10))
}

// Parking and finishing at random, with checkpoints during which folding goes on, and restarts: what is pending is what a
// simple list says, in order, whoever looks, and an agenda with little room gives all of it, each once.
func TestTimersAreWhatASimpleListSays(t *testing.T) {
	for seed := range uint64(20) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { play(t, rand.New(rand.NewPCG(seed, 5))) })
	}
}

// player parks and finishes messages and keeps a simple list of them.
type player struct {
	t       *testing.T
	rng     *rand.Rand
	store   *kv.Store
	v       *View
	a       *Agenda
	pos     message.Position
	now     int64
	pending []SortKey // in order
}

func play(t *testing.T, rng *rand.Rand) {
	p := &player{t: t, rng: rng, store: openStore(t), pending: []SortKey{}}
	p.v = load(t, p.store)
	p.lead()
	for range 400 {
		p.step()
		require.Equal(t, len(p.pending), p.v.Len())
		if rng.IntN(10) == 0 {
			require.Equal(t, p.pending, p.v.pending(t, 1+rng.IntN(30)))
			p.look()
		}
	}
	for p.now = 1 << 40; len(p.pending) > 0; {
		p.deliver(7)
	}
	require.NoError(t, p.a.At(at(p.now)))
	require.Empty(t, p.a.Take(nil, 1, 1))
}

func (p *player) lead() {
	p.a = NewAgenda(p.v, &sync.RWMutex{})
	p.a.low, p.a.high = 5, 20
}

func (p *player) park() {
	p.pos++
	one := SortKey{p.now + int64(p.rng.IntN(100)), p.pos}
	p.v.park(p.t, one.Position, one.Due)
	i, _ := slices.BinarySearchFunc(p.pending, one, SortKey.compare)
	p.pending = slices.Insert(p.pending, i, one)
}

func (p *player) end(one SortKey) {
	i, found := slices.BinarySearchFunc(p.pending, one, SortKey.compare)
	require.True(p.t, found, "%v ended before", one)
	p.pending = slices.Delete(p.pending, i, i+1)
	p.v.finish(p.t, one)
}

// deliver delivers up to n messages that are due, but for some that it puts back.
func (p *player) deliver(n int) {
	require.NoError(p.t, p.a.At(at(p.now)))
	taken := p.a.Take(nil, n, 1<<30)
	want := []SortKey{}
	for _, one := range p.pending[:min(n, len(p.pending))] {
		if one.Due <= p.now {
			want = append(want, one)
		}
	}
	require.Equal(p.t, want[:len(taken)], keys(taken), "the earliest first")
	require.True(p.t, len(taken) > 0 || len(want) == 0 || p.a.Sleep(1<<50) <= p.now, "there is more to do")
	for _, one := range taken {
		if p.rng.IntN(10) == 0 {
			p.a.Put([]Parked{one}, one.Due)
			continue
		}
		p.end(one.SortKey)
	}
}

func (p *player) step() {
	p.now += int64(p.rng.IntN(10))
	switch x := p.rng.IntN(100); {
	case x < 50:
		for range p.rng.IntN(12) {
			p.park()
		}
	case x < 80:
		p.deliver(1 + p.rng.IntN(10))
	case x < 85 && len(p.pending) > 0: // recalled
		one := p.pending[p.rng.IntN(len(p.pending))]
		p.end(one)
		p.a.Recalled(one)
	case x < 93:
		write, done := p.v.Checkpoint()
		if p.rng.IntN(2) == 0 {
			p.park()
			p.deliver(4)
		}
		save(p.t, p.store, write)
		p.look() // the store has it, and the view does not know yet
		p.deliver(4)
		done()
	case x < 96:
		checkpoint(p.t, p.store, p.v)
		p.v = load(p.t, p.store)
		p.lead()
	case x < 98:
		p.lead() // another term
	}
}

// look asks for some places.
func (p *player) look() {
	m := p.v.Now()
	defer func() { require.NoError(p.t, m.Close()) }()
	asked := []SortKey{{3, 1 << 40}}
	for range min(5, len(p.pending)) {
		one := p.pending[p.rng.IntN(len(p.pending))]
		asked = append(asked, one, SortKey{one.Due + 1, one.Position})
	}
	found, err := m.Pending(asked)
	require.NoError(p.t, err)
	for _, one := range asked {
		_, is := found[one]
		_, want := slices.BinarySearchFunc(p.pending, one, SortKey.compare)
		require.Equal(p.t, want, is)
	}
}

// What a view needs is told by its last checkpoint.
func TestRecordsOfPendingMessagesAreNeeded(t *testing.T) {
	s := openStore(t)
	v := load(t, s)
	for pos, due := range []int64{50, 20, 40, 10} {
		v.park(t, message.Position(pos), due)
	}
	checkpoint(t, s, v)
	needed := func(from, to message.Position) (out []message.Position, next message.Position) {
		next, err := v.Needed(s.Reader, from, to, func(pos message.Position, size int32) error {
			require.Positive(t, size)
			out = append(out, pos)
			return nil
		})
		require.NoError(t, err)
		slices.Sort(out)
		return out, next
	}
	out, next := needed(1, 3)
	require.Equal(t, []message.Position{1, 2}, out)
	require.Equal(t, message.Position(3), next)
	out, next = needed(4, 9)
	require.Empty(t, out)
	require.Negative(t, next)
	problem := fmt.Errorf("no")
	_, err := v.Needed(s.Reader, 0, 9, func(message.Position, int32) error { return problem })
	require.ErrorIs(t, err, problem)
}

func TestADamagedStoreIsAnError(t *testing.T) {
	s := openStore(t)
	save(t, s, func(b *kv.Batch) { b.Set([]byte("dshort"), nil) })
	m := load(t, s).Now()
	_, _, err := m.From(SortKey{}, 5)
	require.ErrorContains(t, err, "timer view")
	require.NoError(t, m.Close())
	save(t, s, func(b *kv.Batch) { b.Set([]byte("d"), []byte("1")) })
	require.ErrorContains(t, New().Load(s), "timer view")
}

// C203: the clock is set back by an hour, and later forward. Who waits for a time waits that long, and who waits for a
// moment until then; nobody is told to deliver anything early, and what is due in the gap comes at once.
func TestC203AClockThatIsSet(t *testing.T) {
	const hour = 3600_000
	v := load(t, openStore(t))
	a := NewAgenda(v, &sync.RWMutex{})
	now := int64(100 * hour)
	park := func(pos message.Position, props string, due int64) {
		_, err := shard.FoldBytes(v, shard.At{Position: pos, Time: now}, record(message.TopicTimer, fmt.Sprintf("%s\x02TIMER_OUT_MS\x01%d\x02", props, due)))
		require.NoError(t, err)
	}
	park(1, "TIMER_DELAY_SEC\x0110", now+10_000)
	park(2, "TIMER_DELIVER_MS\x01soon", now+10_000)
	due := func() []message.Position {
		require.NoError(t, a.At(at(now)))
		var out []message.Position
		for _, p := range a.Take(nil, 10, 1<<20) {
			v.finish(t, p.SortKey)
			out = append(out, p.Position)
		}
		return out
	}
	require.Empty(t, due())
	now -= hour
	require.Empty(t, due())
	now += 9_999
	require.Empty(t, due())
	now++
	require.Equal(t, []message.Position{1}, due())
	park(3, "TIMER_DELAY_SEC\x01600", now+600_000)
	require.Empty(t, due())
	now += hour
	require.Equal(t, []message.Position{3, 2}, due())
	require.Zero(t, v.Len())
}

// The agenda is told of what is parked while it sleeps only if that is due before it wakes.
func TestWhoSleepsIsWokenForWhatIsDueBefore(t *testing.T) {
	v := load(t, openStore(t))
	v.park(t, 1, 5)
	require.False(t, v.Woken(), "nobody has an agenda")
	a := NewAgenda(v, &sync.RWMutex{})
	require.NoError(t, a.At(at(1)))
	require.Equal(t, int64(5), a.Sleep(100))
	v.park(t, 2, 6)
	require.False(t, v.Woken())
	v.park(t, 3, 4)
	require.True(t, v.Woken())
	require.False(t, v.Woken())
	require.Equal(t, int64(4), a.Sleep(100))
	require.NoError(t, a.At(at(10)))
	require.Len(t, a.Take(nil, 10, 1<<20), 3)
	require.Equal(t, int64(100), a.Sleep(100))
	at, ok := a.Next()
	require.False(t, ok, at)
	require.Zero(t, a.Len())
}

func BenchmarkParkAndFinish(b *testing.B) {
	v := New()
	rec := record(message.TopicTimer, "TIMER_OUT_MS\x011234567890123\x02")
	pos := message.Position(0)
	var body []byte
	var r shard.Record
	_, err := r.Parse(rec)
	require.NoError(b, err)
	b.ReportAllocs()
	for b.Loop() {
		pos++
		if _, err := v.FoldRecord(shard.At{Position: pos, Size: int32(len(rec))}, &r); err != nil {
			b.Fatal(err)
		}
		c := entry.TimerDone{Parked: pos, Due: 1234567890123}
		body = c.AppendBody(body[:0])
		if err := v.FoldCommand(shard.At{}, entry.Raw{Kind: entry.KindTimerDone, Body: body}); err != nil {
			b.Fatal(err)
		}
		if pos%(1<<17) == 0 {
			v.young = changes{} // as a checkpoint does
		}
	}
}

// BenchmarkAgenda delivers what is pending in the store, as a leader does.
func BenchmarkAgenda(b *testing.B) {
	s := openStore(b)
	v := load(b, s)
	const n = 1 << 20
	for i := range n {
		v.young.made.add(Parked{SortKey: SortKey{int64(i * 7919 % n), message.Position(i)}, Size: 100, Delay: 0})
	}
	v.n = n
	checkpoint(b, s, v)
	b.ReportAllocs()
	b.ResetTimer()
	var a *Agenda
	var taken []Parked
	left := 0
	for b.Loop() {
		if left == 0 {
			a, left = NewAgenda(v, &sync.RWMutex{}), n
		}
		if len(taken) == 0 {
			if err := a.At(at(n)); err != nil {
				b.Fatal(err)
			}
			taken = a.Take(taken, 1024, 1<<30)
		}
		taken, left = taken[1:], left-1
	}
}

// slowState is a lock that takes long to get: meanwhile time passes, and something happens.
type slowState struct{ meanwhile func() }

func (s slowState) RLock()   { s.meanwhile() }
func (s slowState) RUnlock() {}

// What is parked while the agenda is at work, however long that takes, is not early: it is not taken for something from before the
// clock was set back.
func TestWhatIsParkedWhileTheAgendaWorksIsNotEarly(t *testing.T) {
	v := load(t, openStore(t))
	now, busy := int64(1_000_000), false
	a := NewAgenda(v, slowState{func() {
		if busy {
			now += 600
			_, err := shard.FoldBytes(v, shard.At{Position: message.Position(now), Time: now}, record(message.TopicTimer, fmt.Sprintf("TIMER_DELAY_MS\x01100\x02TIMER_OUT_MS\x01%d\x02", now+100)))
			require.NoError(t, err)
		}
	}})
	for range 5 {
		busy = true
		require.NoError(t, a.At(func() int64 { return now }))
		busy = false
		require.NotEmpty(t, a.next)
		for _, it := range a.next {
			require.Equal(t, it.Due, it.at)
		}
	}
}

// The clock is set back for a moment, and is right again: who waits for a time still waits that long.
func TestAClockThatIsSetBackForAMomentMakesNothingEarly(t *testing.T) {
	const hour = 3600_000
	v := load(t, openStore(t))
	a := NewAgenda(v, &sync.RWMutex{})
	now := int64(100 * hour)
	_, err := shard.FoldBytes(v, shard.At{Position: 1, Time: now}, record(message.TopicTimer, fmt.Sprintf("TIMER_DELAY_SEC\x013600\x02TIMER_OUT_MS\x01%d\x02", now+hour)))
	require.NoError(t, err)
	for _, step := range []int64{0, -2 * hour, 2 * hour, 59 * 60_000} {
		now += step
		require.NoError(t, a.At(at(now)))
		require.Empty(t, a.Take(nil, 10, 1<<20), "%d ms later", step)
	}
	now += 60_000
	require.NoError(t, a.At(at(now)))
	require.Len(t, a.Take(nil, 10, 1<<20), 1)
}

// The same when the clock is right again between two readings of one At.
func TestAClockThatReturnsWhileTheAgendaWorksMakesNothingEarly(t *testing.T) {
	const hour, right = 3600_000, 100 * 3600_000
	v := load(t, openStore(t))
	a := NewAgenda(v, &sync.RWMutex{})
	park := func(pos message.Position) {
		_, err := shard.FoldBytes(v, shard.At{Position: pos, Time: right}, record(message.TopicTimer, fmt.Sprintf("TIMER_DELAY_SEC\x013600\x02TIMER_OUT_MS\x01%d\x02", right+hour)))
		require.NoError(t, err)
	}
	park(1)
	require.NoError(t, a.At(at(right)))
	require.NoError(t, a.At(at(right-2*hour)))
	park(2)
	now := int64(right - 2*hour)
	require.NoError(t, a.At(func() (was int64) { was, now = now, right; return was }))
	require.Empty(t, a.Take(nil, 10, 1<<20))
	require.NoError(t, a.At(at(right+hour-1)))
	require.Empty(t, a.Take(nil, 10, 1<<20))
	require.NoError(t, a.At(at(right+hour)))
	require.Len(t, a.Take(nil, 10, 1<<20), 2)
}

// The same when the clock is behind from the start, until a time server sets it.
func TestAClockThatIsBehindAtTheStartMakesNothingEarly(t *testing.T) {
	const hour, right = 3600_000, 100 * 3600_000
	v := load(t, openStore(t))
	_, err := shard.FoldBytes(v, shard.At{Position: 1, Time: right}, record(message.TopicTimer, fmt.Sprintf("TIMER_DELAY_SEC\x013600\x02TIMER_OUT_MS\x01%d\x02", right+hour)))
	require.NoError(t, err)
	a := NewAgenda(v, &sync.RWMutex{})
	for _, now := range []int64{right - 2*hour, right, right + hour - 1} {
		require.NoError(t, a.At(at(now)))
		require.Empty(t, a.Take(nil, 10, 1<<20))
	}
	require.NoError(t, a.At(at(right+hour)))
	require.Len(t, a.Take(nil, 10, 1<<20), 1)
}
