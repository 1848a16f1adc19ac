package broker

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/entry"
	"github.com/metaqio/metaq/internal/shard"
	"github.com/metaqio/metaq/message"
)

// What waits for some time, and not for a moment, would wait longer when the clock is set back, by as much. Whoever leads therefore says in
// the log that popped messages and transactions are due that much earlier. (What delayed messages wait for is known to the agenda of timers.)

// clockSet is how far a clock goes back, in ms, that was set: less is the difference between two readings.
const clockSet = 500

// clockWatch sees a clock that is set back, for one who looks at it every second.
type clockWatch struct {
	clock *clock
	last  int64     // what it told, in ms
	seen  time.Time // when that was
	since time.Time // when it was first seen to be set back; zero when it is not
	sets  int64     // see clock.set
}

// back is by how much the clock was set back, in ms, since what was told was taken (taken); 0: it was not, or perhaps for a moment only.
func (w *clockWatch) back(now int64) int64 {
	if w.last-now <= clockSet {
		w.taken(now)
		return 0
	}
	if w.since.IsZero() {
		w.since = time.Now()
	}
	if time.Since(w.since) < clockHold && w.sets == w.clock.sets.Load() {
		return 0
	}
	return w.last + time.Since(w.seen).Milliseconds() - now
}

// taken says that what back has told is taken into account.
func (w *clockWatch) taken(now int64) {
	w.last, w.seen, w.since, w.sets = now, time.Now(), time.Time{}, w.clock.sets.Load()
}

// hastenPops makes popped messages due earlier when the clock was set back.
func (b *Broker) hastenPops(ctx context.Context, w *clockWatch) error {
	now := b.now()
	by := w.back(now)
	if by == 0 {
		return nil
	}
	if b.shard.Leads() {
		b.log.Warn("the clock was set back; popped messages are due that much earlier", "ms", by)
		if err := b.do(ctx, &entry.EndPops{Back: by}); err != nil {
			return err
		}
	}
	w.taken(now)
	return nil
}

// hastenTransactions is hastenPops for transactions that producers are to be asked about. Those that began since then are left alone.
func (b *Broker) hastenTransactions(ctx context.Context, w *clockWatch) error {
	now := b.now()
	by := w.back(now)
	if by == 0 {
		return nil
	}
	immunity := b.conf.Load().TransactionTimeout.Milliseconds()
	for behind := message.Position(-1); ; {
		b.shard.RLock()
		list := b.txns.After(nil, behind, "", checkBatch)
		b.shard.RUnlock()
		if len(list) == 0 {
			break
		}
		batch := shard.Batch{Lazy: true}
		now := b.now() // again: what began meanwhile is not from the future
		for i := range list {
			o := &list[i]
			behind = o.Position
			if due := o.Due(immunity); due > now && (o.Next != 0 || o.Stored > now+clockSet) {
				batch.Command(o.Check(max(due-by, now)))
			}
		}
		if batch.Empty() {
			continue
		}
		if err := b.shard.Do(ctx, &batch); err != nil {
			return err
		}
	}
	w.taken(now)
	return nil
}
