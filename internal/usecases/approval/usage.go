package approval

import (
	"iter"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
)

// recordOverhead is subtracted from the mean size of stored messages: applicants declare bodies, and a record also has a header and properties.
const recordOverhead = 512

// Usage compares a declared quantity with its measured value.
type Usage struct {
	Field    string  `json:"field" enum:"rate,message_bytes,members"`
	Declared int64   `json:"declared"`
	Measured float64 `json:"measured"`
}

// Exceeded reports whether more is measured than was declared.
func (u Usage) Exceeded() bool { return u.Measured > float64(u.Declared) }

// Measure compares what is approved with a sample. It is empty if nothing is approved, or the sample does not have the topic or group.
func (a *Application) Measure(s *sample.Sample) []Usage {
	r := a.InForce()
	if r == nil {
		return nil
	}
	rate, size, members, found := measure(r, s)
	if !found {
		return nil
	}
	list := []Usage{{"rate", r.Rate, rate}, {"message_bytes", r.MessageBytes, size}}
	if r.Kind != Topic { // the clients of a topic are counted with their groups
		list = append(list, Usage{"members", r.Members, float64(members)})
	}
	return list
}

func measure(r *Request, s *sample.Sample) (rate, size float64, members int, found bool) {
	switch r.Kind {
	case Topic:
		if t := s.Topic(r.Name); t != nil {
			return t.InRate, bodySize(t), 0, true
		}
	case Producer:
		if g := s.ProducerGroup(r.Name); g != nil {
			return g.Rate, ratio(g.ByteRate, g.Rate), g.Members, true
		}
	case Group:
		if g := s.Group(r.Name); g != nil {
			rate, size = consumed(s, g, "")
			if r.Broadcast { // the declared rate is that of one member
				rate /= float64(max(g.Members, 1))
			}
			return rate, size, g.Members, true
		}
	case Subscription:
		topic, group := SplitSubscription(r.Name)
		if g, t := s.Group(group), s.Topic(topic); g != nil && t != nil {
			rate, size = consumed(s, g, topic)
			return min(rate, t.InRate), size, g.Members, true // broadcast is declared for the group
		}
	}
	return 0, 0, 0, false
}

// consumed returns the rate and the mean size of the deliveries to a group from one topic, or from all if only is empty.
func consumed(s *sample.Sample, g *sample.Group, only string) (rate, size float64) {
	var bytes float64
	for i := range g.Topics {
		if t := &g.Topics[i]; only == "" || t.Topic == only {
			rate += t.OutRate
			bytes += t.OutRate * bodySize(s.Topic(t.Topic))
		}
	}
	return rate, ratio(bytes, rate)
}

// bodySize estimates the mean size of the bodies that arrive in a topic, which may be nil. It errs on the low side.
func bodySize(t *sample.Topic) float64 {
	if t == nil {
		return 0
	}
	return max(ratio(t.InByteRate, t.InRate)-recordOverhead, 0)
}

func ratio(a, b float64) float64 {
	if b == 0 {
		return 0
	}
	return a / b
}

// All yields the applications, for the server itself: it checks no role. Only pending ones have the derived fields.
func (s *Service) All() iter.Seq[*Application] {
	return func(yield func(*Application) bool) {
		var a Application
		for r := range applications.Ascend(s.records, "") {
			if a = r.Value; a.State == Pending {
				a = presented(a)
			}
			if !yield(&a) {
				return
			}
		}
	}
}
