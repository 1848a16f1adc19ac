package importer

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/tools/importer/source"
	"github.com/metaqio/metaq/internal/usecases/imports"
	"github.com/metaqio/metaq/message"
)

// sweepPause is the time between two looks at the old broker.
const sweepPause = 200 * time.Millisecond

// sweep takes over what reaches the old broker until that has been quiet. Then the broker refuses all sends, and its open transactions move.
func (j *job) sweep(ctx context.Context, quiet time.Duration) error {
	j.Say("%s: taking over delayed messages and late arrivals, until none has come for %v", j.state.Shard, quiet)
	delayed, err := j.broker.Delayed(ctx)
	if err != nil {
		return err
	}
	for last, sweptTo, told := time.Now(), int64(-1), false; ; period.Sleep(ctx, sweepPause) {
		isQuiet := time.Since(last) >= quiet
		if err := j.readRuntime(ctx); err != nil {
			return err
		}
		if j.runtime.LogEnd == sweptTo && !isQuiet {
			continue
		}
		if j.runtime.Indexed {
			sweptTo = j.runtime.LogEnd
		}
		n, err := j.sweepOnce(ctx, delayed)
		if err != nil {
			return err
		}
		if n > 0 {
			last = time.Now()
		}
		if n > 0 || !isQuiet {
			continue
		}
		outstanding, err := delayed.PopsOutstanding(ctx)
		if err != nil {
			return err
		}
		if !outstanding {
			return j.close(ctx, delayed)
		}
		if !told {
			j.Say("%s: waiting until the invisible times of its popped messages are over", j.state.Shard)
		}
		told = true
		period.Sleep(ctx, followPause)
	}
}

// sweepOnce returns how many messages were new to the shard.
func (j *job) sweepOnce(ctx context.Context, delayed *source.Delayed) (int64, error) {
	if err := delayed.BeginRound(ctx); err != nil {
		return 0, err
	}
	arrivals, err := j.sweepArrivals(ctx) // it also reads the topics of the delayed messages
	if err != nil {
		return 0, err
	}
	timers, err := j.adopt(ctx, func(b *batcher) error { return delayed.Read(ctx, j.parkedInto(b)) })
	j.report.update(func(p *importing.Progress) { p.Problem = "" })
	return arrivals + timers, err
}

// parkedInto passes on the waiting messages of the topics that move.
func (j *job) parkedInto(b *batcher) func(*message.Record) error {
	return func(rec *message.Record) error {
		if !j.moves(source.Property(rec, message.PropertyRealTopic)) {
			return nil
		}
		return b.addRecord(rec)
	}
}

func (j *job) sweepArrivals(ctx context.Context) (int64, error) {
	if err := j.copyCatalog(ctx); err != nil {
		return 0, err
	}
	queues, _, err := j.contents(ctx)
	if err != nil {
		return 0, err
	}
	ranges, err := j.bounds(ctx)
	if err != nil {
		return 0, err
	}
	for _, r := range ranges {
		r.Next = queues[r.Queue].Swept
	}
	return j.adopt(ctx, func(b *batcher) error {
		return j.broker.Read(ctx, ranges, source.Visitor{
			Message: func(_ *message.Record, raw []byte) error { return b.add(raw) },
			Gap:     func(r *source.Range, to int64) error { j.reportExpired(r.Queue, r.Next, to); return nil },
		})
	})
}

// sweepAfterFence takes over all that the broker has accepted before a fence.
func (j *job) sweepAfterFence(ctx context.Context) error {
	period.Sleep(ctx, inFlightTime)
	if err := j.awaitIndexed(ctx); err != nil {
		return err
	}
	_, err := j.sweepArrivals(ctx)
	return err
}

// adopt has the shard take over records, and returns how many were new to it.
func (j *job) adopt(ctx context.Context, fill func(*batcher) error) (total int64, err error) {
	err = batched(func(records apiclient.Bytes, _ int64) error {
		var a importing.Adopted
		err := j.post(ctx, "/adopt", records, &a)
		n := a.Arrivals + a.Timers + a.Transactions
		total += n
		j.report.update(func(p *importing.Progress) { p.Adopted += n })
		return err
	}, fill)
	return total, err
}

// close ends the sweep. The shard asks the producers about the transactions that are still open.
func (j *job) close(ctx context.Context, delayed *source.Delayed) error {
	if err := j.broker.RefuseSends(ctx); err != nil {
		return err
	}
	if err := j.sweepAfterFence(ctx); err != nil {
		return err
	}
	open, err := j.adopt(ctx, func(b *batcher) error { return j.broker.OpenTransactions(ctx, j.parkedInto(b)) })
	if err == nil {
		err = j.awaitIndexed(ctx)
	}
	if err == nil {
		_, err = j.sweepOnce(ctx, delayed)
	}
	if err != nil {
		return err
	}
	j.Say("%s: it refuses all sends now; open transactions taken over: %d", j.state.Shard, open)
	return j.change(ctx, imports.ImportChange{Phase: importing.Moved})
}
