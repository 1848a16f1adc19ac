package monitoring

import (
	"maps"
	"slices"
)

// Protocol has a node's counters for one client protocol.
type Protocol struct {
	Name           string
	SignInFailures int64

	// The classic protocol has other families for the following, and Closed is nil.
	Open, Panics int64
	Closed       map[string]int64 // by reason
}

func protocolFamilies() []family {
	each := func(name, help string, k kind, labels []string, of func(p Protocol, emit func(float64, ...string))) family {
		return family{heading: aboutConnections, name: name, help: help, kind: k, labels: labels, each: func(s *scrape, emit func(float64, ...string)) {
			if s.opts.Protocols != nil {
				for _, p := range s.opts.Protocols() {
					of(p, emit)
				}
			}
		}}
	}
	unlessClassic := func(name, help string, k kind, value func(Protocol) int64) family {
		return each(name, help, k, []string{"protocol"}, func(p Protocol, emit func(float64, ...string)) {
			if p.Closed != nil {
				emit(float64(value(p)), p.Name)
			}
		})
	}
	return []family{
		each("metaq_sign_in_failures_total", "Wrong secrets and signatures of keys; the classic protocol is `remoting`.", counter, []string{"protocol"},
			func(p Protocol, emit func(float64, ...string)) { emit(float64(p.SignInFailures), p.Name) }),
		unlessClassic("metaq_protocol_connections", "Open connections of each protocol except the classic one.", gauge,
			func(p Protocol) int64 { return p.Open }),
		each("metaq_protocol_connections_closed_total", "Connections of those protocols that the server has closed for a reason: plain-text, not-signed-in or bad-request.", counter,
			[]string{"protocol", "reason"}, func(p Protocol, emit func(float64, ...string)) {
				for _, reason := range slices.Sorted(maps.Keys(p.Closed)) {
					emit(float64(p.Closed[reason]), p.Name, reason)
				}
			}),
		unlessClassic("metaq_protocol_panics_total", "Panics that have ended a request or a connection; each is a bug, and the log has its stack.", counter,
			func(p Protocol) int64 { return p.Panics }),
	}
}
