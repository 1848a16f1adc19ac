package monitoring

// Kafka is the source of the metrics of Kafka's protocol.
type Kafka interface {
	// Requests calls f with the number of requests for each name and error code.
	Requests(f func(request, code string, calls int64))
	// Connections is the number of open connections.
	Connections() int64
	// WaitingFetches is the number of fetches that wait for records.
	WaitingFetches() int64
	// ReadAhead returns the bytes that were read ahead for consumers and then fetched, and those that were dropped.
	ReadAhead() (used, dropped int64)
	// Groups returns the number of members that the node coordinates, and of the rebalances that it has begun.
	Groups() (members, rebalances int64)
	// ExpiredGroups is the number of unused groups that the node has deleted.
	ExpiredGroups() int64
}

func kafkaFamilies() []family {
	of := func(read func(Kafka) int64) func(*scrape) float64 {
		return func(s *scrape) float64 {
			if s.opts.Kafka == nil {
				return 0
			}
			return float64(read(s.opts.Kafka))
		}
	}
	return []family{
		{heading: aboutConnections, name: "metaq_kafka_connections", kind: gauge, help: "Open connections of Kafka's clients.", value: of(Kafka.Connections)},
		{heading: aboutConnections, name: "metaq_kafka_waiting_fetches", kind: gauge, help: "Fetches that wait for records.", value: of(Kafka.WaitingFetches)},
		{
			heading: aboutConnections, name: "metaq_kafka_requests_total", kind: counter, labels: []string{"request", "code"},
			help: "Requests of Kafka's clients by the first error code in their response; 0 is success.",
			each: func(s *scrape, emit func(float64, ...string)) {
				if s.opts.Kafka != nil {
					s.opts.Kafka.Requests(func(request, code string, calls int64) { emit(float64(calls), request, code) })
				}
			},
		},
		{
			heading: aboutConnections, name: "metaq_kafka_read_ahead_bytes_total", kind: counter, labels: []string{"outcome"},
			help: "Records that were read ahead for consumers of a backlog: `used` by the next fetch, or `dropped`.",
			each: func(s *scrape, emit func(float64, ...string)) {
				if s.opts.Kafka != nil {
					used, dropped := s.opts.Kafka.ReadAhead()
					emit(float64(used), "used")
					emit(float64(dropped), "dropped")
				}
			},
		},
		{
			heading: aboutConnections, name: "metaq_kafka_group_members", kind: gauge, help: "Members of the Kafka groups that this node coordinates.",
			value: of(func(k Kafka) int64 { members, _ := k.Groups(); return members }),
		},
		{
			heading: aboutConnections, name: "metaq_kafka_rebalances_total", kind: counter, help: "Rebalances of Kafka groups that this node has begun.",
			value: of(func(k Kafka) int64 { _, rebalances := k.Groups(); return rebalances }),
		},
		{
			heading: aboutConnections, name: "metaq_kafka_expired_groups_total", kind: counter,
			help: "Unused Kafka groups that this node has deleted.", value: of(Kafka.ExpiredGroups),
		},
	}
}
