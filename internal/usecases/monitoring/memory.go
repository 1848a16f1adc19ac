package monitoring

import "github.com/metaqio/metaq/internal/base/memory"

func memoryFamilies() []family {
	of := func(name string, k kind, help string, value func(memory.Stats) int64) family {
		return family{heading: aboutProcess, name: name, help: help, kind: k, value: func(s *scrape) float64 {
			if s.opts.Memory == nil {
				return 0
			}
			return float64(value(s.opts.Memory.Stats()))
		}}
	}
	return []family{
		of("metaq_request_memory_bytes", gauge, "Memory that large requests hold.", func(s memory.Stats) int64 { return s.Reserved }),
		of("metaq_request_memory_limit_bytes", gauge, "The value of request-memory-bytes in force.", func(s memory.Stats) int64 { return s.Limit }),
		of("metaq_request_memory_waiting", gauge, "Requests that wait for memory.", func(s memory.Stats) int64 { return s.Waiting }),
		of("metaq_request_memory_waits_total", counter, "Times that a request has waited for memory.", func(s memory.Stats) int64 { return s.Waits }),
		of("metaq_request_memory_refused_total", counter, "Requests refused for lack of memory.", func(s memory.Stats) int64 { return s.Refused }),
		of("metaq_request_memory_interrupted_total", counter, "Requests ended because their client stalled while others waited for memory.",
			func(s memory.Stats) int64 { return s.Interrupted }),
	}
}
