package monitoring

import "github.com/metaqio/metaq/internal/broker/observe/sample"

func (e *Exporter) capacities() []sample.Capacity {
	if e.opts.Capacities == nil {
		return nil
	}
	return e.opts.Capacities()
}

func capacityFamilies() []family {
	of := func(name, help string, value func(sample.Capacity) int64) family {
		return family{heading: aboutGroups, name: name, help: help, kind: gauge, labels: []string{"limit"}, each: func(s *scrape, emit func(float64, ...string)) {
			for _, c := range s.capacities {
				emit(float64(value(c)), c.Name)
			}
		}}
	}
	return []family{
		of("metaq_capacity_used", "The largest count under a limit, such as `max-topics` or `bindings`.", func(c sample.Capacity) int64 { return c.Used }),
		of("metaq_capacity_limit", "That limit.", func(c sample.Capacity) int64 { return c.Limit }),
	}
}
