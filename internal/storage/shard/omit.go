package shard

import (
	"slices"

	"github.com/metaqio/metaq/message"
)

// Location is the location of a stored message, as reported to its sender.
type Location struct {
	Position message.Position
	Offset   message.QueueOffset
	Queue    int32
}

// Substitute is the earlier message that stands in for an omitted duplicate.
type Substitute struct {
	Location
	// Batch and Msg name it while it is not committed. The shard finds its position and offset then.
	Batch *Batch
	Msg   int32
}

// omission is a message that is left out.
type omission struct {
	msg int32
	cut int32 // bytes that are left out up to here, with this one
	by  Substitute
}

// Omit leaves message i out of the log. The batch is not done before the substitute is committed. For an [Admitter], in the order of the messages.
func (b *Batch) Omit(i int32, by Substitute) {
	m := &b.Msgs[i]
	m.Omitted = true
	b.omitted = append(b.omitted, omission{msg: i, cut: int32(b.cut()) + m.Size, by: by})
}

// Omitted reports whether message i was left out, and where its substitute is. REQUIRES: the batch is done.
func (b *Batch) Omitted(i int) (Location, bool) {
	if !b.Msgs[i].Omitted {
		return Location{}, false
	}
	k, _ := b.omissionAt(i)
	return b.omitted[k].by.Location, true
}

// omissionAt finds the first omission that is not before message i.
func (b *Batch) omissionAt(i int) (at int, found bool) {
	return slices.BinarySearchFunc(b.omitted, int32(i), func(o omission, i int32) int { return int(o.msg - i) })
}

// Position is where the record of message i, or its substitute, is in the log. REQUIRES: the batch is done, or being folded.
func (b *Batch) Position(i int) message.Position {
	m := &b.Msgs[i]
	if m.Omitted {
		by, _ := b.Omitted(i)
		return by.Position
	}
	return b.Base + message.Position(m.Start-m.shift)
}

// cut is how many bytes of the records are left out.
func (b *Batch) cut() int {
	if n := len(b.omitted); n > 0 {
		return int(b.omitted[n-1].cut)
	}
	return 0
}

// locate finds the substitute of omission i. REQUIRES: everything before it is laid out.
func (b *Batch) locate(i int) {
	by := &b.omitted[i].by
	if by.Batch != nil {
		by.Position, by.Offset = by.Batch.Position(int(by.Msg)), by.Batch.Msgs[by.Msg].Offset
		by.Batch = nil
	}
	b.Msgs[b.omitted[i].msg].Offset = by.Offset
}
