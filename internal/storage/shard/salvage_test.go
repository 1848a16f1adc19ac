package shard_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// fives is the disk of a killed shard with 30 messages, five and a command in each entry.
type fives struct {
	set     setup
	at      []int64
	records [][]byte
}

func newFives(t *testing.T, d shard.Durability) *fives {
	f := &fives{set: setup{fs: vfs.NewMem(), durability: d, segment: 64 << 10}}
	r := mustOpen(t, f.set)
	r.command(t, putTopic("T", 1))
	for range 6 {
		b := one(&entry.AuditRecord{What: "a command behind the messages"})
		for i := range 5 {
			require.True(t, r.add(b, "T", 0, fmt.Sprintf("m%02d and some more", len(f.at)+i)))
		}
		require.NoError(t, r.submit(b).Err)
		require.NoError(t, r.Log().Sync())
		for i, m := range b.Msgs {
			record, err := r.Log().Read(nil, b.Position(i), int(m.Size))
			require.NoError(t, err)
			f.at, f.records = append(f.at, int64(b.Position(i))), append(f.records, record)
		}
	}
	f.set.fs = crashed(t, f.set.fs)
	require.NoError(t, r.Close())
	return f
}

// lose damages a copy and returns the offsets that are lost. Exactly these have to be named, and all others have to be as they were, byte for byte.
func (f *fives) lose(t *testing.T, damage map[int64]string) (lost []int) {
	t.Helper()
	var said strings.Builder
	set := f.set
	set.fs, set.log = crashed(t, set.fs), &said
	for at, with := range damage {
		change(t, set.fs, at, []byte(with))
	}
	gaps, err := commitlog.FindGaps("shard/log", set.fs)
	require.NoError(t, err)
	named, err := shard.LostIn(set.fs, "shard/log", gaps, func(float64) {})
	require.NoError(t, err)
	for _, l := range slices.Concat(named...) {
		for off := l.From; off < l.To; off++ {
			lost = append(lost, int(off))
		}
	}
	if set.durability == shard.Sync {
		require.NoError(t, shard.CloseGaps("shard/log", set.fs, gaps))
	}
	for range 2 { // the second time from the closed gap alone
		r := mustOpen(t, set)
		more, err := r.CheckNow(t.Context())
		require.NoError(t, err)
		require.Empty(t, more)
		entries := entriesOf(t, r.queues.Topic([]byte("T")).Queues[0])
		require.Len(t, entries, len(f.at))
		for i, e := range entries {
			require.Equal(t, slices.Contains(lost, i), e.Size == 0, "offset %d, named %v", i, lost)
			if e.Size > 0 {
				record, err := r.Log().Read(nil, e.Position, int(e.Size))
				require.NoError(t, err)
				require.Equal(t, f.records[i], record)
			}
		}
		require.NoError(t, r.Close())
		require.NoError(t, set.fs.RemoveAll("shard/views"))
	}
	if set.durability == shard.Async {
		require.Contains(t, said.String(), `lost="`+shard.DescribeLost(named[0])+`"`)
	}
	return lost
}

func TestWholeMessagesOfADamagedEntryAreSaved(t *testing.T) {
	const body = 90
	for _, d := range []shard.Durability{shard.Sync, shard.Async} {
		f := newFives(t, d)
		at, all := f.at, []int{10, 11, 12, 13, 14}
		for name, c := range map[string]struct {
			damage map[int64]string
			lost   []int
		}{
			"a body":                       {map[int64]string{at[12] + body: "XXX"}, []int{12}},
			"two bodies":                   {map[int64]string{at[10] + body: "X", at[13] + body: "X"}, []int{10, 13}},
			"the header":                   {map[int64]string{at[10] - commitlog.HeaderSize: "XXXXXXXX"}, nil},
			"zeros over three entries":     {map[int64]string{at[8] + body: string(make([]byte, at[16]-at[8]))}, []int{8, 9, 10, 11, 12, 13, 14, 15, 16}},
			"from properties into a size":  {map[int64]string{at[12] - 2: "XXXX"}, []int{11, 12}},
			"properties that are no text":  {map[int64]string{at[12] - 4: "\xff\xfe"}, []int{11}},
			"properties, unseen":           {map[int64]string{at[12] - 5: "XX"}, all},
			"unseen beside another entry":  {map[int64]string{at[7] + body: "XX", at[12] - 5: "XX"}, append([]int{7}, all...)},
			"an offset that hides others":  {map[int64]string{at[13] + body: "XX", at[14] + message.RecordQueueOffsetAt + 7: "\x0f"}, all},
			"one byte in the entry behind": {map[int64]string{at[7] + body: "XX", at[17] + body: "X"}, []int{7}},
		} {
			t.Run(fmt.Sprint(name, ", durability ", d), func(t *testing.T) { require.Equal(t, c.lost, f.lose(t, c.damage)) })
		}
	}
}

func TestNoDamagedMessageIsSaved(t *testing.T) {
	f, rng := newFives(t, shard.Sync), rand.New(rand.NewPCG(1, 2))
	for i := range 60 {
		at, with := f.at[5]+rng.Int64N(f.at[15]-f.at[5]), bytes.Repeat([]byte{"\x00X\xff"[i%3]}, 2+rng.IntN(2<<rng.IntN(10)))
		t.Run(fmt.Sprint(len(with), " bytes at ", at), func(t *testing.T) { f.lose(t, map[int64]string{at: string(with)}) })
	}
}

func TestTheCopyOfAHalfMessageIsNotSavedWithoutItsDecision(t *testing.T) {
	set := setup{fs: vfs.NewMem(), durability: shard.Async}
	r := mustOpen(t, set)
	r.command(t, putTopic("T", 1))
	half := mustStore(t, r, message.TopicHalf, "PGROUP\x01P\x02")
	b := one(&entry.EndTransaction{Half: half.Position, Decision: entry.Commit})
	require.True(t, r.add(b, "T", 0, "whole"))
	require.True(t, r.add(b, "T", 0, "damaged"))
	require.True(t, r.addRecord(b, 0, &message.Record{Topic: []byte("T"), Body: []byte("committed"), PreparedOffset: int64(half.Position)}))
	require.NoError(t, r.submit(b).Err)
	mustPut(t, r, "later")
	set.fs = crashed(t, set.fs)
	require.NoError(t, r.Close())
	change(t, set.fs, int64(b.Position(1))+90, []byte("XX"))
	r = mustOpen(t, set)
	defer r.Close()
	require.Equal(t, []string{"whole", "later"}, stored(t, r))
	require.Equal(t, 1, r.txns.Len(), "its producer is asked again")
}
