package monitoring

func removalFamilies() []family {
	return []family{{
		heading: aboutLog, name: "metaq_shard_removal_seconds", kind: gauge, shard: true,
		help: "Time since the removal of the shard began; 0 if the shard stays.",
		value: func(s *scrape) float64 {
			return s.broker.Config().Hold.RemovalAge(s.broker.Records.Now().UnixMilli()).Seconds()
		},
	}}
}
