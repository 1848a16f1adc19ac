package lite

import (
	"container/list"
	"slices"
	"sync"
	"time"
)

// table has the subscriptions of a shard. The fold takes mu under the state lock, so nothing may take the state lock while it holds mu.
type table struct {
	mu          sync.Mutex                              // guards the table and all its parts
	subscribers map[string]map[subscriberID]*subscriber // by group
	feeds       map[string][]*feed                      // by light queue, one for each group
	clients     int                                     // subscribers in all groups
	count       int                                     // subscriptions
}

// subscriberID identifies a subscriber in its group. With the user in it, nobody can change another user's subscriptions.
type subscriberID struct{ client, user, parent string }

// subscriber is a client of a group with its lite topics of one parent.
type subscriber struct {
	subscriberID
	group         string
	peer          Peer                     // of its last sync; may be nil
	subscriptions map[string]*subscription // by light queue
	ready         list.List                // of *subscription: those that a receive has to look at, oldest first
	wake          chan struct{}            // closed when ready grows or the subscriber is removed; nil if no receive waits
	seen          time.Time
	removed       bool

	// The attempt ID of the last receive that got messages, and its light queues.
	attempt   string
	attempted []string
}

// feed is the delivery state of one lite topic for one group.
type feed struct {
	group, queue string
	members      []*subscription
	ready        bool // it may have something to deliver
	claimed      bool // a receive is working on it

	timer *time.Timer // makes it ready when its messages become visible again
	due   time.Time   // of timer; zero if that is not running
}

type subscription struct {
	subscriber *subscriber
	feed       *feed
	listed     *list.Element // in subscriber.ready, or nil
}

// The methods below require mu, unless they say otherwise.

func (t *table) addSubscriber(group string, id subscriberID) *subscriber {
	if t.subscribers == nil {
		t.subscribers, t.feeds = map[string]map[subscriberID]*subscriber{}, map[string][]*feed{}
	}
	if t.subscribers[group] == nil {
		t.subscribers[group] = map[subscriberID]*subscriber{}
	}
	s := &subscriber{subscriberID: id, group: group, subscriptions: map[string]*subscription{}}
	t.subscribers[group][id] = s
	t.clients++
	return s
}

// removeSubscriber ends the subscriptions and the waiting receives of a subscriber.
func (t *table) removeSubscriber(s *subscriber) {
	if s.removed {
		return
	}
	for _, sub := range s.subscriptions {
		t.unsubscribe(sub)
	}
	s.removed = true
	s.wakeReceives()
	delete(t.subscribers[s.group], s.subscriberID)
	t.clients--
	if len(t.subscribers[s.group]) == 0 {
		delete(t.subscribers, s.group)
	}
}

func (t *table) feed(group, queue string) *feed {
	for _, f := range t.feeds[queue] {
		if f.group == group {
			return f
		}
	}
	return nil
}

func (t *table) subscribe(s *subscriber, queue string) {
	if s.subscriptions[queue] != nil {
		return
	}
	f := t.feed(s.group, queue)
	if f == nil {
		f = &feed{group: s.group, queue: queue}
		t.feeds[queue] = append(t.feeds[queue], f)
	}
	sub := &subscription{subscriber: s, feed: f}
	f.members, s.subscriptions[f.queue] = append(f.members, sub), sub
	t.count++
	f.markReady()
}

func (t *table) unsubscribe(sub *subscription) {
	s, f := sub.subscriber, sub.feed
	if sub.listed != nil {
		s.ready.Remove(sub.listed)
	}
	delete(s.subscriptions, f.queue)
	t.count--
	if f.members = slices.DeleteFunc(f.members, func(m *subscription) bool { return m == sub }); len(f.members) > 0 {
		return
	}
	if f.timer != nil {
		f.timer.Stop()
	}
	if t.feeds[f.queue] = slices.DeleteFunc(t.feeds[f.queue], func(other *feed) bool { return other == f }); len(t.feeds[f.queue]) == 0 {
		delete(t.feeds, f.queue)
	}
}

// markReady puts a feed on the ready lists of its subscribers. For a claimed feed, release does that.
func (f *feed) markReady() {
	f.ready = true
	if f.claimed {
		return
	}
	for _, m := range f.members {
		if m.listed == nil {
			m.listed = m.subscriber.ready.PushBack(m)
			m.subscriber.wakeReceives()
		}
	}
}

func (s *subscriber) wakeReceives() {
	if s.wake != nil {
		close(s.wake)
		s.wake = nil
	}
}

// claim returns the subscriber's next ready feed, which the caller has to release, or nil. It takes mu.
func (t *table) claim(s *subscriber) *feed {
	t.mu.Lock()
	defer t.mu.Unlock()
	for s.ready.Len() > 0 {
		sub := s.ready.Remove(s.ready.Front()).(*subscription)
		sub.listed = nil
		if f := sub.feed; f.ready && !f.claimed { // otherwise another member was faster
			f.ready, f.claimed = false, true
			return f
		}
	}
	return nil
}

// release ends a claim. The feed is ready again at once, or after a wait if that is positive. It takes mu.
func (t *table) release(f *feed, ready bool, wait time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f.claimed = false
	if ready || f.ready {
		f.markReady()
	}
	due := time.Now().Add(wait)
	if wait <= 0 || len(f.members) == 0 || !f.due.IsZero() && f.due.Before(due) { // after an earlier timer, the next receive sets this one
		return
	}
	f.due = due
	if f.timer != nil {
		f.timer.Reset(wait)
		return
	}
	f.timer = time.AfterFunc(wait, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		f.due = time.Time{}
		f.markReady()
	})
}

// wakeChannel returns a channel that is closed as soon as the subscriber has a ready feed. ok is false if the subscriber was removed. It takes mu.
func (t *table) wakeChannel(s *subscriber) (wake <-chan struct{}, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s.wake == nil {
		s.wake = make(chan struct{})
	}
	wake, s.seen = s.wake, time.Now()
	if s.ready.Len() > 0 {
		s.wakeReceives()
	}
	return wake, !s.removed
}
