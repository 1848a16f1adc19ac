package fetch

import (
	"fmt"
	"math/bits"
	"slices"
	"sync/atomic"

	"github.com/metaqio/metaq/internal/base/buffers"
	"github.com/metaqio/metaq/internal/base/packed"
	"github.com/metaqio/metaq/message"
)

// Batch contains the messages of one pull.
type Batch[M any] struct {
	Messages []M

	next  int64 // the offset behind what was looked at
	bytes int64
	epoch int
	taken atomic.Int64     // messages that somebody has begun with, or more
	left  atomic.Int64     // messages that are not done
	done  []atomic.Uint64  // a bit for each message; not in the message, which the application may copy meanwhile
	bits  [1]atomic.Uint64 // done of a small batch

	// With Fetcher.Reuses:
	buffers buffers.Set
	memory  *[]M // of Messages
}

// Item is one message of a batch.
type Item[M any] struct {
	Batch *Batch[M]
	Index int
}

// Message returns the message.
func (it Item[M]) Message() *M { return &it.Batch.Messages[it.Index] }

// Take claims the next unclaimed message and returns its index, which is out of range if none is left.
func (b *Batch[M]) Take() int { return int(b.taken.Add(1) - 1) }

// TakeUpTo takes the next messages, at most n. The caller must be the only one that takes from the batch.
func (b *Batch[M]) TakeUpTo(n int) (from, to int) {
	n = min(n, b.Untaken())
	to = int(b.taken.Add(int64(n)))
	return to - n, to
}

// Untaken returns the number of unclaimed messages.
func (b *Batch[M]) Untaken() int { return max(len(b.Messages)-int(b.taken.Load()), 0) }

// pending is the first message that is not done, or nil.
func (b *Batch[M]) pending() *M {
	for i := range b.Messages {
		if b.done[i/64].Load()&(1<<(i%64)) == 0 {
			return &b.Messages[i]
		}
	}
	return nil
}

// measure finds the messages of an answer that a batch takes. Those beyond a portion are left to the next pull, but never the first.
func (q *Queue[M]) measure(b *Batch[M], answer []byte) (taken packed.Extent, _ error) {
	most := q.f.portion()
	light := message.IsLight(q.location.Key.Topic) // its records have the offsets of their topic
	for m := new(packed.Measurer); m.Stored < len(answer); taken = m.Extent {
		if !m.Next(answer[m.Stored:]) {
			return taken, fmt.Errorf("message %d of an answer is malformed", m.Records)
		}
		if int64(m.Classic) > most && m.Records > 1 && !light {
			b.next = int64(m.Offset)
			break
		}
	}
	return taken, nil
}

// parse puts the messages of an answer into a batch. given is the answer's memory if that is not used again.
func (q *Queue[M]) parse(b *Batch[M], answer, given []byte) error {
	taken, err := q.measure(b, answer)
	if err != nil {
		return err
	}
	if taken.Stored < len(answer) { // a shortened answer would keep more memory than is counted
		answer, given = answer[:taken.Stored], nil
	}
	answer, properties := q.f.allocate(b, answer, given, taken)
	if b.Messages, err = q.reader.Parse(b.Messages, packed.NewStream(answer, properties)); err != nil {
		return err
	}
	b.bytes, b.done = int64(taken.Classic), b.bits[:]
	q.size.Store(b.bytes / int64(max(taken.Records, 1)))
	if words := (len(b.Messages) + 63) / 64; words > len(b.done) {
		b.done = make([]atomic.Uint64, words)
	}
	b.left.Store(int64(len(b.Messages)))
	return nil
}

// allocate fills a batch with zeroed messages, and returns memory that the batch may keep: the response, and space for the properties of
// packed records.
func (f *Fetcher[M]) allocate(b *Batch[M], answer, given []byte, of packed.Extent) (kept, properties []byte) {
	if !f.Reuses {
		b.Messages = make([]M, of.Records)
		if given == nil {
			answer = slices.Clone(answer)
		}
		return answer, make([]byte, 0, of.Properties)
	}
	if b.memory, _ = f.unused.Get().(*[]M); b.memory == nil || cap(*b.memory) < of.Records || cap(*b.memory) > 8*of.Records {
		b.memory = new(make([]M, 1<<bits.Len(uint(max(of.Records, 1)-1))))
	}
	b.Messages = (*b.memory)[:of.Records]
	if given == nil {
		answer = append(b.buffers.Take(len(answer))[:0], answer...)
	} else {
		b.buffers.Adopt(given)
	}
	*b.memory = b.Messages
	return answer, b.buffers.Take(of.Properties)[:0]
}

// release reuses the memory of a batch that is done.
func (f *Fetcher[M]) release(b *Batch[M]) {
	if b.memory != nil {
		clear(*b.memory)
		f.unused.Put(b.memory)
		b.buffers.Release()
	}
}
