package merge

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// Message is a member of a batch.
type Message struct {
	Flag       int32
	Queue      int32  // used only if the key names a broker
	ID         string // if empty, the batch generates one
	Body       []byte
	Properties []byte // except the unique key
}

const (
	idPrefix  = message.PropertyUniqueKey + "\x01"
	madeBytes = 32 // of a unique key that the batch makes
)

// AppendID appends the property of a unique key. It makes a key if id is empty.
func AppendID(dst []byte, id string) []byte {
	dst = append(append(dst, idPrefix...), id...)
	if id == "" {
		dst = message.AppendUniqueKey(dst)
	}
	return append(dst, 2)
}

// CutID splits properties that begin with a unique key.
func CutID(properties []byte) (id, rest []byte) {
	id, rest, _ = bytes.Cut(properties[len(idPrefix):], []byte{2})
	return id, rest
}

// Size is the bytes of the body and all properties.
func (m *Message) Size() int {
	return len(m.Body) + len(idPrefix) + cmp.Or(len(m.ID), madeBytes) + 1 + len(m.Properties)
}

// plain reports whether a server treats a message with these properties in a batch as it would alone.
func plain(properties []byte) bool {
	for len(properties) > 0 { // with an iterator, the properties would escape to the heap
		var name []byte
		name, properties, _ = bytes.Cut(properties, []byte{2})
		name, _, _ = bytes.Cut(name, []byte{1})
		switch string(name) {
		case message.PropertyShardingKey:
		case message.PropertyPopReceipt, message.PropertyMultiDispatch, message.PropertyDelayLevel, message.PropertyHalf:
			return false
		default:
			if name[0] == '_' || bytes.HasPrefix(name, []byte("TIMER_")) { // priorities, lite topics and delays
				return false
			}
		}
	}
	return true
}

// Batch is messages for one topic at one broker. T is what the producer keeps of each.
type Batch[T any] struct {
	Members []T
	Body    []byte  // of the request
	Bytes   int64   // of the members' bodies and properties
	Queues  []int32 // the queue of each member; empty if all go to the queue of the first
	Offsets []int64 // the offset of each member with its own queue, from the response

	cohort     any
	limit      int   // of Body
	sysFlag    int32 // of its key
	borrowers  atomic.Int32
	giveBack   func()
	underused  int // uses in a row that needed little of Body's memory
	keys       message.KeySequence
	properties []byte  // of the newest member
	ids        []byte  // of all members, without separators
	idEnds     []int32 // in ids

	// Of a stored batch. Results are parts of these strings, so that they need no allocation.
	storedIDs, offsetIDs string
	offsetIDBytes        int // with the comma
	taken                atomic.Int32
}

func (b *Batch[T]) add(m *Message, member T, ownQueue bool) {
	if ownQueue {
		b.Queues = append(b.Queues, m.Queue)
	}
	from := len(b.ids)
	b.ids = append(b.ids, m.ID...)
	if m.ID == "" {
		b.ids = b.keys.Append(b.ids)
	}
	b.properties = append(append(append(append(b.properties[:0], idPrefix...), b.ids[from:]...), 2), m.Properties...)
	b.Members, b.Body = append(b.Members, member), message.AppendBatchMember(b.Body, m.Flag, m.Body, b.properties)
	b.Bytes += int64(len(m.Body) + len(b.properties))
	b.idEnds = append(b.idEnds, int32(len(b.ids)))
}

// Lend keeps Body unchanged until giveBack is called, so that a connection can write it without a copy.
func (b *Batch[T]) Lend() (giveBack func()) {
	b.borrowers.Add(1)
	return b.giveBack
}

// AppendFields appends the fields that mark the request as a merged batch.
func (b *Batch[T]) AppendFields(dst []byte) []byte {
	dst = protocol.AppendField(dst, protocol.FieldMerge, "true")
	if len(b.Queues) == 0 {
		return dst
	}
	dst = protocol.BeginField(dst, protocol.FieldQueues)
	return protocol.EndField(protocol.AppendNumbers(dst, b.Queues), len(dst))
}

// ReadOffsets takes the offsets of members with queues of their own from a successful answer.
func (b *Batch[T]) ReadOffsets(answer *protocol.Ext) (err error) {
	if len(b.Queues) == 0 {
		return nil
	}
	list, _ := answer.Get(protocol.FieldOffsets)
	if b.Offsets, err = protocol.ParseNumbers(b.Offsets[:0], list); err == nil && len(b.Offsets) != len(b.Queues) {
		err = fmt.Errorf("%d offsets for %d messages", len(b.Offsets), len(b.Queues))
	}
	return err
}

// Stored takes the server's answer: the members' offset ids, which have equal lengths and are separated by commas.
func (b *Batch[T]) Stored(offsetIDs string) {
	b.storedIDs = string(b.ids)
	first, _, _ := strings.Cut(offsetIDs, ",")
	if size := len(first) + 1; len(offsetIDs)+1 == size*len(b.Members) { // a spooled batch has none
		b.offsetIDs, b.offsetIDBytes = offsetIDs, size
	}
}

// Next takes the next member of a stored batch; i is negative if none is left. Any goroutine may call it.
func (b *Batch[T]) Next() (i int, id, offsetID string) {
	if i = int(b.taken.Add(1) - 1); i >= len(b.Members) {
		return -1, "", ""
	}
	from := int32(0)
	if i > 0 {
		from = b.idEnds[i-1]
	}
	if size := b.offsetIDBytes; size > 0 {
		offsetID = b.offsetIDs[i*size:][:size-1]
	}
	return i, b.storedIDs[from:b.idEnds[i]], offsetID
}

// maxUnderused is after how many small uses a batch frees a large body. Otherwise one busy topic would enlarge the batches of all.
const maxUnderused = 4

func (b *Batch[T]) reset() {
	b.underused++
	if cap(b.Body) <= max(protocol.MergeBytes, 8*len(b.Body)) {
		b.underused = 0
	} else if b.underused > maxUnderused {
		b.Body = nil
	}
	clear(b.Members)
	*b = Batch[T]{
		Members: b.Members[:0], Body: b.Body[:0], Queues: b.Queues[:0], Offsets: b.Offsets[:0], properties: b.properties, ids: b.ids[:0], idEnds: b.idEnds[:0],
		giveBack: b.giveBack, underused: b.underused,
	}
}
