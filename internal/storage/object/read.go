package object

import (
	"encoding/binary"
	"fmt"
	"sort"

	"github.com/metaqio/metaq/internal/base/blocks"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// Message is a record of an expanded block.
type Message struct {
	Position message.Position
	Offset   message.QueueOffset
	Tag      int32 // the hash, as in a queue's index
	Aborted  bool  // the record is only a placeholder, see [Writer.AddAborted]
	Record   []byte
}

// IsPlaceholder reports whether a record stands for an aborted message. No send can store a record with these flags.
func IsPlaceholder(r *message.Record) bool {
	return r.SysFlag&message.FlagTransactionMask == message.FlagTransactionRollback && len(r.Body)+len(r.Properties) == 0
}

// Messages are those of a block, in order. There is at least one.
type Messages []Message

// From is the messages from an offset on.
func (m Messages) From(offset message.QueueOffset) Messages {
	return m[sort.Search(len(m), func(i int) bool { return m[i].Offset >= offset }):]
}

// At is the messages from the one at a position on; none if no message begins there.
func (m Messages) At(pos message.Position) Messages {
	if pos < m[0].Position || pos > m[len(m)-1].Position {
		return nil
	}
	if i := sort.Search(len(m), func(i int) bool { return m[i].Position >= pos }); m[i].Position == pos {
		return m[i:]
	}
	return nil
}

// Expand reads the block with which stored begins.
func (b *Block) Expand(codec *blocks.Codec, stored []byte) (Messages, error) {
	plain, err := b.expand(codec, stored)
	if err != nil {
		return nil, err
	}
	list, last := make(Messages, 0, min(max(b.Messages, 0), len(plain)/64)), Message{Position: -1, Offset: -1}
	for len(plain) > 0 {
		var r message.Record
		n, err := r.Parse(plain)
		if err != nil || r.QueueID != b.Queue || r.Position <= last.Position || r.QueueOffset <= last.Offset {
			break
		}
		tags, _ := message.Property(r.Properties, message.PropertyTags)
		last = Message{r.Position, r.QueueOffset, message.TagHash(tags), IsPlaceholder(&r), plain[:n:n]}
		list, plain = append(list, last), plain[n:]
	}
	if len(plain) > 0 || len(list) == 0 || len(list) != b.Messages || last.Offset+1 != b.End || last.Position != b.Last {
		return nil, fmt.Errorf("%w: the block at byte %d does not have the messages that the table names", ErrDamaged, b.At)
	}
	return list, nil
}

// QueueOf reads the page with which stored begins, and returns the queue of the message at a position; -1 if there is none.
func (p *Page) QueueOf(codec *blocks.Codec, stored []byte, pos message.Position) (int32, error) {
	plain, err := p.expand(codec, stored)
	for at := message.Position(0); err == nil && len(plain) > 0 && at <= pos; {
		step, n := binary.Uvarint(plain)
		queue, k := binary.Uvarint(plain[max(n, 0):])
		if n <= 0 || k <= 0 {
			return -1, fmt.Errorf("%w: the page at byte %d", ErrDamaged, p.At)
		}
		if at, plain = at+message.Position(step), plain[n+k:]; at == pos {
			return int32(queue), nil
		}
	}
	return -1, err
}

// Read verifies a whole object, and calls each with its blocks, by queue and offset. An error of each ends it and is returned.
func Read(codec *blocks.Codec, content []byte, each func(*Table, Messages) error) (*Table, error) {
	t, err := ReadTable(codec, content, int64(len(content)))
	if err != nil {
		return nil, err
	}
	if string(content[:len(magic)]) != magic {
		return nil, fmt.Errorf("%w: it does not begin as an object does", ErrDamaged)
	}
	for i := range t.Blocks {
		list, err := t.Blocks[i].Expand(codec, content[t.Blocks[i].At:])
		if err == nil {
			err = each(t, list)
		}
		if err != nil {
			return nil, err
		}
	}
	for _, p := range t.Pages {
		if _, err := p.expand(codec, content[p.At:]); err != nil {
			return nil, err
		}
	}
	return t, nil
}

// Describe verifies an object, and returns what [Writer.Finish] would for its messages behind a position.
func Describe(codec *blocks.Codec, content []byte, after message.Position) (add entry.AddObject, t *Table, err error) {
	o := &add.Object
	t, err = Read(codec, content, func(_ *Table, list Messages) error {
		for _, m := range list[sort.Search(len(list), func(i int) bool { return list[i].Position > after }):] {
			var r message.Record
			if _, err := r.Parse(m.Record); err != nil {
				return err
			}
			if n := len(o.Ends); n == 0 || o.Ends[n-1].Queue != r.QueueID {
				at := entry.QueueAt{Queue: r.QueueID, Offset: r.QueueOffset}
				add.Starts, o.Ends = append(add.Starts, at), append(o.Ends, at)
			}
			o.Ends[len(o.Ends)-1].Offset = r.QueueOffset + 1
			count(o, &r)
		}
		return nil
	})
	if err == nil {
		o.Name, o.Bytes = t.Name, int64(len(content))
		o.TableBytes = int64(footerBytes) + int64(binary.BigEndian.Uint32(content[len(content)-footerBytes:]))
	}
	return add, t, err
}
