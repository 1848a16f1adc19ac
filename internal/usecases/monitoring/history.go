package monitoring

func historyFamilies() []family {
	of := func(name string, k kind, help string, value func(diskBytes, errors int64) int64) family {
		return family{heading: aboutProcess, name: name, help: help, kind: k, value: func(s *scrape) float64 {
			if s.opts.History == nil {
				return 0
			}
			return float64(value(s.opts.History()))
		}}
	}
	return []family{
		of("metaq_history_disk_bytes", gauge, "Size of this node's files with the history of the charts.", func(diskBytes, _ int64) int64 { return diskBytes }),
		of("metaq_history_errors_total", counter, "Files of the history that could not be read, written or deleted; the log has the cause.",
			func(_, errors int64) int64 { return errors }),
	}
}
