package monitoring

import (
	"slices"

	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
)

const aboutFloods = "Limits, breakers and degradation"

// maxSlowed bounds the series of a shard in each of these families.
const maxSlowed = 200

func floodFamilies() []family {
	slowed := func(name, help string, value func(*sample.Slowed) float64) family {
		return family{
			heading: aboutFloods, name: name, help: help, kind: counter, shard: true, labels: []string{"kind", "name", "limit", "requests"},
			each: func(s *scrape, emit func(float64, ...string)) {
				all := s.broker.Sampler.Latest().Slowed
				for _, x := range all[:min(len(all), maxSlowed)] {
					requests := "sends"
					if x.Reads {
						requests = "reads"
					}
					emit(value(&x), x.Kind, x.Name, x.Limit, requests)
				}
			},
		}
	}
	ofNode := func(name, help string, value func(*sample.Reading) float64) family {
		return family{heading: aboutFloods, name: name, help: help, kind: gauge, value: func(s *scrape) float64 {
			if s.opts.Control == nil {
				return 0
			}
			return value(s.opts.Control.Sampler.Latest())
		}}
	}
	return []family{
		slowed("metaq_limit_delays_total", "Sends that a limit has delayed, or times that it has held a reader; for up to 200 that were slowed within 10 minutes.",
			func(x *sample.Slowed) float64 { return float64(x.Delayed) }),
		slowed("metaq_limit_wait_seconds_total", "Time that sends have waited for a limit, or in which readers were held.",
			func(x *sample.Slowed) float64 { return x.Waited.Seconds() }),
		slowed("metaq_limit_refused_total", "Sends that a limit has refused.", func(x *sample.Slowed) float64 { return float64(x.Refused) }),
		slowed("metaq_limit_dropped_total", "One-way sends that a limit has refused, which their senders do not learn.",
			func(x *sample.Slowed) float64 { return float64(x.Dropped) }),
		{
			heading: aboutFloods, name: "metaq_disk_read_wait_seconds_total", help: "Time in which a group has waited for the node's budget of disk reads.",
			kind: counter, labels: []string{"group"}, each: diskWaits,
		},
		{
			heading: aboutFloods, name: "metaq_breaker_tripped", help: "1 for a group whose breaker has tripped, with its state: failing, open or probing.",
			kind: gauge, shard: true, labels: []string{"group", "state"}, each: func(s *scrape, emit func(float64, ...string)) {
				all := s.broker.Sampler.Latest().Breakers
				for _, b := range all[:min(len(all), maxSlowed)] {
					emit(1, b.Group, b.State)
				}
			},
		},
		ofNode("metaq_degradation_step", "The node's step of degradation, from 0 to 4.", func(r *sample.Reading) float64 { return float64(r.Degradation.Step) }),
		ofNode("metaq_held_bytes", "Bytes of the node's sends that wait for a limit.", func(r *sample.Reading) float64 { return float64(r.HeldBytes) }),
	}
}

func diskWaits(s *scrape, emit func(float64, ...string)) {
	if s.opts.Control == nil {
		return
	}
	waited := slices.DeleteFunc(s.opts.Control.Budget().Snapshot().Groups, func(u diskbudget.Usage) bool { return u.Group == diskbudget.Server || u.Delays.Count == 0 })
	for _, u := range waited[:min(len(waited), maxSlowed)] {
		emit(u.Delays.Held.Seconds(), u.Group)
	}
}
