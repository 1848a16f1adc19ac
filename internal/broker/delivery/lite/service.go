package lite

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/retries"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/view/pop"
)

// Sources are the parts of the broker that the service uses.
type Sources struct {
	Store    *store.Store
	Registry *registry.Registry
	Clients  *clients.Table
	Meters   *metrics.Meters
	Sending  *sending.Service
	Retries  *retries.Service
	Popping  *popping.Service
	Pops     *pop.View
	Closed   <-chan struct{} // ends waiting receives
}

// Service keeps the lite subscriptions of a shard and serves their receives. It is safe for concurrent use, and its methods may block.
type Service struct {
	src     Sources
	store   *store.Store
	table   table
	waiting atomic.Int64 // receives

	deadLetters sync.Mutex // held from choosing a message until its dead letter is stored
}

// New makes the service. REQUIRES: the shard is not running yet.
func New(src Sources) *Service {
	s := &Service{src: src, store: src.Store}
	src.Store.Queues.OnLightAppend(s.appended)
	src.Popping.OnOrderedChange(s.changed)
	return s
}

// appended is called while log entries are applied, when a light queue has got a message.
func (s *Service) appended(queue string) {
	s.table.mu.Lock()
	defer s.table.mu.Unlock()
	for _, f := range s.table.feeds[queue] {
		f.markReady()
	}
}

// changed is called when a queue may have become deliverable to a group sooner than expected, for example after an acknowledgement.
func (s *Service) changed(group, queue string) {
	s.table.mu.Lock()
	defer s.table.mu.Unlock()
	if f := s.table.feed(group, queue); f != nil {
		f.markReady()
	}
}

// expiryPeriod is how often the leader looks for idle lite topics.
const expiryPeriod = time.Minute

// Run deletes idle lite topics until ctx ends with the leadership, and then forgets all subscriptions.
func (s *Service) Run(ctx context.Context) error {
	defer s.Reset()
	for period.Sleep(ctx, period.Until(expiryPeriod)) {
		if err := s.Expire(ctx); err != nil && ctx.Err() == nil {
			s.store.Log.Warn("idle lite topics cannot be deleted now; that is tried again", "error", err)
		}
	}
	return nil
}

// Reset forgets all subscriptions, and ends the waiting receives.
func (s *Service) Reset() {
	s.removeSubscribers(s.allSubscribers())
}

// Leave removes the subscriptions of a client that leaves a group.
func (s *Service) Leave(c *clients.Caller, group, clientID string) {
	s.table.mu.Lock()
	defer s.table.mu.Unlock()
	for id, sub := range s.table.subscribers[group] {
		if id.client == clientID && id.user == c.User {
			s.table.removeSubscriber(sub)
		}
	}
}

func (s *Service) allSubscribers() (all []*subscriber) {
	s.table.mu.Lock()
	defer s.table.mu.Unlock()
	for _, group := range s.table.subscribers {
		all = slices.AppendSeq(all, maps.Values(group))
	}
	return all
}

func (s *Service) removeSubscribers(list []*subscriber) {
	s.table.mu.Lock()
	defer s.table.mu.Unlock()
	for _, sub := range list {
		s.table.removeSubscriber(sub)
	}
}

// Tidy removes the subscribers that are no members of their groups and were silent since a time. A client that reconnects sooner keeps its subscriptions.
func (s *Service) Tidy(silentSince time.Time) {
	for _, sub := range s.allSubscribers() {
		member := s.src.Clients.Newest(sub.group, sub.client) != nil
		s.table.mu.Lock()
		if member {
			sub.seen = time.Now()
		} else if sub.seen.Before(silentSince) {
			s.table.removeSubscriber(sub)
		}
		s.table.mu.Unlock()
	}
}

// feedsPerLock is how many lite topics are read before the state lock is released, so that log entries can be applied.
const feedsPerLock = 256

// Rescan wakes the subscribers of all lite topics with a backlog. It covers changes that no event reports: an administrator's reset of
// offsets, a clock that was set, and a limit that was raised.
func (s *Service) Rescan() {
	s.table.mu.Lock()
	all := slices.Concat(slices.Collect(maps.Values(s.table.feeds))...)
	s.table.mu.Unlock()
	for feeds := range slices.Chunk(all, feedsPerLock) {
		s.store.Shard.RLock()
		s.table.mu.Lock()
		for _, f := range feeds {
			if t := s.store.Queues.Topic([]byte(f.queue)); t != nil && max(s.store.Offsets.Named(f.group, f.queue).At(0), 0) != t.Queues[0].End() {
				f.markReady()
			}
		}
		s.table.mu.Unlock()
		s.store.Shard.RUnlock()
	}
}

// Subscribed lists the parent topics of a group's lite consumers, and the light queues that they subscribe, in order.
func (s *Service) Subscribed(group string) (parents, queues []string) {
	s.table.mu.Lock()
	for id, sub := range s.table.subscribers[group] {
		parents, queues = append(parents, id.parent), slices.AppendSeq(queues, maps.Keys(sub.subscriptions))
	}
	s.table.mu.Unlock()
	slices.Sort(parents)
	slices.Sort(queues)
	return slices.Compact(parents), slices.Compact(queues)
}

// Counts returns the numbers of subscriptions and of waiting receives.
func (s *Service) Counts() (subscriptions int, waiting int64) {
	s.table.mu.Lock()
	defer s.table.mu.Unlock()
	return s.table.count, s.waiting.Load()
}

// Consumes reports whether a group appears to receive lite topics of a topic. It is for clients that have not told their type yet, as after a
// reconnect: a plain receive would give a lite consumer the messages of all lite topics.
func (s *Service) Consumes(group, topic string) bool {
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	if g := s.store.Groups.Get([]byte(group)); g != nil && g.Attributes[AttributeParent] == topic {
		return true
	}
	if s.store.Queues.HasLiteTopics(topic) && s.store.Offsets.Named(group, topic) == nil {
		return true
	}
	s.table.mu.Lock()
	defer s.table.mu.Unlock()
	for id := range s.table.subscribers[group] {
		if id.parent == topic {
			return true
		}
	}
	return false
}
