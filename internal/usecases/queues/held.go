package queues

// Declares reports whether a topic is that of a queue, and whether the topic was there before its queue. Retention waits for such a queue.
func (s *Service) Declares(topic string) (queue, adopted bool) {
	q := s.queue(topic)
	return q != nil, q != nil && q.Adopted
}
