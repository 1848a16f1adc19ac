package monitoring

import "github.com/metaqio/metaq/internal/broker/observe/sample"

func takeoverFamilies() []family {
	of := func(name, help string, value func(sample.Takeover) float64) family {
		return family{
			heading: "Standby regions", name: name, help: help, kind: gauge, labels: []string{"cluster"},
			each: func(s *scrape, emit func(float64, ...string)) {
				if s.opts.Takeover == nil || s.opts.Control == nil {
					return
				}
				if t := s.opts.Takeover(); !t.Time.IsZero() {
					emit(value(t), s.opts.Control.Config().Cluster)
				}
			},
		}
	}
	return []family{
		of("metaq_takeover_timestamp_seconds", "When the cluster has last taken over from another one; absent if it never has.",
			func(t sample.Takeover) float64 { return float64(t.Time.Unix()) }),
		of("metaq_takeover_unsalvaged_shards", "Shards for which no folder of the former nodes was salvaged since.",
			func(t sample.Takeover) float64 { return float64(len(t.Unsalvaged)) }),
	}
}
