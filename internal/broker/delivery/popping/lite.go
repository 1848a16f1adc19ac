package popping

import (
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/pop"
	"github.com/metaqio/metaq/internal/storage/view/queue"
)

// Package lite receives each lite topic by ordered pops of its light queue. The receipts name the parent topic, by which access is decided.

// Check returns the error that Pop would return for a request before it looks at any queue.
func (p *Pass) Check(r *Request) error {
	_, err := p.checkPop(r)
	return err
}

// SpendsAttempt reports whether an expired pop of a light queue counts as an attempt. It does not while a circuit breaker blocks the group.
func (p *Pass) SpendsAttempt(r *Request, g *entry.Group, o *pop.InOrder) bool {
	w := p.poppers.find(r.Group, r.Topic)
	w.mu.Lock()
	defer w.mu.Unlock()
	return p.spendsAttempt(w.cursor(PopTopic, 0), g, o)
}

// BreakerBlocks reports whether a circuit breaker blocks the delivery to a group.
func (p *Pass) BreakerBlocks(g *entry.Group) bool { return p.breakers.Blocks(g) }

// OnOrderedChange sets a function that is called when an acknowledgement, or a new invisible time, of an ordered pop is stored. It must not
// block. REQUIRES: the service is not in use yet.
func (s *Service) OnOrderedChange(f func(group, topic string)) { s.orderedChange = f }

// nameLite turns the receipt of a light queue into that of its lite topic.
func (r *Receipt) nameLite() {
	if parent, name, ok := queue.SplitLite(string(r.Topic)); ok {
		r.Topic, r.Lite = []byte(parent), name
	}
}
