package object

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/base/blocks"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// sample makes an object in which message i lies at position 1000+300i, in the queue 0, 1 or 3, at offset 50+i/3.
func sample(count int) (content []byte, add entry.AddObject, records [][]byte) {
	w := NewWriter(new(blocks.Codec), "name", "broker-a", "orders", 1000)
	for i := range count {
		r := message.Record{
			Topic: []byte("orders"), QueueID: []int32{0, 1, 3}[i%3], QueueOffset: message.QueueOffset(50 + i/3), Position: message.Position(1000 + 300*i),
			StoreTime: int64(7000 + i), Body: fmt.Appendf(nil, "order %d", i), Properties: message.AppendProperty(nil, message.PropertyTags, "paid"),
		}
		record := message.AppendRecord(nil, &r)
		w.Add(record, &r)
		records = append(records, record)
	}
	content, add = w.Finish()
	return content, add, records
}

func TestEveryMessageIsFoundByOffsetAndByPosition(t *testing.T) {
	const count = 3 * pageMessages
	var codec blocks.Codec
	content, add, records := sample(count)
	o := add.Object
	require.Equal(t, []entry.QueueAt{{Queue: 0, Offset: 50}, {Queue: 1, Offset: 50}, {Queue: 3, Offset: 50}}, add.Starts)
	require.Equal(t, entry.QueueAt{Queue: 3, Offset: 50 + pageMessages}, o.Ends[2])
	require.Equal(t, []int64{count, 1000, 1000 + 300*(count-1), 7000, 7000 + count - 1}, []int64{o.Messages, int64(o.First), int64(o.Last), o.Oldest, o.Newest})

	table, err := ReadTable(&codec, content[o.Bytes-o.TableBytes:], o.Bytes)
	require.NoError(t, err)
	require.Greater(t, len(table.Blocks), 6)
	for i := 0; i < count; i += 1021 {
		pos, offset := message.Position(1000+300*i), message.QueueOffset(50+i/3)
		page := &table.Pages[table.PageOf(pos)]
		queue, err := page.QueueOf(&codec, content[page.At:], pos)
		require.NoError(t, err)
		none, _ := page.QueueOf(&codec, content[page.At:], pos-1)
		require.EqualValues(t, -1, none)
		require.Equal(t, table.ByOffset(queue, offset), table.ByPosition(queue, pos))
		block := &table.Blocks[table.ByOffset(queue, offset)]
		list, err := block.Expand(&codec, content[block.At:])
		require.NoError(t, err)
		require.Equal(t, Message{pos, offset, message.TagHash([]byte("paid")), false, records[i]}, list.At(pos)[0])
		require.Equal(t, list.At(pos), list.From(offset))
		require.Empty(t, list.At(pos+1))
	}
	require.Equal(t, []int{-1, -1, -1}, []int{table.ByOffset(2, 0), table.ByOffset(0, 50+pageMessages), table.PageOf(o.Last + 1)})
}

func TestNoChangeOfAByteOrOfTheLengthGivesOtherMessages(t *testing.T) {
	var codec blocks.Codec
	content, _, _ := sample(30)
	read := func(b []byte) (all []byte, err error) {
		_, err = Read(&codec, b, func(_ *Table, list Messages) error {
			for _, m := range list {
				all = append(all, m.Record...)
			}
			return nil
		})
		return all, err
	}
	whole, err := read(content)
	require.NoError(t, err)
	for i := range content {
		changed := bytes.Clone(content)
		changed[i] ^= 0x11
		if got, err := read(changed); err == nil { // zstd ignores some bits
			require.Equal(t, whole, got, "byte %d", i)
		} else {
			require.ErrorIs(t, err, ErrDamaged)
		}
		_, err = read(content[:i])
		require.ErrorIs(t, err, ErrDamaged)
		_, err = read(content[i+1:])
		require.ErrorIs(t, err, ErrDamaged)
	}
}

// The parts are compressed here, because the fuzzer would not get past zstd's checksums.
func FuzzRead(f *testing.F) {
	_, _, records := sample(1)
	f.Add(records[0], []byte{0xe8, 7, 0}, `{"queue":0,"messages":1,"end_offset":51,"last_position":1000`)
	f.Fuzz(func(_ *testing.T, block, page []byte, fields string) {
		w := NewWriter(new(blocks.Codec), "", "", "", 0)
		content, b := w.appendPart([]byte(magic), block)
		content, p := w.appendPart(content, page)
		text := fmt.Appendf(nil, `{"blocks":[%s,"at":%d,"stored":%d,"plain":%d}],"pages":[{"at":%d,"stored":%d,"plain":%d}]}`, fields, b.At, b.Stored, b.Plain, p.At, p.Stored, p.Plain)
		content, _ = w.appendTable(content, text)
		if t, err := Read(w.codec, content, func(*Table, Messages) error { return nil }); err == nil && len(t.Pages) > 0 {
			_, _ = t.Pages[0].QueueOf(w.codec, content[t.Pages[0].At:], 1000)
		}
		_, _ = Read(w.codec, block, nil)
	})
}

func BenchmarkWriter(b *testing.B) {
	_, _, records := sample(100_000)
	var codec blocks.Codec
	b.ReportAllocs()
	for b.Loop() {
		w := NewWriter(&codec, "name", "broker-a", "orders", 1000)
		for _, record := range records {
			var r message.Record
			_, _ = r.Parse(record)
			w.Add(record, &r)
		}
		w.Finish()
	}
}
