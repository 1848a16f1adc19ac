package client

import "sync/atomic"

type producerStats struct{ sent, failed, retried atomic.Int64 }

type consumerStats struct{ received, consumed, failed, stuck atomic.Int64 }

// countResult counts a message as consumed if err is nil, and as failed otherwise.
func (s *consumerStats) countResult(err error) {
	if err == nil {
		s.consumed.Add(1)
	} else {
		s.failed.Add(1)
	}
}

// Stats contains the totals of all producers and consumers of a client since its creation, for export to a metrics system.
type Stats struct {
	Sent     int64 // messages that a server has stored
	Unsent   int64 // messages whose send failed and will not be retried
	Resent   int64 // send attempts that were retries
	InFlight int64 // messages that are being sent now
	Received int64 // messages that were fetched
	Consumed int64 // messages that were handled, acknowledged or polled, or that a Consumer has returned to the broker after a failure
	Failed   int64 // handler calls that failed
	Stuck    int64 // handlers that ran longer than StuckAfter
}

// Stats returns the current counters.
func (c *Client) Stats() Stats {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.closedStats
	for _, p := range c.producers {
		s.addProducer(p)
	}
	for _, m := range c.members {
		s.addMember(m)
	}
	return s
}

func (s *Stats) addProducer(p *Producer) {
	s.Sent += p.stats.sent.Load()
	s.Unsent += p.stats.failed.Load()
	s.Resent += p.stats.retried.Load()
	s.InFlight += p.gate.Messages()
}

func (s *Stats) addMember(m *groupMember) {
	s.Received += m.stats.received.Load()
	s.Consumed += m.stats.consumed.Load()
	s.Failed += m.stats.failed.Load()
	s.Stuck += m.stats.stuck.Load()
}
