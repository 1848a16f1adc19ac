package throttle

import "time"

// bucket is a token bucket that may be in debt, so a request of any size passes once the earlier ones are paid for.
type bucket struct {
	rate   int64         // tokens a second in the whole cluster; 0: no limit
	shards int64         // that share the rate, for the latest request
	burst  time.Duration // for how long unused tokens are saved
	paid   time.Duration // the time at which the bucket is full again
	delays delays
}

// setRate changes the rate. A higher one pays the debt sooner; a lower one does not make it larger.
func (b *bucket) setRate(now time.Duration, rate int64) {
	switch {
	case rate == b.rate:
		return
	case rate == 0:
		b.paid = 0
	case rate > b.rate && b.paid > now:
		b.paid = now + time.Duration(float64(b.paid-now)*float64(b.rate)/float64(rate))
	}
	b.rate = rate
}

// wait is the time until the debt is paid.
func (b *bucket) wait(now time.Duration) time.Duration { return max(b.paid-b.burst-now, 0) }

// take charges a request. It costs as many times its amount as shards share the rate.
func (b *bucket) take(now time.Duration, amount int) {
	if b.rate > 0 {
		b.paid = max(b.paid, now) + time.Duration(float64(amount)*float64(b.shards)*float64(time.Second)/float64(b.rate)+0.5)
	}
}

// available is the amount that can be taken without debt, and at least 1.
func (b *bucket) available(now time.Duration) int {
	saved := b.burst - max(b.paid-now, 0)
	return int(min(max(saved.Seconds()*float64(b.rate)/float64(b.shards), 1), 1<<30))
}

// pause is the time without a delay that ends a period of delays.
const pause = 10 * time.Second

// delays counts what a bucket has slowed.
type delays struct {
	since, last               time.Duration // zero: nothing yet
	delayed, refused, dropped int64
	waited                    time.Duration
}

func (d *delays) note(now time.Duration) {
	if d.last == 0 || now-d.last > pause {
		d.since = now
	}
	d.last = now
}
