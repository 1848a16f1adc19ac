package ratelimiter

import (
	"time"

	"github.com/metaqio/metaq/internal/base/tokenbucket"
)

// bucket is a shard's part of one limit. Its rate is that of the whole cluster.
type bucket struct {
	tokenbucket.Bucket
	shards int64 // that share the rate, for the latest request
	delays delays
}

func newBucket(burst time.Duration) bucket {
	return bucket{Bucket: tokenbucket.Bucket{Burst: burst}, shards: 1}
}

// take charges a request. It costs as many times its amount as shards share the rate.
func (b *bucket) take(now time.Duration, amount int) { b.Take(now, float64(amount)*float64(b.shards)) }

// available is the amount that can be taken without debt, and at least 1.
func (b *bucket) available(now time.Duration) int {
	return int(min(max(b.Tokens(now)/float64(b.shards), 1), 1<<30))
}

// delayGap is the time without a delay that ends a period of delays.
const delayGap = 10 * time.Second

// delays records when and how often a bucket has delayed requests.
type delays struct {
	since, last               time.Duration // zero: nothing yet
	delayed, refused, dropped int64
	waited                    time.Duration
}

func (d *delays) record(now time.Duration) {
	if d.last == 0 || now-d.last > delayGap {
		d.since = now
	}
	d.last = now
}
