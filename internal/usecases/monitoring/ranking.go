package monitoring

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	dto "github.com/prometheus/client_model/go"

	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
)

const (
	// others is the label of the series that sums all subjects without a series of their own. No topic or group can have that name.
	others = "(other)"
	// halfLife is how fast a ranking forgets; slowly, so that series do not come and go with each scrape.
	halfLife = 10 * time.Minute
)

// subject is what a series is about.
type subject struct{ group, topic, messageType string }

// ranked is the counters of a subject.
type ranked struct {
	subject
	counts, grown []int64
	score         float64 // the recent growth of the first counter
	round, order  int     // of its last reading
	summed        bool    // it was among the others then
}

// ranking limits the number of counter series: only the busiest subjects get their own. The series of the others accumulates increments,
// not totals, so it never decreases when a subject gets its own series or is deleted.
type ranking struct {
	all   map[subject]*ranked
	round int
	at    time.Time
	seen  []*ranked // in this round
	rest  []int64

	shown []*ranked // the result of the last round
}

// see takes the counters of a subject, and says how they have grown. Counters that are zero have series too: Prometheus' rate() sees only
// differences between samples, and would miss the first burst.
func (r *ranking) see(s subject, counts ...int64) (grown []int64) {
	x := r.all[s]
	if x == nil {
		if r.all == nil {
			r.all = map[subject]*ranked{}
		}
		both := make([]int64, 2*len(counts))
		x = &ranked{subject: s, counts: both[:len(counts)], grown: both[len(counts):]}
		r.all[s] = x
	}
	for i, n := range counts {
		x.grown[i], x.counts[i] = max(n-x.counts[i], 0), n
	}
	x.round, x.order, r.seen = r.round, len(r.seen), append(r.seen, x)
	return x.grown
}

// rank ends a round, and shows the n busiest and the others.
func (r *ranking) rank(n int) {
	decay := math.Exp2(-time.Since(r.at).Seconds() / halfLife.Seconds())
	for _, x := range r.seen {
		x.score = x.score*decay + float64(x.grown[0])
	}
	n = best(r.seen, n, func(a, b *ranked) int { return cmp.Or(cmp.Compare(b.score, a.score), a.order-b.order) })
	for index, x := range r.seen {
		if x.summed || index >= n { // the first value of a series is no growth to Prometheus
			if r.rest == nil {
				r.rest = make([]int64, len(x.grown))
			}
			for i, by := range x.grown {
				r.rest[i] += by
			}
		}
		x.summed = index >= n
	}
	r.shown = slices.Clone(r.seen[:n])
	if r.rest != nil {
		r.shown = append(r.shown, &ranked{subject: subject{group: others, topic: others}, counts: r.rest})
	}
	if len(r.all) > len(r.seen) {
		for s, x := range r.all {
			if x.round != r.round {
				delete(r.all, s)
			}
		}
	}
	r.round, r.at, r.seen = r.round+1, time.Now(), r.seen[:0]
}

// best sorts a list, and returns the smaller of n and its length.
func best[T any](list []T, n int, order func(a, b T) int) int {
	slices.SortFunc(list, order)
	return min(n, len(list))
}

// sizeBounds are RocketMQ's buckets for the sizes of messages.
var sizeBounds = [...]int64{1 << 10, 4 << 10, 512 << 10, 1 << 20, 2 << 20, 4 << 20}

// latencyCounters is how many numbers a metrics.Latency has: its buckets, and then their sum.
const latencyCounters = len(metrics.LatencyBounds) + 2

// busiest is the topics and groups of a shard that have series.
type busiest struct {
	reading *sample.Reading // that they were chosen from
	limits  *Config         // by which
	series  map[*family][]*dto.Metric

	lags, lagsLeft []lag // for metrics-max-lags
	worst          []lag // for metrics-top, with the sum of the others

	in, out ranking // messages and bytes
	dead    ranking
	timed   ranking // messages delivered, then the latencyCounters of deliveries and of acknowledgements

	sizes    [len(sizeBounds) + 1]int64
	sizesSum int64
}

