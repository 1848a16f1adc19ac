package kafkatxn

import (
	"context"
	"maps"
	"time"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// maxPendingBytes bounds the offsets of all open transactions.
const maxPendingBytes = 256 << 20

// AddShards adds shards to the producer's transaction, which begins if necessary. With onlyCheck, they have to be in it already.
func (c *Coordinator) AddShards(ctx context.Context, r Request, shards []string, onlyCheck bool) (txn entry.ProducerTransaction, _ error) {
	owner, err := c.admit(&r)
	if err != nil {
		return txn, err
	}
	histories := c.opts.Histories()
	err = c.update(ctx, r.ID, false, func(t *transaction) error {
		c.abortIfInterrupted(t, histories)
		if err := t.checkOpen(&r, owner, onlyCheck); err != nil {
			return err
		}
		for _, shard := range shards {
			if _, ok := t.Shards[shard]; !ok && onlyCheck {
				return errNotOpen
			}
		}
		if c.join(t, shards, histories) {
			c.save(t)
		}
		txn = entry.ProducerTransaction{Producer: t.Writer, Serial: t.Serial, Epoch: int32(t.Producer.Epoch), ID: t.id, User: t.User, Timeout: t.Timeout}
		return nil
	})
	return txn, err
}

// checkOpen refuses a request that cannot add to the transaction, or begin one unless mustBeOpen is set.
func (t *transaction) checkOpen(r *Request, owner string, mustBeOpen bool) error {
	if err := t.checkOwner(owner); err != nil {
		return err
	}
	if err := t.check(r.Producer); err != nil {
		return err
	}
	if mustBeOpen && t.State != Ongoing {
		return errNotOpen
	}
	return t.unlessEnding()
}

// join begins a transaction unless one is ongoing, and adds shards. It reports whether the row has changed. REQUIRES: mu.
func (c *Coordinator) join(t *transaction, shards []string, histories map[string]int64) (changed bool) {
	if t.State != Ongoing {
		now := c.control.Records.Now()
		t.State, t.Outcome, t.Previous, t.Shards = Ongoing, "", Producer{}, nil
		t.Writer, t.Serial, t.Began = t.Producer.ID, max(t.Serial+1, now.UnixMicro()), now.UnixMilli()
		if t.Committer == t.Producer {
			t.Committer = Producer{}
		}
		c.startTimeout(t, millis(t.Timeout))
		changed = true
	}
	for _, shard := range shards {
		if _, ok := t.Shards[shard]; !ok {
			joined := map[string]int64{shard: histories[shard]}
			maps.Copy(joined, t.Shards) // snapshots of the row share the old map
			t.Shards, changed = joined, true
		}
	}
	return changed
}

// startTimeout has the ongoing transaction aborted after a time. REQUIRES: mu.
func (c *Coordinator) startTimeout(t *transaction, after time.Duration) {
	serial := t.Serial
	t.timeout = panics.AfterFunc(c.opts.Log, after, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if t.State == Ongoing && t.Serial == serial && c.life.Err() == nil {
			c.abort(t, TimedOut)
		}
	})
}

func (t *transaction) stopTimeout() {
	if t.timeout != nil {
		t.timeout.Stop()
		t.timeout = nil
	}
}

// AddOffsets adds commits to the producer's transaction, which begins if necessary and mustBeOpen is not set.
func (c *Coordinator) AddOffsets(ctx context.Context, r Request, offsets []Offset, mustBeOpen bool) error {
	owner, err := c.admit(&r)
	if err != nil {
		return err
	}
	histories, shards := c.opts.Histories(), make([]string, len(offsets))
	for i := range offsets {
		shards[i] = offsets[i].Shard
	}
	return c.update(ctx, r.ID, true, func(t *transaction) error {
		if err := t.checkOpen(&r, owner, mustBeOpen); err != nil {
			return err
		}
		if err := c.checkOffsetBytes(t, offsets); err != nil {
			return err
		}
		c.join(t, shards, histories)
		changes := make([]records.Change, len(offsets))
		for i := range offsets {
			o := storedOffset{offsets[i], t.Writer, t.Serial}
			changes[i] = offsetsRows.Put(c.putOffset(t, o), o)
		}
		c.save(t, changes...)
		return nil
	})
}

// checkOffsetBytes refuses offsets that a shard might not be able to store in the entry of the commit. REQUIRES: mu.
func (c *Coordinator) checkOffsetBytes(t *transaction, offsets []Offset) error {
	more := 0
	for i := range offsets {
		more += offsets[i].size()
		if old, ok := t.offsets[(&storedOffset{Offset: offsets[i], Writer: t.Writer}).key()]; ok {
			more -= old.size()
		}
	}
	if limit := c.control.Shard().MaxBatch(); t.offsetBytes+more > limit {
		return refusal.New(refusal.MessageIllegal, "the offsets of the transaction count for %d bytes, the limit is %d (an eighth of ring-bytes)", t.offsetBytes+more, limit)
	}
	const smallBytes = 64 << 10 // other producers must not be able to stop the commits of a usual transaction
	if c.pendingBytes+more > maxPendingBytes && t.offsetBytes+more > smallBytes {
		return refusal.New(refusal.MessageIllegal, "the offsets of all open transactions have reached the limit of %d bytes", maxPendingBytes)
	}
	return nil
}

// putOffset adds or replaces an offset in memory, and returns its key. REQUIRES: mu.
func (c *Coordinator) putOffset(t *transaction, o storedOffset) (key string) {
	key = o.key()
	c.dropOffset(t, key)
	if t.offsets == nil {
		t.offsets = map[string]storedOffset{}
	}
	if c.pending[o.Group] == nil {
		c.pending[o.Group] = map[Partition]int{}
	}
	t.offsets[key], t.offsetBytes, c.pendingBytes = o, t.offsetBytes+o.size(), c.pendingBytes+o.size()
	c.pending[o.Group][o.Partition]++
	return key
}

// dropOffset undoes putOffset. REQUIRES: mu.
func (c *Coordinator) dropOffset(t *transaction, key string) {
	o, ok := t.offsets[key]
	if !ok {
		return
	}
	delete(t.offsets, key)
	t.offsetBytes, c.pendingBytes = t.offsetBytes-o.size(), c.pendingBytes-o.size()
	ofGroup := c.pending[o.Group]
	if ofGroup[o.Partition]--; ofGroup[o.Partition] == 0 {
		delete(ofGroup, o.Partition)
	}
	if len(ofGroup) == 0 {
		delete(c.pending, o.Group)
	}
}

// Unstable returns the partitions in which an open transaction has an offset of a group. Call it before reading the group's offsets.
func (c *Coordinator) Unstable(group string) map[Partition]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.pending[group])
}

// ConfirmedUnstable is [Coordinator.Unstable], but fails on a deposed leader, whose successor may have further transactions.
func (c *Coordinator) ConfirmedUnstable(ctx context.Context, group string) (map[Partition]int, error) {
	if err := c.control.ConfirmLead(ctx); err != nil {
		return nil, err
	}
	return c.Unstable(group), nil
}
