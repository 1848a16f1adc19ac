package collector

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/base/stats"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/flow/breaker"
	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/flow/ratelimiter"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/missed"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/clock"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/view/pop"
	"github.com/metaqio/metaq/internal/storage/view/queue"
)

const (
	// maxFreshScrapeSize is the number of topics, groups and subscriptions up to which every metrics scrape takes a new reading.
	maxFreshScrapeSize = 2000
	// maxAge is how long the reading of a larger shard is reused for scrapes. By default, that is until the next periodic reading.
	maxAge = metrics.SamplePeriod + time.Second
)

// Sources are what a sampler reads.
type Sources struct {
	Store     *store.Store
	Clients   *clients.Table
	Senders   *clients.Senders
	Meters    *metrics.Meters
	Pulling   *pulling.Service
	Pops      *pop.View
	Lite      LiteSubscriptions
	Letters   *letters.Ledger
	Missed    *missed.Ledger
	Breakers  *breaker.Service
	Throttle  *ratelimiter.Service
	Node      *ratelimiter.Node
	Scheduled func(*sample.Replica) // fills in timers, transactions and resizes
	Archive   func() sample.Archive
	Retained  func() sample.Retained
	Holding   func() sample.Holding
}

// Sampler takes the periodic readings of a shard. It is safe for concurrent use.
type Sampler struct {
	src    Sources
	census chan *census // contains the only census while it is not in use
	latest atomic.Pointer[cachedReading]
	sizes  *sizes
	stalls stalls

	mu      sync.Mutex // guards the following
	before  totals     // at the last call of Health
	step    time.Duration
	stepped time.Time
}

// cachedReading is a reading together with the data that decides whether the reading is still valid.
type cachedReading struct {
	*sample.Reading
	size  int
	term  uint64
	edits int64
}

// totals are the counters of the whole shard.
type totals struct {
	at                                  time.Time
	clock                               clock.Reading
	in, inBytes, out, outBytes, refused int64
	syncs                               stats.Snapshot
}

// New creates a sampler.
func New(src Sources) *Sampler {
	s := &Sampler{src: src, census: make(chan *census, 1)}
	s.sizes = &sizes{store: src.Store, topics: map[*queue.Topic][]queueSize{}}
	s.census <- &census{Sources: src, sizes: s.sizes, stalls: &s.stalls}
	s.before = s.totals()
	s.latest.Store(&cachedReading{Reading: &sample.Reading{}})
	return s
}

func (s *Sampler) totals() totals {
	c := &s.src.Meters.Stats
	return totals{
		at: time.Now(), clock: s.src.Store.Clock.Read(), in: c.Sends.Load(), inBytes: c.SendBytes.Load(),
		out: c.Pulled.Load() + c.Popped.Load(), outBytes: c.PulledBytes.Load() + c.PoppedBytes.Load(),
		refused: c.Refused.Load(), syncs: s.src.Store.Shard.Stats.Sync.Snapshot(),
	}
}

// leads is true of a single server even while a full disk keeps it from beginning a term.
func (s *Sampler) leads() bool { return !s.src.Store.Replicated() || s.src.Store.Term() != 0 }

