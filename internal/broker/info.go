package broker

import (
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/stats"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
)

// Info contains a broker's runtime statistics, for operators.
type Info struct {
	metrics.Traffic
	Puts, PutBytes, PutFailed, Gets int64 // since the start
	Put99, Put999, PutMax           time.Duration
	PutTimes                        [len(PutTimeLimits) + 1]int64 // appends that took up to each limit, and longer
	LogMin, LogMax                  int64
	FoldBehind, Unsynced            int64
	DiskUse                         float64
	DiskTotal, DiskFree             int64
	GetMax                          time.Duration // of a pull's answer, without waiting for messages
	Earliest                        int64         // ms, of the log's oldest entry
	Timers, Waiting                 int64
	Overtaken                       int64 // see Stats
	PoolWaiting, PoolLimit          int
}

// PutTimeLimits are the bounds of RocketMQ's histogram of append times.
var PutTimeLimits = [...]time.Duration{
	2 * time.Millisecond, 10 * time.Millisecond, 50 * time.Millisecond, 100 * time.Millisecond, 200 * time.Millisecond, 500 * time.Millisecond,
	time.Second, 2 * time.Second, 3 * time.Second, 4 * time.Second, 5 * time.Second, 10 * time.Second,
}

// Info returns the broker's runtime statistics.
func (b *Broker) Info() Info {
	log := b.store.Shard.Log()
	append := b.store.Shard.Stats.Append.Snapshot()
	i := Info{
		Puts: b.Stats.Sends.Load(), PutBytes: b.Stats.SendBytes.Load(), PutFailed: b.Stats.Refused.Load(), Gets: b.Stats.Pulled.Load(),
		Put99: append.Quantile(0.99), Put999: append.Quantile(0.999), PutMax: append.Quantile(1),
		LogMin: int64(log.Start()), LogMax: int64(log.Tail()), FoldBehind: int64(log.Tail() - b.store.Shard.Applied()),
		Unsynced: int64(log.Tail() - log.Synced()), DiskUse: b.store.Shard.DiskUse(), Waiting: b.polls.Len(), PoolLimit: b.pool.Limit,
		Traffic: b.Meters.Traffic(), Overtaken: b.Stats.Overtaken.Load(),
	}
	for bucket, n := range append.Counts {
		k, _ := slices.BinarySearch(PutTimeLimits[:], stats.UpperBound(bucket))
		i.PutTimes[k] += n
	}
	pulls := b.Stats.PullTime.Snapshot()
	i.GetMax = pulls.Quantile(1)
	i.DiskTotal, i.DiskFree = b.store.Shard.DiskSize()
	if segments := log.Segments(); len(segments) > 0 {
		i.Earliest = segments[0].FirstTime
	}
	_, i.PoolWaiting = b.pool.Load()
	b.store.Shard.RLock()
	i.Timers = int64(b.timers.Len())
	b.store.Shard.RUnlock()
	return i
}
