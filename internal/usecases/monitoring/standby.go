package monitoring

import "github.com/metaqio/metaq/internal/broker/observe/sample"

func standbyFamilies() []family {
	of := func(name, help string, value func(sample.Standby) float64) family {
		return family{
			heading: "Standby regions", name: name, help: help, kind: gauge, labels: []string{"shard", "region", "standby"},
			each: func(s *scrape, emit func(float64, ...string)) {
				if s.opts.Standby != nil {
					for _, x := range s.opts.Standby() {
						emit(value(x), x.Shard, x.Region, x.Node)
					}
				}
			},
		}
	}
	return []family{
		of("metaq_standby_lag_seconds", "Age of the oldest entry that a node of a standby region lacks; from the shard's leader.",
			func(x sample.Standby) float64 { return x.Lag.Seconds() }),
		of("metaq_standby_retention_ratio", "Share that such a node lacks of what retention keeps; at 1 it may need a snapshot.",
			func(x sample.Standby) float64 { return x.RetentionUse }),
	}
}
