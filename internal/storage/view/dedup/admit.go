package dedup

import (
	"errors"
	"math"
	"sort"

	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// Claim has message msg of a batch count in the window. It is stored only if the window has none with its key, which lies at keyAt in the batch's records;
// with a keyLen of 0 it is stored in any case.
func (w *Window) Claim(msg int, hash uint64, keyAt, keyLen int) shard.Claim {
	return shard.Claim{On: w, Value: hash, Msg: int32(msg), At: int32(keyAt), Len: int32(keyLen)}
}

// Admit implements shard.Admitter: duplicates are left out, all others are on their way into their windows.
func (v *View) Admit(b *shard.Batch, a *shard.Admission) (needs []message.Position) {
	for i := range b.Claims { // so that the cache misses of a batch overlap
		if w, ok := b.Claims[i].On.(*Window); ok {
			v.touched ^= w.index.touch(b.Claims[i].Value)
		}
	}
	for i := range b.Claims {
		c := &b.Claims[i]
		w, ok := c.On.(*Window)
		if !ok {
			continue
		}
		if c.Len > 0 {
			if v.alike = w.Find(v.alike[:0], c.Value, a.Term); len(v.alike) > 0 {
				first, found, cold := w.firstOf(v.alike, b, b.Records[c.At:c.At+c.Len], a)
				if cold {
					withdraw(b, b.Claims[:i])
					return v.needs(b, a.Term)
				}
				if found {
					b.Omit(c.Msg, first)
					continue
				}
			}
		}
		w.enter(c.Value, a.Term, b, c.Msg)
	}
	return nil
}

// firstOf finds the oldest message with a key among those with its hash. cold says that a record has to be fetched for that.
func (w *Window) firstOf(alike []Alike, b *shard.Batch, key []byte, a *shard.Admission) (first shard.Substitute, found, cold bool) {
	oldest := int64(math.MaxInt64)
	for _, m := range alike {
		if m.Number >= oldest {
			continue
		}
		if m.Batch != nil {
			if location, _, ok := w.match(m.Batch.Record(int(m.Msg)), key); ok {
				oldest, first = m.Number, shard.Substitute{Location: location, Batch: m.Batch, Msg: m.Msg}
			}
			continue
		}
		record, err := a.Read(b, m.Position)
		if errors.Is(err, shard.ErrCold) {
			return first, false, true
		}
		if err != nil { // to store a message twice is better than not at all
			a.Log.Warn("a message could not be compared with an earlier one, and is stored", "earlier", int64(m.Position), "error", err)
			continue
		}
		if location, ok := w.matchLive(record, key, a.Now()); ok {
			oldest, first = m.Number, shard.Substitute{Location: location}
		}
	}
	return first, oldest < math.MaxInt64, false
}

// needs lists the committed records that messages of a batch have to be compared with.
func (v *View) needs(b *shard.Batch, term uint64) (list []message.Position) {
	for _, c := range b.Claims {
		if w, ok := c.On.(*Window); ok {
			v.alike = w.Find(v.alike[:0], c.Value, term)
			for _, m := range v.alike {
				if m.Batch == nil {
					list = append(list, m.Position)
				}
			}
		}
	}
	return list
}

// Withdraw implements shard.Admitter.
func (*View) Withdraw(b *shard.Batch) { withdraw(b, b.Claims) }

func withdraw(b *shard.Batch, claims []shard.Claim) {
	for _, c := range claims {
		if w, ok := c.On.(*Window); ok && !b.Msgs[c.Msg].Omitted {
			w.withdraw()
		}
	}
}

// FoldBatch implements shard.BatchView. The claims say which messages count, unless windows came or went since they were made.
func (v *View) FoldBatch(at shard.At, term uint64, b *shard.Batch) bool {
	known := b.Epoch == v.epoch
	for i := range b.Claims {
		c := &b.Claims[i]
		w, ok := c.On.(*Window)
		if !ok || b.Msgs[c.Msg].Omitted {
			continue
		}
		number := w.arrivals.take(term)
		if known && !b.Msgs[c.Msg].Gone {
			at.Position = b.Position(int(c.Msg))
			w.append(c.Value, at, number)
		}
	}
	return known || len(v.windows) == 0
}

// Agrees implements shard.Comparer.
func (v *View) Agrees(b *shard.Batch, i int, r *shard.Record) bool {
	if b.Epoch != v.epoch {
		return true
	}
	window, hash := v.windowOf(&r.Record)
	k := sort.Search(len(b.Claims), func(k int) bool { return int(b.Claims[k].Msg) >= i })
	for ; k < len(b.Claims) && int(b.Claims[k].Msg) == i; k++ {
		if w, ok := b.Claims[k].On.(*Window); ok {
			return w == window && b.Claims[k].Value == hash
		}
	}
	return window == nil
}

var _ interface {
	shard.Admitter
	shard.BatchView
} = (*View)(nil)