// Health is the periodic reading of the replica, with rates since the last call. It reads no file.
func (s *Sampler) Health() sample.Replica {
	st, log := s.src.Store, s.src.Store.Shard.Log()
	r := sample.Replica{
		Shard: st.Config().Name, Leads: s.leads(), DiskUse: st.Shard.DiskUse(), LogBytes: int64(log.Tail() - log.Start()),
		Applied: int64(st.Shard.Applied()), DamagedBytes: log.DamagedBytes(), Unreadable: st.Shard.Stats.Unreadable.Load(),
	}
	r.RepairingBytes = log.Health().PendingBytes
	r.Removing = st.Config().WriteBlock.RemovalAge(st.Now())
	r.DiskSize, r.DiskFree = st.Shard.DiskSize()
	if err := st.Shard.WhyFull(); err != nil {
		r.DiskFull = refusal.Of(err).Text
	} else if why := st.Refusing.Load(); why != nil {
		r.DiskFull = why.Text
	}
	r.Archive, r.Retained, r.Holding = s.src.Archive(), s.src.Retained(), s.src.Holding()
	s.src.Scheduled(&r)
	s.readRateLimits(&r)

	s.mu.Lock()
	defer s.mu.Unlock()
	was, now := s.before, s.totals()
	s.before = now
	over := now.at.Sub(was.at)
	r.InRate, r.InByteRate = sample.Rate(now.in, was.in, over), sample.Rate(now.inBytes, was.inBytes, over)
	r.OutRate, r.OutByteRate = sample.Rate(now.out, was.out, over), sample.Rate(now.outBytes, was.outBytes, over)
	if why := s.src.Meters.Stats.LastRefused.Load(); why != nil {
		r.RefusedRate, r.Refusal = sample.Rate(now.refused, was.refused, over), why.Text
	}
	now.syncs.Count -= was.syncs.Count
	for i, n := range was.syncs.Counts {
		now.syncs.Counts[i] -= n
	}
	r.Sync = now.syncs.Quantile(0.99) / 2 // the lower bound of its bucket
	if err := st.Shard.Hangs(); err != nil {
		r.Sync, r.Hangs = max(r.Sync, over, time.Second), err.Error()
	}
	if step := now.clock.Step(was.clock); step.Abs() >= s.step.Abs() || now.at.Sub(s.stepped) > sample.Recent {
		s.step, s.stepped = step, now.at
	}
	r.ClockStep = s.step
	return r
}

// Count takes the periodic reading of topics and groups, with rates since the last call. It may wait for the disk.
func (s *Sampler) Count(ctx context.Context) *sample.Reading { return s.count(ctx, true) }

// Latest is the newest reading of topics and groups, however old.
func (s *Sampler) Latest() *sample.Reading { return s.latest.Load().Reading }

func (s *Sampler) count(ctx context.Context, periodic bool) *sample.Reading {
	var c *census
	select {
	case c = <-s.census:
		defer func() { s.census <- c }()
	case <-ctx.Done():
		return s.Latest()
	}
	next := &cachedReading{Reading: &sample.Reading{At: time.Now()}, term: s.src.Store.Term(), edits: s.edits()}
	if s.leads() {
		next.size, next.Producers, next.ProducerGroups = c.take(next.Reading), s.producerUsers(), s.producerGroups()
	}
	s.readRateLimits(&next.Replica)
	if periodic && c.base != nil && c.base.term == next.term {
		next.SetRates(c.base.Reading)
	}
	if periodic {
		c.base = next
	}
	s.latest.Store(next)
	return next.Reading
}

// readRateLimits fills in the delays caused by rate limits, breakers and degradation.
func (s *Sampler) readRateLimits(r *sample.Replica) {
	r.Degradation, r.HeldBytes = s.src.Node.Degradation(), s.src.Node.DelayedBytes()
	if s.leads() {
		r.Slowed, r.Breakers, r.DiskDelays = s.src.Throttle.Slowed(), s.src.Breakers.Tripped(), s.diskDelays()
	}
}

// diskDelays lists the groups that have lately waited for the node's budget of disk reads.
func (s *Sampler) diskDelays() (list []sample.Slowed) {
	disk := s.src.Store.Budget.Snapshot()
	for _, u := range disk.Groups {
		if d := u.Delays; u.Group != diskbudget.Server && time.Since(d.Last) <= sample.Recent {
			list = append(list, sample.Slowed{
				Kind: "group", Name: u.Group, Limit: sample.DiskLimit, Reads: true, Share: int64(cmp.Or(u.Limit, disk.Limit)),
				Since: d.Since, Last: d.Last, Delayed: d.Count, Waited: d.Held,
			})
		}
	}
	return list
}

// edits grows when a topic or group is changed or deleted. A new one can wait for the next reading.
func (s *Sampler) edits() int64 {
	st := s.src.Store
	st.Shard.RLock()
	defer st.Shard.RUnlock()
	return st.Topics.Changes() + st.Groups.Changes() - int64(st.Topics.Len()+st.Groups.Len())
}

// Recent returns a reading of topics and groups for a metrics scrape. It takes a new reading, unless that is expensive and a recent one
// exists.
func (s *Sampler) Recent(ctx context.Context) *sample.Reading {
	if l := s.latest.Load(); l.size <= maxFreshScrapeSize || time.Since(l.At) > maxAge || l.term != s.src.Store.Term() || l.edits != s.edits() {
		return s.count(ctx, false)
	}
	return s.Latest()
}
