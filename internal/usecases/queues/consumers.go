package queues

import (
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/leader"
)

// Consumer describes a subscription.
type Consumer struct {
	Tag, Protocol, Address, User string
	Prefetch                     int   // when it began; 0: no limit
	Priority                     int32 // it gets messages only while all higher priorities are busy
	Sole                         bool  // it excludes all others
	Active                       bool  // it does not wait behind a single active consumer
	Since                        int64 // ms
}

// user is a use at the leader of the control shard.
type user struct {
	use
	round    uint64 // of its last request for a turn
	busy     bool
	hasAsked bool // for a turn
}

// users has the uses with one key, the oldest first. The lock of [usage] guards it.
type users struct {
	list     []*user
	active   *user // the single active consumer
	changed  chan struct{}
	rankedAt time.Time // when the queue has got its first consumer with a priority
}

func (us *users) add(u use) *user {
	one := &user{use: u}
	at := len(us.list)
	for at > 0 && us.list[at-1].Since > u.Since {
		at--
	}
	us.list = slices.Insert(us.list, at, one)
	if u.Active && us.active == nil { // an earlier leader has chosen it
		us.active = one
	}
	return one
}

func (us *users) remove(one *user) {
	us.list = slices.DeleteFunc(us.list, func(other *user) bool { return other == one })
	if us.active == one {
		us.active = nil
	}
	us.notify()
}

// awaitChange returns a channel that is closed when another consumer may have its turn.
func (us *users) awaitChange() <-chan struct{} {
	if us.changed == nil {
		us.changed = make(chan struct{})
	}
	return us.changed
}

func (us *users) notify() {
	if us.changed != nil {
		close(us.changed)
		us.changed = nil
	}
}

var listConsumersOp = leader.Op[[]string, map[string][]Consumer]{Name: "list-queue-consumers", Repeatable: true}

// ConsumersOf lists the consumers on all nodes of the queues of some topics, the oldest first. It checks no rights.
func (s *Service) ConsumersOf(ctx context.Context, topics []string) (map[string][]Consumer, error) {
	return listConsumersOp.Call(ctx, s.opts.Router, leader.Target{Shard: s.opts.Router.Control(), Identity: admission.ServerIdentity()}, topics)
}

func (s *Service) listConsumers(term uint64, topics []string) map[string][]Consumer {
	s.usage.lock(term)
	defer s.usage.mu.Unlock()
	byTopic := map[string][]Consumer{}
	for _, topic := range topics {
		q := s.queue(topic)
		if q == nil || s.usage.users[q.consumerKey()] == nil {
			continue
		}
		all := s.usage.users[q.consumerKey()]
		for _, one := range all.list {
			c := one.Consumer
			c.Active = !q.Settings.SingleActive || all.active == one
			byTopic[topic] = append(byTopic[topic], c)
		}
	}
	return byTopic
}
