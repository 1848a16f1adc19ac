package object

import (
	"encoding/binary"
	"encoding/json"
	"slices"

	"github.com/metaqio/metaq/internal/base/blocks"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

const (
	blockBytes   = 256 << 10
	pageMessages = 16 << 10
	queueBits    = 16 // a topic has no more queues

	// FullBytes is the size at which an object should end. The other limits are for messages that shrink to almost nothing.
	FullBytes    = 32 << 20
	fullMessages = 1 << 20
	fullPlain    = 512 << 20
)

// Writer makes one object in memory. It is not safe for concurrent use.
type Writer struct {
	codec         *blocks.Codec
	table         Table
	object        entry.Object
	base          message.Position
	queues        []queueWriter
	locations     []uint64 // of each message: its distance from base, and its queue
	bufferedBytes int      // bytes in memory
	plain         int
}

type queueWriter struct {
	start  message.QueueOffset
	stored []byte  // the finished blocks
	blocks []Block // At counts from the start of stored
	plain  []byte  // the block that is being filled
	next   Block
}

// NewWriter begins an object whose messages lie at a position or behind it.
func NewWriter(codec *blocks.Codec, name, shard, topic string, from message.Position) *Writer {
	return &Writer{codec: codec, table: Table{Name: name, Shard: shard, Topic: topic}, object: entry.Object{Name: name}, base: from}
}

// Add adds a record, of which r is the parsed form. Those of one queue have to come in order.
func (w *Writer) Add(record []byte, r *message.Record) {
	for int(r.QueueID) >= len(w.queues) {
		w.queues = append(w.queues, queueWriter{start: -1})
	}
	q := &w.queues[r.QueueID]
	if q.start < 0 {
		q.start = r.QueueOffset
	}
	q.plain, w.bufferedBytes, w.plain = append(q.plain, record...), w.bufferedBytes+len(record), w.plain+len(record)
	q.next = Block{Queue: r.QueueID, Messages: q.next.Messages + 1, End: r.QueueOffset + 1, Last: r.Position}
	if len(q.plain) >= blockBytes {
		w.endBlock(q)
	}
	count(&w.object, r)
	w.locations = append(w.locations, uint64(r.Position-w.base)<<queueBits|uint64(r.QueueID))
}

// AddAborted adds a placeholder for the record of an aborted transaction. The queue then has no gap, which would count as a loss.
func (w *Writer) AddAborted(r *message.Record) {
	placeholder := message.Record{
		Topic: r.Topic, QueueID: r.QueueID, QueueOffset: r.QueueOffset, Position: r.Position, SysFlag: message.FlagTransactionRollback,
		BornTime: r.BornTime, StoreTime: r.StoreTime, BornHost: r.BornHost, StoreHost: r.StoreHost,
	}
	w.Add(message.AppendRecord(nil, &placeholder), &placeholder)
}

// count adds a record to the description of its object.
func count(o *entry.Object, r *message.Record) {
	if o.Messages++; o.Messages == 1 {
		o.First, o.Oldest = r.Position, r.StoreTime
	}
	o.First, o.Last, o.Oldest, o.Newest = min(o.First, r.Position), max(o.Last, r.Position), min(o.Oldest, r.StoreTime), max(o.Newest, r.StoreTime)
}

func (w *Writer) endBlock(q *queueWriter) {
	q.stored, q.next.Part = w.appendPart(q.stored, q.plain)
	w.bufferedBytes += q.next.Stored - q.next.Plain
	q.blocks, q.plain, q.next = append(q.blocks, q.next), q.plain[:0], Block{}
}

func (w *Writer) appendPart(dst, plain []byte) ([]byte, Part) {
	out := w.codec.Compress(dst, plain)
	return out, Part{At: int64(len(dst)), Stored: len(out) - len(dst), Plain: len(plain)}
}

// Empty reports whether nothing was added.
func (w *Writer) Empty() bool { return w.object.Messages == 0 }

// Full reports whether the object is large enough.
func (w *Writer) Full() bool {
	return w.bufferedBytes >= FullBytes || w.object.Messages >= fullMessages || w.plain >= fullPlain
}

// Finish returns the file, and the command that records it, without a series.
func (w *Writer) Finish() (content []byte, add entry.AddObject) {
	content = append(make([]byte, 0, w.bufferedBytes+1<<20), magic...)
	for id := range w.queues {
		q := &w.queues[id]
		if len(q.plain) > 0 {
			w.endBlock(q)
		}
		for _, b := range q.blocks {
			b.At += int64(len(content))
			w.table.Blocks = append(w.table.Blocks, b)
		}
		content = append(content, q.stored...)
		if len(q.blocks) > 0 {
			add.Starts = append(add.Starts, entry.QueueAt{Queue: int32(id), Offset: q.start})
			w.object.Ends = append(w.object.Ends, entry.QueueAt{Queue: int32(id), Offset: q.blocks[len(q.blocks)-1].End})
		}
	}
	content = w.appendPages(content)
	text, _ := json.Marshal(w.table) // it has only numbers and strings
	content, table := w.appendTable(content, text)
	add.Object = w.object
	add.Object.Bytes, add.Object.TableBytes = int64(len(content)), int64(len(content))-table.At
	return content, add
}

// appendTable appends the table and the footer.
func (w *Writer) appendTable(content, text []byte) ([]byte, Part) {
	content, table := w.appendPart(content, text)
	content = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(content, uint32(table.Stored)), uint32(table.Plain))
	return append(content, magic...), table
}

func (w *Writer) appendPages(content []byte) []byte {
	slices.Sort(w.locations)
	var plain []byte
	for places := range slices.Chunk(w.locations, pageMessages) {
		var page Page
		plain = plain[:0]
		for _, location := range places {
			pos := w.base + message.Position(location>>queueBits)
			plain = binary.AppendUvarint(binary.AppendUvarint(plain, uint64(pos-page.Last)), location&(1<<queueBits-1))
			page.Last = pos
		}
		content, page.Part = w.appendPart(content, plain)
		w.table.Pages = append(w.table.Pages, page)
	}
	return content
}
