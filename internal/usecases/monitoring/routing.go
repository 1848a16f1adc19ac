package monitoring

import (
	"cmp"
	"slices"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
)

// reportedBindings returns the node's bindings, as many as have series of their own: first those that are behind, then the busiest.
func (e *Exporter) reportedBindings() []sample.Binding {
	if e.opts.Bindings == nil {
		return nil
	}
	list := e.opts.Bindings()
	slices.SortStableFunc(list, func(a, b sample.Binding) int {
		return cmp.Or(cmp.Compare(b.Problem, a.Problem), cmp.Compare(b.LagAge, a.LagAge), cmp.Compare(b.Lost, a.Lost), cmp.Compare(b.Copies, a.Copies))
	})
	return list[:min(len(list), e.conf.Load().MaxLags)]
}

func routingFamilies() []family {
	of := func(name string, k kind, help string, value func(*sample.Binding) float64) family {
		return family{heading: aboutRouting, name: name, help: help, kind: k, labels: []string{"binding"}, each: func(s *scrape, emit func(float64, ...string)) {
			for i := range s.bindings {
				emit(value(&s.bindings[i]), s.bindings[i].Name)
			}
		}}
	}
	return []family{
		of("metaq_binding_copies_total", counter, "Copies that this node has made through a binding, with dead letters; `metrics-max-lags` bounds the bindings of these metrics.",
			func(b *sample.Binding) float64 { return float64(b.Copies) }),
		of("metaq_binding_lag_messages", gauge, "Messages of its topic, in the shards that this node leads, that a binding has not looked at, or whose copies wait.",
			func(b *sample.Binding) float64 { return float64(b.Lag) }),
		of("metaq_binding_lag_age_seconds", gauge, "Age of the oldest of them.", func(b *sample.Binding) float64 { return b.LagAge.Seconds() }),
		of("metaq_binding_retention_use_ratio", gauge, "How near that message is to its deletion by age or size, from 0 to 1.",
			func(b *sample.Binding) float64 { return b.RetentionUse }),
		of("metaq_binding_lost_messages", gauge, "Messages in those shards that were deleted before a binding had looked at them.",
			func(b *sample.Binding) float64 { return float64(b.Lost) }),
		of("metaq_binding_stopped", gauge, "1 if a binding cannot deliver, for another cause than a pause.",
			func(b *sample.Binding) float64 { return oneIf(b.Problem != "" && !b.Paused) }),
	}
}
