package monitoring

import (
	"slices"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// repairedParts all have a series from the start, so that the first repair is an increase.
var repairedParts = []shard.Part{shard.PartLog, shard.PartViews, shard.PartVote, shard.PartReplica, noderecord.PartRecord}

func (s *scrape) repairOf(part shard.Part) sample.Repair {
	if s.opts.Repairs != nil {
		all := s.opts.Repairs(s.broker.Config().Name)
		if i := slices.IndexFunc(all, func(r sample.Repair) bool { return r.Part == string(part) }); i >= 0 {
			return all[i]
		}
	}
	return sample.Repair{}
}

func repairFamilies() []family {
	return []family{
		now(aboutLog, "metaq_log_repairing_bytes", "Damaged bytes that wait for another replica.",
			func(s *scrape) float64 { return float64(s.broker.Shard().Log().Health().PendingBytes) }),
		{
			heading: aboutLog, name: "metaq_log_repaired_bytes_total", help: "Damaged bytes that were restored.", kind: counter, shard: true,
			value: func(s *scrape) float64 { return float64(s.repairOf(shard.PartLog).Bytes) },
		},
		{
			heading: aboutLog, name: "metaq_repairs_total", help: "Repairs without a loss.", kind: counter, shard: true, labels: []string{"part"},
			each: func(s *scrape, emit func(float64, ...string)) {
				for _, part := range repairedParts {
					emit(float64(s.repairOf(part).Count), string(part))
				}
			},
		},
	}
}
