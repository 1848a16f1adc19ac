package kafkatxn

import (
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
)

const (
	maintenancePeriod = 30 * time.Second
	firstSweepPause   = time.Second // until each shard has answered once
	sweepTime         = 5 * time.Second
)

// maintain lets IDs expire, and ends the transactions that a takeover, a recovery or a restore has left behind, until the term ends.
func (c *Coordinator) maintain() {
	unswept := slices.Clone(c.router.Shards())
	for pause := firstSweepPause; period.Sleep(c.life, pause); {
		histories := c.opts.Histories()
		c.mu.Lock()
		c.expireIdle()
		for _, t := range c.all {
			c.abortIfInterrupted(t, histories)
		}
		if len(c.all) > 0 && len(unswept) == 0 {
			unswept = slices.Clone(c.router.Shards())
		}
		c.mu.Unlock()
		unswept = slices.DeleteFunc(unswept, func(shard string) bool {
			_, exists := histories[shard]
			return !exists || c.router.Leader(shard).ID != 0 && c.sweep(shard) == nil
		})
		pause = maintenancePeriod
		if len(unswept) > 0 {
			pause = firstSweepPause
		}
	}
}

// sweep ends the transactions that are open in a shard, and that no row is going to end there.
func (c *Coordinator) sweep(shard string) error {
	ctx, cancel := context.WithTimeout(c.life, sweepTime)
	defer cancel()
	open, err := openOp.Call(ctx, c.router, asServer(shard), 0)
	if refusal.Is(err, refusal.Unsupported) { // an older release has no transactions
		return nil
	}
	if open = slices.DeleteFunc(open, func(o broker.OpenTransaction) bool { return c.willEnd(shard, &o) }); len(open) == 0 {
		return err
	}
	if err := c.control.ConfirmLead(ctx); err != nil { // a newer coordinator may have begun them
		return err
	}
	for i := range open {
		o := &open[i]
		row, _ := c.Find(o.ID)
		commit := row.Writer == o.Producer && row.Serial == o.Serial && row.State == CompleteCommit
		ended, err := endOp.Call(ctx, c.router, asServer(shard), &broker.EndRequest{
			EndProducerTransaction: entry.EndProducerTransaction{Producer: o.Producer, Serial: o.Serial, Commit: commit},
		})
		if err != nil {
			return err
		}
		if ended.WasOpen && !commit { // otherwise it has ended as usual since the shard has answered
			c.count(Interrupted)
			c.opts.Log.Warn("a shard had a Kafka transaction that the coordinator does not know, so its messages there are aborted",
				"shard", shard, "transactional_id", o.ID, "messages", o.Messages, "began", time.UnixMilli(o.Began).UTC())
		}
	}
	return nil
}

// willEnd reports whether a row has a transaction with a shard. A transaction that lacks the shard is aborted.
func (c *Coordinator) willEnd(shard string, o *broker.OpenTransaction) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := c.all[o.ID]
	if t == nil || t.Writer != o.Producer || t.Serial != o.Serial {
		return false
	}
	_, joined := t.Shards[shard]
	if !joined && t.State == Ongoing {
		c.abort(t, Interrupted)
	}
	return joined
}
