package queue

import (
	"slices"

	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// Claim requests an offset in this light queue for message msg of a batch. The offset overwrites message.LightOffset digits at index at of
// the batch's records. The message must be watched, because [Records] indexes it.
func (q *Queue) Claim(msg, at int) shard.Claim {
	return shard.Claim{On: q, Msg: int32(msg), At: int32(at), Len: message.LightOffset}
}

// Admit implements shard.Admitter: it gives messages their offsets. A light queue may be the target of one message and be claimed by the next, so both are
// numbered in the order in which they are folded.
func (*View) Admit(b *shard.Batch, a *shard.Admission) []message.Position {
	claims, term := b.Claims, a.Term
	for i := range b.Msgs {
		m := &b.Msgs[i]
		if !m.Omitted {
			m.Offset = m.Target.(*Queue).Assign(term)
		}
		for ; len(claims) > 0 && int(claims[0].Msg) == i; claims = claims[1:] {
			c := &claims[0]
			if q, ok := c.On.(*Queue); ok && !m.Omitted {
				c.Value = uint64(q.Assign(term))
				putDigits(b.Records[c.At:c.At+c.Len], c.Value)
			}
		}
	}
	return nil
}

func putDigits(digits []byte, n uint64) {
	for i := range slices.Backward(digits) {
		digits[i], n = byte('0'+n%10), n/10
	}
}

// Withdraw implements shard.Admitter.
func (*View) Withdraw(b *shard.Batch) {
	for _, m := range b.Msgs {
		if !m.Omitted {
			m.Target.(*Queue).Rewind(m.Offset)
		}
	}
	for _, c := range b.Claims {
		if q, ok := c.On.(*Queue); ok && !b.Msgs[c.Msg].Omitted {
			q.Rewind(message.QueueOffset(c.Value))
		}
	}
}

// Assign gives the next message its offset. In a new term, numbering begins again at what is folded. Only the log writer may call it.
func (q *Queue) Assign(term uint64) message.QueueOffset {
	if q.term != term {
		q.term, q.next = term, q.end
	}
	q.next++
	return q.next - 1
}

// Rewind takes back the assignments from an offset on. Only the log writer may call it.
func (q *Queue) Rewind(off message.QueueOffset) { q.next = min(q.next, off) }
