package queue

// Each calls f with every queue there is, in no particular order. REQUIRES: the state lock, shared.
func (v *View) Each(f func(topic string, q *Queue)) {
	for name, t := range v.topics {
		for _, q := range t.Queues {
			f(name, q)
		}
	}
}