// rank selects the busiest topics and groups of a reading, once for each reading.
func (s *scrape) rank(r *sample.Reading) {
	if r != s.reading || s.conf != s.limits {
		s.reading, s.limits, s.series = r, s.conf, map[*family][]*dto.Metric{}
		s.rankLags()
		s.rankCounters()
	}
}

func (s *scrape) rankCounters() {
	for i := range s.reading.Topics {
		t := &s.reading.Topics[i]
		if grown := s.in.see(subject{topic: t.Name, messageType: t.Type}, t.In, t.InBytes); s.in.round > 0 && grown[0] > 0 {
			bucket, _ := slices.BinarySearch(sizeBounds[:], grown[1]/grown[0])
			s.sizes[bucket] += grown[0]
			s.sizesSum += grown[1]
		}
	}
	latencies, scratch := s.broker.Meters.Latencies(), make([]int64, 0, 1+2*latencyCounters)
	for i := range s.reading.Groups {
		g, out := &s.reading.Groups[i], int64(0)
		if g.Deleted {
			continue
		}
		for k := range g.Topics {
			t := &g.Topics[k]
			s.out.see(subject{group: g.Name, topic: t.Topic}, t.Out, t.OutBytes)
			out += t.Out
		}
		s.dead.see(subject{group: g.Name}, g.Died)
		if l := latencies[g.Name]; l != nil {
			s.timed.see(subject{group: g.Name}, appendLatency(appendLatency(append(scratch, out), &l.Delivery), &l.Ack)...)
		}
	}
	for _, r := range []*ranking{&s.in, &s.out, &s.dead, &s.timed} {
		r.rank(s.conf.Top)
	}
}

func appendLatency(dst []int64, l *metrics.Latency) []int64 {
	for i := range l.Counts {
		dst = append(dst, l.Counts[i].Load())
	}
	return append(dst, l.Sum.Load())
}

// lag is a subscription with its group.
type lag struct {
	*sample.Subscription
	group *sample.Group
	order int // by name
}

// uncommitted is the subscription's part of the group's lag.
func (l lag) uncommitted() int64 {
	if l.Dropped {
		return 0
	}
	return l.Lag
}

// rankLags chooses the subscriptions that are furthest behind.
func (s *scrape) rankLags() {
	committed, live := make([]lag, 0, len(s.reading.Groups)), make([]lag, 0, len(s.reading.Groups))
	for i := range s.reading.Groups {
		g := &s.reading.Groups[i]
		for k := range g.Topics {
			if t := &g.Topics[k]; t.Committed || !t.Dropped && t.Lag > 0 {
				committed = append(committed, lag{&g.Topics[k], g, len(committed)})
			}
			if !g.Deleted && !g.Topics[k].Dropped {
				live = append(live, lag{&g.Topics[k], g, len(live)})
			}
		}
	}
	n := best(committed, s.conf.MaxLags, func(a, b lag) int { return cmp.Or(cmp.Compare(b.uncommitted(), a.uncommitted()), a.order-b.order) })
	s.lags, s.lagsLeft = committed[:n], committed[n:]
	slices.SortFunc(s.lags, func(a, b lag) int { return a.order - b.order })

	n = best(live, s.conf.Top, func(a, b lag) int { return cmp.Or(cmp.Compare(b.Lag, a.Lag), a.order-b.order) })
	s.worst = live
	if n < len(live) {
		rest := lag{Subscription: &sample.Subscription{Topic: others}, group: &sample.Group{Name: others}}
		for _, l := range live[n:] {
			rest.Add(l.Subscription)
		}
		s.worst = append(live[:n], rest)
	}
}

// lower makes a label of a word that a client has sent.
func lower(word string) string {
	const longest = 32
	return strings.ToLower(word[:min(len(word), longest)]) // which also mends its UTF-8
}
