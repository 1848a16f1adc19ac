package fetch

import (
	"slices"
	"sync/atomic"

	"github.com/metaqio/metaq/client/internal/group"
	"github.com/metaqio/metaq/message"
)

// Batch is what one pull has brought.
type Batch[M any] struct {
	Messages []M

	next  int64 // the offset behind what was looked at
	bytes int64
	epoch int
	taken atomic.Int64     // messages that somebody has begun with, or more
	left  atomic.Int64     // messages that are not done
	done  []atomic.Uint64  // a bit for each message; not in the message, which the application may copy meanwhile
	bits  [1]atomic.Uint64 // done of a small batch
}

// Item is one message of a batch.
type Item[M any] struct {
	Batch *Batch[M]
	Index int
}

// Message returns the message.
func (it Item[M]) Message() *M { return &it.Batch.Messages[it.Index] }

// Take gives the index of the next message that nobody has begun with, or one that is too large.
func (b *Batch[M]) Take() int { return int(b.taken.Add(1) - 1) }

// TakeUpTo takes the next messages, at most n. The caller must be the only one that takes from the batch.
func (b *Batch[M]) TakeUpTo(n int) (from, to int) {
	n = min(n, b.Untaken())
	to = int(b.taken.Add(int64(n)))
	return to - n, to
}

// Untaken counts the messages that nobody has begun with.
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

// trim leaves the messages of an answer to the next pull that are beyond a portion, but never the first.
func (q *Queue[M]) trim(b *Batch[M], body []byte) []byte {
	most := q.f.portion()
	if int64(len(body)) <= most || message.IsLight(q.place.Key.Topic) { // records of a light queue have the offsets of their topic
		return body
	}
	var r message.Record
	for at := 0; at < len(body); {
		n, err := r.Parse(body[at:])
		if err != nil {
			break // parse tells it
		}
		if at > 0 && int64(at+n) > most {
			b.next = int64(r.QueueOffset)
			return body[:at]
		}
		at += n
	}
	return body
}

// parse puts the messages of an answer into a batch. given says that the answer's memory is not used again.
func (q *Queue[M]) parse(b *Batch[M], answer []byte, given bool) error {
	body := q.trim(b, answer)
	if !given || len(body) < len(answer) { // a trimmed answer would keep more memory than is counted
		body = slices.Clone(body)
	}
	count, err := group.CountRecords(body)
	if err != nil {
		return err
	}
	if b.Messages, err = q.reader.Parse(body, count); err != nil {
		return err
	}
	b.bytes, b.done = int64(len(body)), b.bits[:]
	q.size.Store(b.bytes / int64(max(count, 1)))
	if words := (len(b.Messages) + 63) / 64; words > len(b.done) {
		b.done = make([]atomic.Uint64, words)
	}
	b.left.Store(int64(len(b.Messages)))
	return nil
}
