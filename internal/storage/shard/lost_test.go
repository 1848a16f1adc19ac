package shard_test

import (
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// sent is a message of a made-up log.
type sent struct {
	topic  string
	queue  int32
	offset message.QueueOffset
}

// logged is entries with their records, one after the other from a position on.
func logged(start message.Position, entries ...[]sent) (frames []commitlog.Frame) {
	for _, messages := range entries {
		f := commitlog.Frame{Header: commitlog.Header{Kind: commitlog.KindMessages, Position: start, Count: uint32(len(messages))}}
		for _, m := range messages {
			f.Payload = message.AppendRecord(f.Payload, &message.Record{
				Topic: []byte(m.topic), QueueID: m.queue, QueueOffset: m.offset, Body: []byte("a body"),
				Position: start + commitlog.HeaderSize + message.Position(len(f.Payload)),
			})
		}
		f.Size = commitlog.HeaderSize + len(f.Payload)
		start += message.Position(f.Size)
		frames = append(frames, f)
	}
	return frames
}

func TestMissingMessagesAreNamed(t *testing.T) {
	a := func(queue int32, offset message.QueueOffset) sent { return sent{"a", queue, offset} }
	b := func(offset message.QueueOffset) sent { return sent{"b", 0, offset} }
	zeros, body := func(p []byte) { clear(p) }, func(p []byte) { p[commitlog.HeaderSize+90] ^= 0x55 }
	none := []shard.Lost(nil)
	for name, c := range map[string]struct {
		start   message.Position
		log     [][]sent
		damaged map[int]func([]byte)
		want    [][]shard.Lost
	}{
		"between two":                     {0, [][]sent{{a(0, 0)}, {a(0, 1), a(1, 0)}, {a(0, 2), a(1, 1)}}, map[int]func([]byte){1: zeros}, [][]shard.Lost{{{"a", 0, 1, 2}, {"a", 1, 0, 1}}}},
		"the last one, which can be read": {0, [][]sent{{a(0, 0)}, {a(0, 1), b(0)}, {a(1, 0)}}, map[int]func([]byte){1: body}, [][]shard.Lost{{{"a", 0, 1, 2}, {"b", 0, 0, 1}}}},
		"the last one, which cannot":      {0, [][]sent{{a(0, 0)}, {a(0, 1)}, {b(0)}}, map[int]func([]byte){1: zeros}, [][]shard.Lost{none}},
		"in two places": {0, [][]sent{{a(0, 0)}, {a(0, 1)}, {b(0)}, {a(0, 2), a(0, 3)}, {a(0, 4)}}, map[int]func([]byte){1: body, 3: zeros},
			[][]shard.Lost{{{"a", 0, 1, 2}}, {{"a", 0, 2, 4}}}},
		"nothing before, of a log that began earlier": {1 << 20, [][]sent{{a(0, 70)}, {b(5)}, {b(6), a(0, 71)}}, map[int]func([]byte){1: body}, [][]shard.Lost{{{"b", 0, 5, 6}}}},
		"nothing":                       {0, [][]sent{{a(0, 0)}, {}, {a(0, 1)}}, map[int]func([]byte){1: zeros}, [][]shard.Lost{none}},
		"a queue that began before it":  {1 << 20, [][]sent{{a(0, 70)}, {a(0, 71)}, {a(0, 72), b(9)}}, map[int]func([]byte){1: zeros}, [][]shard.Lost{{{"a", 0, 71, 72}}}},
		"what came with another offset": {0, [][]sent{{a(0, 0)}, {a(0, 1)}, {a(0, 1)}}, map[int]func([]byte){1: zeros}, [][]shard.Lost{none}},
	} {
		t.Run(name, func(t *testing.T) {
			losses := shard.NewLosses(c.start)
			for i, f := range logged(c.start, c.log...) {
				if damage := c.damaged[i]; damage != nil {
					raw := append(make([]byte, commitlog.HeaderSize), f.Payload...)
					damage(raw)
					losses.Gap()
					losses.Remains(raw, f.Position, 0, len(raw))
					continue
				}
				losses.Entry(&f)
			}
			require.Equal(t, c.want, losses.Missing())
		})
	}
}

func TestATopicThatWasDeletedBeginsAnew(t *testing.T) {
	frames := logged(0, []sent{{"a", 0, 0}, {"a", 0, 1}}, []sent{}, []sent{{"a", 0, 2}}, []sent{}, []sent{{"a", 0, 0}})
	b := &shard.Batch{}
	b.Command(&entry.DeleteTopic{Name: "a"})
	frames[3].Payload = b.Commands
	losses := shard.NewLosses(0)
	for i, f := range frames {
		if i == 2 {
			f.Kind, f.Flags = commitlog.KindEmpty, commitlog.FlagLost // it was lost earlier
			losses.Entry(&f)
			continue
		}
		losses.Entry(&f)
	}
	require.Equal(t, [][]shard.Lost{nil}, losses.Missing(), "the messages of the topic that is there have the same offsets")
	require.Equal(t, "a queue 0 offset 2", shard.DescribeLost([]shard.Lost{{"a", 0, 2, 3}}))
	require.Equal(t, "a queue 0 offsets 2 to 4, b queue 1 offset 0", shard.DescribeLost([]shard.Lost{{"a", 0, 2, 5}, {"b", 1, 0, 1}}))
}

// What a damaged offset says may be anything, and is no number of messages.
func TestADamagedOffsetIsNotBelieved(t *testing.T) {
	frames := logged(0, []sent{{"a", 0, 0}}, []sent{{"a", 0, 1}})
	losses := shard.NewLosses(0)
	losses.Entry(&frames[0])
	lost := frames[1]
	lost.Kind, lost.Flags = commitlog.KindEmpty, commitlog.FlagLost
	binary.BigEndian.PutUint64(lost.Payload[message.RecordQueueOffsetAt:], 1<<50)
	losses.Entry(&lost)
	require.Equal(t, [][]shard.Lost{nil}, losses.Missing())
}
