package monitoring

import "github.com/metaqio/metaq/internal/broker/transfer/backups"

const aboutBackups = "Backups"

func backupFamilies() []family {
	return []family{{
		heading: aboutBackups, name: "metaq_backup_age_seconds", kind: gauge, labels: []string{"cluster"},
		help: "Age of the newest complete backup or, while there is none, of the first attempt; from the control shard's leader.",
		each: func(s *scrape, emit func(float64, ...string)) {
			if b := s.opts.Control; b != nil && b.Leader().Here {
				if _, age, ok := backups.Read(b.Records); ok {
					emit(age.Seconds(), b.Config().Cluster)
				}
			}
		},
	}}
}
