package monitoring

import (
	"time"

	"github.com/metaqio/metaq/internal/broker/transfer/importing"
)

// importFamilies come from the control shard's leader only, so that a sum over all nodes counts each import once.
func importFamilies() []family {
	of := func(name, help string, value func(i *importing.Import, now time.Time) float64) family {
		return family{heading: aboutImports, name: name, help: help, kind: gauge, labels: []string{"broker"}, each: func(s *scrape, emit func(float64, ...string)) {
			if b := s.opts.Control; b != nil && b.Leader().Here {
				for row := range importing.Imports.Ascend(b.Records, "") {
					emit(value(&row.Value, b.Records.Now()), row.Key)
				}
			}
		}}
	}
	return []family{
		of("metaq_import_lag_messages", "Messages of an imported broker that were still to be copied at the importer's last report; from the control shard's leader.",
			func(i *importing.Import, _ time.Time) float64 { return float64(i.Progress.Lag) }),
		of("metaq_import_silence_seconds", "Time since the importer last reported progress without a problem, or 0 once the broker has moved; from the control shard's leader.",
			func(i *importing.Import, now time.Time) float64 { return i.Silence(now).Seconds() }),
	}
}
