package monitoring

import "github.com/metaqio/metaq/internal/broker/lifecycle/resizing"

func removalFamilies() []family {
	return []family{{
		heading: aboutLog, name: "metaq_shard_removal_seconds", kind: gauge, shard: true,
		help: "Time since the removal of the shard began; 0 if the shard stays.",
		value: func(s *scrape) float64 {
			return s.broker.Config().WriteBlock.RemovalAge(s.broker.Records.Now().UnixMilli()).Seconds()
		},
	}, {
		heading: aboutLog, name: "metaq_topic_resize_seconds", kind: gauge, shard: true,
		help: "In the control shard, the age of the oldest resize of a topic that is under way; otherwise 0.",
		value: func(s *scrape) float64 {
			_, age := resizing.Oldest(s.broker.Records)
			return age.Seconds()
		},
	}}
}
