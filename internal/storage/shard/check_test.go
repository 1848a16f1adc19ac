package shard

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// damagedFrame is an entry with three messages and a command, as it lies at position 5000, and where its records begin.
func damagedFrame() (b []byte, starts []int) {
	b = make([]byte, commitlog.HeaderSize)
	for i := range 3 {
		starts = append(starts, len(b))
		b = message.AppendRecord(b, &message.Record{
			Topic: []byte("a"), QueueOffset: message.QueueOffset(7 + i), Body: []byte("the body of a message"), Properties: []byte("k\x01value"),
			Position: 5000 + message.Position(len(b)),
		})
	}
	batch := &Batch{}
	batch.Command(&entry.DeleteTopic{Name: "b"})
	return append(b, batch.Commands...), append(starts, len(b))
}

func TestOfADamagedEntryTheWholeMessagesAreKept(t *testing.T) {
	const body, topic = 90, 85
	for name, c := range map[string]struct {
		damage func(b []byte, starts []int)
		bad    func(starts []int) [][2]int // what must not be read
		lost   []Lost
	}{
		"a body": {func(b []byte, at []int) { b[at[1]+body] ^= 3; b[at[1]+body+1] ^= 1 }, func(at []int) [][2]int { return [][2]int{{0, at[0]}, {at[1], at[2]}, {at[3], -1}} },
			[]Lost{{"a", 0, 8, 9}}},
		"zeros over two": {func(b []byte, at []int) { clear(b[at[0]+30 : at[1]+60]) }, func(at []int) [][2]int { return [][2]int{{0, at[2]}, {at[3], -1}} }, nil},
		"a size":         {func(b []byte, at []int) { b[at[2]] = 9; b[at[2]+1] = 9 }, func(at []int) [][2]int { return [][2]int{{0, at[0]}, {at[1], -1}} }, []Lost{{"a", 0, 8, 9}}},
		"properties":     {func(b []byte, at []int) { b[at[1]-3] ^= 1; b[at[1]-2] ^= 1 }, func([]int) [][2]int { return [][2]int{{0, -1}} }, []Lost{{"a", 0, 7, 10}}},
		"everything":     {func(b []byte, _ []int) { clear(b) }, func([]int) [][2]int { return [][2]int{{0, -1}} }, nil},
	} {
		t.Run(name, func(t *testing.T) {
			b, starts := damagedFrame()
			c.damage(b, starts)
			d := commitlog.Damage{Span: commitlog.Span{From: 5000, To: 5000 + message.Position(len(b))}, Bytes: b}
			bad, l := unproven(d), NewLosses(d.From)
			l.damaged(d, bad)
			var lost []Lost
			for _, gap := range l.Missing() {
				lost = append(lost, gap...)
			}
			var want []commitlog.Span
			for _, s := range c.bad(starts) {
				if s[1] < 0 {
					s[1] = len(b)
				}
				want = append(want, commitlog.Span{From: 5000 + message.Position(s[0]), To: 5000 + message.Position(s[1])})
			}
			require.Equal(t, want, bad)
			require.Equal(t, c.lost, lost)
		})
	}
}

func TestDamageToPropertiesIsNotExplainedByOtherDamage(t *testing.T) {
	b, at := damagedFrame()
	span := func(from, to int) commitlog.Span {
		return commitlog.Span{From: 5000 + message.Position(from), To: 5000 + message.Position(to)}
	}
	copy(b[at[1]-3:], "XX") // the properties of the first record
	next := commitlog.Frame{Header: commitlog.Header{Kind: commitlog.KindMessages, Position: span(0, len(b)).To, Size: 100}, Payload: make([]byte, 44)}
	both := next.Append(slices.Clone(b))
	require.Equal(t, []commitlog.Span{span(0, len(b)), span(len(b), len(both))}, unproven(commitlog.Damage{Span: span(0, len(both)), Bytes: both}), "in the next frame")

	copy(b[at[2]+90:], "XX") // the body of the third
	d := commitlog.Damage{Span: span(0, len(b)), Bytes: b, Changed: []commitlog.Span{span(0, at[1]), span(at[2], len(b))}, Intact: []commitlog.Span{span(at[1], at[2])}}
	require.Equal(t, d.Changed, unproven(d), "in the same frame")
}

func TestAFrameIsSoundAsItWasWritten(t *testing.T) {
	b, starts := damagedFrame()
	f := commitlog.Frame{Header: commitlog.Header{Kind: commitlog.KindMessages, Position: 5000, Count: 3}, Payload: b[commitlog.HeaderSize:]}
	require.True(t, soundFrame(f))
	for _, at := range []int{starts[0] + 95, starts[1] + 35, starts[2], starts[3] + 1} { // a body, a position, a size, a command
		b[at] ^= 0x40
		require.False(t, soundFrame(f), "byte %d", at)
		b[at] ^= 0x40
	}
}
