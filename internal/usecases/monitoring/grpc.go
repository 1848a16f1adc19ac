package monitoring

// GRPC is the source of the metrics of gRPC.
type GRPC interface {
	// Requests calls f with the number of calls for each method and status.
	Requests(f func(method, status string, calls int64))
	// Connections is the number of open connections.
	Connections() int64
}

func grpcFamilies() []family {
	return []family{
		{
			heading: aboutConnections, name: "metaq_grpc_connections", kind: gauge, help: "Open gRPC connections.",
			value: func(s *scrape) float64 {
				if s.opts.GRPC == nil {
					return 0
				}
				return float64(s.opts.GRPC.Connections())
			},
		},
		{
			heading: aboutConnections, name: "metaq_grpc_requests_total", kind: counter, labels: []string{"method", "status"},
			help: "gRPC calls by the status of their response, or else by gRPC's own code after grpc-; MESSAGE_NOT_FOUND is a long poll without messages.",
			each: func(s *scrape, emit func(float64, ...string)) {
				if s.opts.GRPC != nil {
					s.opts.GRPC.Requests(func(method, status string, calls int64) { emit(float64(calls), method, status) })
				}
			},
		},
	}
}
