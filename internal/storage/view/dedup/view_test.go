package dedup

import (
	"encoding/binary"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

func fold(t testing.TB, v *View, c entry.Command) {
	t.Helper()
	require.NoError(t, v.FoldCommand(shard.At{Time: 1}, entry.Raw{Kind: c.Kind(), Body: c.AppendBody(nil)}))
}

func putTopic(name string, attributes ...string) *entry.PutTopic {
	t := entry.Topic{Name: name, ReadQueues: 4, WriteQueues: 4, Perm: 6, Attributes: map[string]string{}}
	for i := 0; i < len(attributes); i += 2 {
		t.Attributes[attributes[i]] = attributes[i+1]
	}
	return &entry.PutTopic{Topic: t}
}

// viewWith is a view with a window of 1,000 messages and a minute for topic T.
func viewWith(t testing.TB) (*View, *Window) {
	v := New()
	fold(t, v, putTopic("T", AttributeMode, "unique-key", AttributeTime, "1m", AttributeCount, "1000"))
	return v, v.Of([]byte("T"))
}

func openStore(t *testing.T) *kv.Store {
	t.Helper()
	s, err := kv.Open(vfs.NewMem(), "views", slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

func checkpoint(t *testing.T, s *kv.Store, v *View) {
	t.Helper()
	write, done := v.Checkpoint()
	b := s.NewBatch()
	write(b)
	require.NoError(t, s.Commit(b, kv.Applied{Position: 1, Index: 1, Term: 1}))
	done()
}

func load(t *testing.T, s *kv.Store) *View {
	t.Helper()
	v := New()
	require.NoError(t, v.Load(s))
	return v
}

// find is what is stored in a window under a hash.
func find(w *Window, hash uint64) []message.Position {
	var places []message.Position
	for _, a := range w.Find(nil, hash, 1) {
		places = append(places, a.Position)
	}
	return places
}

func record(topic, properties string, change func(*message.Record)) []byte {
	r := message.Record{Topic: []byte(topic), Body: []byte("x"), Properties: []byte(properties), QueueID: 3, QueueOffset: 7, Position: 99, StoreTime: 1000}
	if change != nil {
		change(&r)
	}
	return message.AppendRecord(nil, &r)
}

func TestSettingsOfATopic(t *testing.T) {
	for text, want := range map[string]Settings{
		"":                 {Time: DefaultTime, Count: DefaultCount},
		"off":              {Time: DefaultTime, Count: DefaultCount},
		"unique-key":       {On: true, Property: "UNIQ_KEY", Time: DefaultTime, Count: DefaultCount},
		"key:ORDER_ID":     {On: true, Property: "ORDER_ID", Time: DefaultTime, Count: DefaultCount},
		"key:":             {},
		"key:a\x01b":       {},
		"on":               {},
		"key:" + long(256): {},
	} {
		got, err := ParseSettings(map[string]string{AttributeMode: text})
		require.Equal(t, want, got, text)
		require.Equal(t, want.Time == 0, err != nil, text)
		if err != nil {
			require.ErrorContains(t, err, "dedup")
			require.ErrorContains(t, err, "unique-key or key:PROPERTY")
		}
	}
	s, err := ParseSettings(map[string]string{AttributeMode: "unique-key", AttributeTime: "90s", AttributeCount: "5000"})
	require.NoError(t, err)
	require.Equal(t, Settings{On: true, Property: "UNIQ_KEY", Time: 90 * time.Second, Count: 5000}, s)
	for _, text := range []string{"", "10", "999ms", "169h", "x"} {
		_, err := ParseSettings(map[string]string{AttributeTime: text})
		require.ErrorContains(t, err, AttributeTime)
	}
	for _, text := range []string{"", "999", "16777217", "x"} {
		_, err := ParseSettings(map[string]string{AttributeCount: text})
		require.ErrorContains(t, err, AttributeCount)
	}
}

func long(n int) string { return string(slices.Repeat([]byte("x"), n)) }

// The window finds what a plain list would find, while messages come and go.
func TestAWindowFindsWhatAListWouldFind(t *testing.T) {
	for seed := range uint64(4) {
		rng := rand.New(rand.NewPCG(seed, 1))
		v, w := viewWith(t)
		type entryOf struct {
			hash uint64
			pos  message.Position
		}
		var list []entryOf
		at := shard.At{Time: 1}
		for i := range 6000 {
			at.Time += rng.Int64N(100)
			if rng.IntN(500) == 0 {
				at.Time += 70_000 // longer than the window
			}
			at.Position += message.Position(1 + rng.Int64N(200))
			hash := rng.Uint64N(2000) * 0x9E3779B97F4A7C15 // repeats
			if rng.IntN(4) == 0 {
				hash = hash>>57<<57 | 5 // all alike but for where they are kept
			}
			w.append(hash, at, -1)
			list = append(list, entryOf{hash, at.Position})
			if i == 3000 {
				fold(t, v, &entry.DropLog{Before: at.Position - 5000})
			}
			first := int(max(w.first, w.end-1000))
			var want []message.Position
			for _, e := range list[first:] {
				if e.hash == hash && e.pos >= w.start {
					want = append(want, e.pos)
				}
			}
			got := find(w, hash)
			if len(want) > maxAlike {
				require.Subset(t, want, got)
				require.Len(t, got, maxAlike)
			} else if len(find(w, hash)) < maxAlike { // long chains of alike hashes are cut
				require.ElementsMatch(t, want, got)
			}
		}
		require.LessOrEqual(t, w.Len(), 1000)
	}
}

// Messages on their way are found as those that are folded are, whatever becomes of them.
func TestWhatIsOnItsWayIsFoundToo(t *testing.T) {
	for seed := range uint64(4) {
		rng := rand.New(rand.NewPCG(seed, 2))
		v, w := viewWith(t)
		var folded, coming []uint64
		term, at := uint64(1), shard.At{Time: 1}
		for range 8_000 {
			at.Position++
			switch n := rng.IntN(100); {
			case n < 48:
				hash := mixed(rng.IntN(3000))
				w.enter(hash, term, nil, int32(len(coming)))
				coming = append(coming, hash)
			case n < 90 && len(coming) > 0:
				w.append(coming[0], at, w.arrivals.take(term))
				folded, coming = append(folded, coming[0]), coming[1:]
			case n < 92 && len(coming) > 0:
				w.arrivals.take(term)
				coming = coming[1:]
			case n < 94 && len(coming) > 0:
				w.withdraw()
				coming = coming[:len(coming)-1]
			case n < 95: // folded by name
				hash := mixed(rng.IntN(3000))
				w.append(hash, at, -1)
				folded = append(folded, hash)
			case n == 95 && rng.IntN(40) == 0: // they are lost with their leader
				term, coming = term+1, nil
			case n == 96 && rng.IntN(20) == 0:
				fold(t, v, putTopic("T", AttributeMode, "unique-key", AttributeTime, "1m", AttributeCount, fmt.Sprint(1000+rng.IntN(3)*1000)))
			}
			for range 2 {
				hash := mixed(rng.IntN(3000))
				want := [2]int{0, count(coming, hash)}
				want[0] = count(folded[max(0, len(folded)-w.settings.Count, int(w.first)):], hash)
				var got [2]int
				for _, a := range w.Find(nil, hash, term) {
					if a.Position == 0 {
						got[1]++
					} else {
						got[0]++
					}
				}
				require.Equal(t, want, got)
			}
		}
	}
}

func count(list []uint64, hash uint64) (n int) {
	for _, h := range list {
		if h == hash {
			n++
		}
	}
	return n
}

// Keys with equal hashes on purpose make no search long: those beyond a limit are not found.
func TestEqualHashesMakeNoSearchLong(t *testing.T) {
	_, w := viewWith(t)
	for i := range 1000 {
		w.append(42, shard.At{Position: message.Position(i), Time: 1}, -1)
	}
	require.Len(t, find(w, 42), maxAlike)
	blocks := 0
	w.index.each(42, func(int64) bool { blocks++; return true })
	require.Equal(t, lineSlots, blocks)
	wide := newIndex(1000)
	wide.span(0, 999)
	for block := range int64(1000) {
		require.Equal(t, block < maxLines*lineSlots, wide.add(42, block))
	}
	w.forget(1<<40, 1000)
	require.Empty(t, find(w, 42))
}

func TestWhatCounts(t *testing.T) {
	for name, c := range map[string]struct {
		record []byte
		counts bool
	}{
		"sent":              {record("T", "UNIQ_KEY\x01k\x02", nil), true},
		"of another topic":  {record("U", "UNIQ_KEY\x01k\x02", nil), false},
		"without a key":     {record("T", "KEYS\x01k\x02", nil), false},
		"delayed":           {record(message.TopicSchedule, "UNIQ_KEY\x01k\x02REAL_TOPIC\x01T\x02REAL_QID\x015\x02DELAY\x013\x02", nil), true},
		"timed":             {record(message.TopicTimer, "UNIQ_KEY\x01k\x02REAL_TOPIC\x01T\x02REAL_QID\x015\x02TIMER_OUT_MS\x0199\x02", nil), true},
		"delivered (level)": {record("T", "UNIQ_KEY\x01k\x02DELAY\x013\x02", nil), false},
		"delivered (timer)": {record("T", "UNIQ_KEY\x01k\x02TIMER_OUT_MS\x0199\x02", nil), false},
		"half":              {record(message.TopicHalf, "UNIQ_KEY\x01k\x02REAL_TOPIC\x01T\x02", nil), false},
		"committed":         {record("T", "UNIQ_KEY\x01k\x02", func(r *message.Record) { r.PreparedOffset = 5 }), true},
		"tried again":       {record("T", "UNIQ_KEY\x01k\x02", func(r *message.Record) { r.ReconsumeTimes = 1 }), false},
	} {
		t.Run(name, func(t *testing.T) {
			v, w := viewWith(t)
			ok, err := shard.FoldBytes(v, shard.At{Position: 99, Time: 1000}, c.record)
			require.NoError(t, err)
			require.True(t, ok)
			if !c.counts {
				require.Zero(t, w.Len())
				return
			}
			require.Equal(t, []message.Position{99}, find(w, Hash([]byte("k"))))
			first, ok := w.matchLive(c.record, []byte("k"), 1000+59_999)
			require.True(t, ok)
			queue := int32(3)
			if name == "delayed" || name == "timed" {
				queue = 5
			}
			require.Equal(t, shard.Location{Position: 99, Offset: 7, Queue: queue}, first)
			_, ok = w.matchLive(c.record, []byte("k"), 1000+60_000)
			require.False(t, ok, "it was too long ago")
			_, ok = w.matchLive(c.record, []byte("l"), 1000)
			require.False(t, ok, "it is another key")
			_, ok = w.matchLive(c.record[:20], []byte("k"), 1000)
			require.False(t, ok)
		})
	}
	v, _ := viewWith(t)
	_, err := shard.FoldBytes(v, shard.At{}, []byte{1})
	require.Error(t, err)
}

func TestWindowsComeAndGoWithTheAttribute(t *testing.T) {
	v, w := viewWith(t)
	epoch := v.Epoch()
	w.append(1, shard.At{Position: 5, Time: 1}, -1)
	fold(t, v, putTopic("T", AttributeMode, "unique-key", AttributeTime, "2m", AttributeCount, "2000"))
	require.Same(t, w, v.Of([]byte("T")), "another size is the same window")
	require.Equal(t, 2000, w.Limit())
	require.Equal(t, epoch, v.Epoch())
	fold(t, v, putTopic("T", AttributeMode, "key:ID"))
	require.NotSame(t, w, v.Of([]byte("T")))
	require.NotEqual(t, epoch, v.Epoch())
	require.Empty(t, find(w, 1))
	require.Equal(t, "ID", v.Of([]byte("T")).On())
	fold(t, v, putTopic("T", AttributeMode, "off"))
	require.Nil(t, v.Of([]byte("T")))
	fold(t, v, putTopic("T", AttributeMode, "unique-key"))
	fold(t, v, &entry.DeleteTopic{Name: "T"})
	require.Nil(t, v.Of([]byte("T")))
	fold(t, v, putTopic("T", AttributeMode, "something newer"))
	require.Nil(t, v.Of([]byte("T")))
	for _, k := range v.Commands() {
		require.Error(t, v.FoldCommand(shard.At{}, entry.Raw{Kind: k, Body: []byte{0xff}}))
	}
}

// Random changes with checkpoints in between, loaded after each: windows find the same.
func TestWindowsAreLoadedAsTheyWereFolded(t *testing.T) {
	s := openStore(t)
	v, rng := New(), rand.New(rand.NewPCG(3, 5))
	at := shard.At{Time: 1}
	for range 40 {
		for range rng.IntN(1500) {
			topic := fmt.Sprint("T", rng.IntN(3))
			switch rng.IntN(300) {
			case 0:
				fold(t, v, &entry.DeleteTopic{Name: topic})
			case 1:
				fold(t, v, putTopic(topic, AttributeMode, []string{"unique-key", "key:ID", "off"}[rng.IntN(3)], AttributeCount, fmt.Sprint(1000+rng.IntN(2)*1000), AttributeTime, "1m"))
			case 2:
				fold(t, v, &entry.DropLog{Before: at.Position - message.Position(rng.IntN(5000))})
			}
			at.Time += rng.Int64N(50) - 10
			at.Position += 10
			if w := v.Of([]byte(topic)); w != nil {
				w.append(rng.Uint64N(1000)<<54, at, -1)
			}
		}
		checkpoint(t, s, v)
		l := load(t, s)
		require.Equal(t, v.nextID, l.nextID)
		require.Equal(t, v.start, l.start)
		require.Len(t, l.windows, len(v.windows))
		for topic, w := range v.windows {
			o := l.windows[topic]
			require.Equal(t, w.settings, o.settings)
			require.Equal(t, []int64{w.first, w.end, w.behind}, []int64{o.first, o.end, o.behind})
			for number := w.first; number < w.end; number++ {
				require.Equal(t, w.at(number), o.at(number))
			}
			for h := range uint64(1000) {
				require.ElementsMatch(t, find(w, h<<54), find(o, h<<54))
			}
		}
		blocks := 0
		from := []byte{prefix, kindBlock}
		require.NoError(t, s.Scan(from, kv.PrefixEnd(from), func(_, _ []byte) bool { blocks++; return true }))
		want := 0
		for _, w := range v.windows {
			want += len(w.blocks)
		}
		require.Equal(t, want, blocks, "nothing is left of what is out")
		if rng.IntN(2) == 0 {
			v = l // goes on after a restart
		}
	}
}

func TestADamagedStoreIsAnError(t *testing.T) {
	row := func(id, first, end uint64) string {
		var b []byte
		for _, n := range []uint64{id, first, end, 1000, 1000} {
			b = binary.BigEndian.AppendUint64(b, n)
		}
		return string(b) + "ID"
	}
	for name, rows := range map[string]map[string]string{
		"counter":       {"un": "x"},
		"short row":     {"uwT": "x"},
		"odd row":       {"uwT": row(1, 5, 4)},
		"huge row":      {"uwT": row(1, 0, 1<<40)},
		"missing block": {"uwT": row(1, 0, 4)},
		"short block":   {"uwT": row(1, 0, 4), string(blockKey(1, 0)): string(make([]byte, 8+3*16))},
		"odd block":     {"uwT": row(1, 0, 4), string(blockKey(1, 0)): string(make([]byte, 9+4*16))},
	} {
		s := openStore(t)
		b := s.NewBatch()
		for k, value := range rows {
			b.Set([]byte(k), []byte(value))
		}
		require.NoError(t, s.Commit(b, kv.Applied{Position: 1, Index: 1, Term: 1}))
		require.ErrorContains(t, New().Load(s), "dedup view", name)
	}
}

func FuzzParse(f *testing.F) {
	f.Add(make([]byte, 8+16*3))
	f.Add(make([]byte, 44))
	f.Fuzz(func(t *testing.T, b []byte) {
		var bl block
		if n, err := bl.parse(b); err == nil {
			require.Equal(t, len(b), 8+16*n)
		}
		var w Window
		if w.parseRow(b) == nil {
			require.LessOrEqual(t, w.first, w.end)
		}
		_, _ = ParseSettings(map[string]string{AttributeMode: string(b), AttributeTime: string(b), AttributeCount: string(b)})
	})
}

// BenchmarkWindow is what a message costs in a full window: it is looked for, put there, and the oldest is forgotten.
func BenchmarkWindow(b *testing.B) {
	for _, count := range []int{1_000, 1_000_000} {
		b.Run(fmt.Sprint(count), func(b *testing.B) {
			v := New()
			fold(b, v, putTopic("T", AttributeMode, "unique-key", AttributeTime, "1h", AttributeCount, fmt.Sprint(count)))
			w := v.Of([]byte("T"))
			var alike []Alike
			var key [8]byte
			at := shard.At{Time: 1}
			once := func() {
				at.Position += 300
				binary.BigEndian.PutUint64(key[:], uint64(at.Position))
				hash := Hash(key[:])
				if alike = w.Find(alike[:0], hash, 1); len(alike) > 0 {
					b.Fatal("found")
				}
				w.enter(hash, 1, nil, 0)
				w.append(hash, at, w.arrivals.take(1))
			}
			for range 2 * count {
				once()
			}
			b.ReportAllocs()
			for b.Loop() {
				once()
			}
			messages, bytes, _ := v.Usage()
			b.ReportMetric(float64(bytes)/float64(messages), "bytes/message")
		})
	}
}

// A window whose messages are all out of it, and which is loaded so, goes on.
func TestAnEmptyWindowGoesOn(t *testing.T) {
	for _, n := range []int{5, blockItems, blockItems + 5} {
		s := openStore(t)
		v, w := viewWith(t)
		for i := range n {
			w.append(mixed(i), shard.At{Position: message.Position(i), Time: 1}, -1)
		}
		w.forget(1<<40, n)
		require.Zero(t, w.Len())
		checkpoint(t, s, v)
		for _, w := range []*Window{w, load(t, s).Of([]byte("T"))} {
			require.Empty(t, find(w, mixed(1)))
			for i := range 2000 {
				w.append(mixed(i), shard.At{Position: message.Position(n + i), Time: 2}, -1)
				require.Equal(t, []message.Position{message.Position(n + i)}, find(w, mixed(i)))
			}
		}
	}
}

func mixed(i int) uint64 { return Hash(binary.BigEndian.AppendUint64(nil, uint64(i))) }

func TestTheIndexGrowsWithItsWindow(t *testing.T) {
	const messages = 4 * smallIndex
	for name, arriving := range map[string]bool{"folded": false, "on their way": true} {
		t.Run(name, func(t *testing.T) {
			v := New()
			fold(t, v, putTopic("T", AttributeMode, "unique-key"))
			w := v.Of([]byte("T"))
			for i := range messages {
				if i == smallIndex/2 {
					_, bytes, _ := v.Usage()
					require.Less(t, bytes, 1<<20)
				}
				if arriving {
					w.enter(mixed(i), 1, nil, int32(i))
				} else {
					w.append(mixed(i), shard.At{Position: message.Position(i), Time: 1}, -1)
				}
			}
			for i := range messages {
				require.Len(t, w.Find(nil, mixed(i), 1), 1, "message %d", i)
			}
		})
	}
}
