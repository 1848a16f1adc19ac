package monitoring

import "github.com/metaqio/metaq/internal/broker/observe/sample"

func spoolFamilies() []family {
	of := func(name string, k kind, help string, value func(sample.Spool) int64) family {
		return family{heading: aboutProcess, name: name, help: help, kind: k, value: func(s *scrape) float64 {
			if s.opts.Spool == nil {
				return 0
			}
			return float64(value(s.opts.Spool()))
		}}
	}
	return []family{
		of("metaq_spool_waiting_messages", gauge, "Messages of available topics that wait on this node's disk for a leader.", func(s sample.Spool) int64 { return s.Waiting }),
		of("metaq_spool_bytes", gauge, "Size of this node's spool; `spool-bytes` limits it.", func(s sample.Spool) int64 { return s.Bytes }),
		of("metaq_spool_kept_messages_total", counter, "Messages that this node has put into its spool.", func(s sample.Spool) int64 { return s.Kept }),
		of("metaq_spool_delivered_messages_total", counter, "Spooled messages that have entered their topic.", func(s sample.Spool) int64 { return s.Delivered }),
		of("metaq_spool_refused_messages_total", counter, "Spooled messages that a leader has refused, or that were in a damaged file.",
			func(s sample.Spool) int64 { return s.Refused }),
		of("metaq_spool_rejected_sends_total", counter, "Sends to available topics that the spool did not take; their producers got an error.",
			func(s sample.Spool) int64 { return s.Rejected }),
	}
}
