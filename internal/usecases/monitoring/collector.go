package monitoring

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	dto "github.com/prometheus/client_model/go"

	"github.com/metaqio/metaq/internal/base/stats"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// readingTime is how long a scrape waits for a reading in progress, before it uses the previous reading.
const readingTime = 3 * time.Second

// scrape is what was read for the metrics of the node, or of one of its shards.
type scrape struct {
	opts       *Options
	conf       *Config
	conns      remoting.Stats
	bindings   []sample.Binding
	capacities []sample.Capacity

	broker    *broker.Broker
	gauges    broker.Gauges
	segments  []commitlog.SegmentInfo
	diskTotal int64
	diskFree  int64

	*busiest
}

// Gather implements prometheus.Gatherer.
func (e *Exporter) Gather() ([]*dto.MetricFamily, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.scraped = time.Now()
	if e.process == nil {
		e.process = prometheus.NewRegistry()
		e.process.MustRegister(
			collectors.NewGoCollector(collectors.WithGoCollectorRuntimeMetrics(collectors.MetricsGC, collectors.MetricsScheduler)),
			collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		)
	}
	all, err := e.process.Gather()
	for i, series := range e.collect() {
		f := &families[i]
		if len(series) > 0 {
			all = append(all, &dto.MetricFamily{Name: &f.name, Help: &f.help, Type: f.kind.metricType(), Metric: series})
			if f.alias != "" {
				all = append(all, &dto.MetricFamily{Name: &f.alias, Help: &f.help, Type: f.kind.metricType(), Metric: series})
			}
		}
	}
	slices.SortFunc(all, func(a, b *dto.MetricFamily) int { return strings.Compare(a.GetName(), b.GetName()) })
	return all, err
}

// collect gives the series of each of the families.
func (e *Exporter) collect() [][]*dto.Metric {
	series := make([][]*dto.Metric, len(families))
	node := scrape{opts: &e.opts, conf: e.conf.Load(), conns: e.opts.Connections(), bindings: e.reportedBindings(), capacities: e.capacities()}
	for i := range families {
		if !families[i].shard {
			series[i] = families[i].appendSeries(nil, &node)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), readingTime)
	defer cancel()
	led := map[string]*busiest{}
	for b := range e.opts.Brokers {
		s, name := node, b.Config().Name
		s.broker, s.gauges, s.segments, s.busiest = b, b.Gauges(), b.Shard().Log().Segments(), &busiest{}
		s.diskTotal, s.diskFree = b.Shard().DiskSize()
		leads := b.Leader().Here
		if leads {
			s.busiest = cmp.Or(e.busiest[name], s.busiest)
			led[name] = s.busiest
			s.rank(b.Sampler.Recent(ctx))
		}
		s.appendShard(series, leads)
	}
	e.busiest = led
	return series
}

// appendShard adds the series of a shard to those of each family.
func (s *scrape) appendShard(series [][]*dto.Metric, leads bool) {
	conf := s.broker.Config()
	ours := []*dto.LabelPair{label("shard", conf.Name)}
	theirs := []*dto.LabelPair{label("cluster", conf.Cluster), label("node_id", conf.Name), label("node_type", "broker")}
	for i := range families {
		f, common := &families[i], ours
		if f.rocketMQ() {
			common = theirs
		}
		switch {
		case !f.shard, !leads && (f.rocketMQ() || f.ranked()): // a sum over all nodes counts each shard once
		case f.ranked():
			if _, ok := s.series[f]; !ok {
				s.series[f] = f.appendSeries(nil, s, common...)
			}
			series[i] = append(series[i], s.series[f]...)
		default:
			series[i] = f.appendSeries(series[i], s, common...)
		}
	}
}

// ranked reports whether a family shows only the top topics, groups or clients. The ranking is computed once for each reading.
func (f *family) ranked() bool {
	return len(f.labels) > 0 && slices.Contains([]string{"group", "consumer_group", "topic", "language"}, f.labels[0])
}

// Prepare ranks the newest readings ahead of the next scrape, if there have been scrapes lately.
func (e *Exporter) Prepare() {
	const lately = 5 * time.Minute
	e.mu.Lock()
	defer e.mu.Unlock()
	if time.Since(e.scraped) < lately {
		e.collect()
	}
}

func label(name, value string) *dto.LabelPair { return &dto.LabelPair{Name: &name, Value: &value} }

// appendSeries reads a family.
func (f *family) appendSeries(series []*dto.Metric, s *scrape, common ...*dto.LabelPair) []*dto.Metric {
	add := func(values []string) *dto.Metric {
		pairs := append(make([]*dto.LabelPair, 0, len(common)+len(values)), common...)
		for i := range values {
			pairs = append(pairs, &dto.LabelPair{Name: &f.labels[i], Value: &values[i]})
		}
		slices.SortFunc(pairs, func(a, b *dto.LabelPair) int { return strings.Compare(*a.Name, *b.Name) })
		series = append(series, &dto.Metric{Label: pairs})
		return series[len(series)-1]
	}
	emit := func(v float64, labels ...string) {
		if f.kind == counter {
			add(labels).Counter = &dto.Counter{Value: &v}
		} else {
			add(labels).Gauge = &dto.Gauge{Value: &v}
		}
	}
	switch {
	case f.times != nil:
		add(nil).Histogram = inSeconds(f.times(s))
	case f.spread != nil:
		f.spread(s, func(h *dto.Histogram, labels ...string) { add(labels).Histogram = h })
	case f.each != nil:
		f.each(s, emit)
	default:
		emit(f.value(s))
	}
	return series
}

// cumulative makes the buckets that Prometheus wants. The last of the counts has no bound.
func cumulative(counts []int64, sum float64, bound func(i int) float64) *dto.Histogram {
	h := &dto.Histogram{SampleSum: &sum, SampleCount: new(uint64), Bucket: make([]*dto.Bucket, len(counts)-1)}
	for i, n := range counts {
		*h.SampleCount += uint64(n)
		if i < len(h.Bucket) {
			h.Bucket[i] = &dto.Bucket{UpperBound: new(bound(i)), CumulativeCount: new(*h.SampleCount)}
		}
	}
	return h
}

func inSeconds(t stats.Snapshot) *dto.Histogram {
	return cumulative(t.Counts[:], t.Sum.Seconds(), func(i int) float64 { return stats.UpperBound(i).Seconds() })
}

func oneIf(on bool) float64 {
	if on {
		return 1
	}
	return 0
}

// seconds converts milliseconds, also those since 1970.
func seconds(ms int64) float64 { return float64(ms) / 1000 }
