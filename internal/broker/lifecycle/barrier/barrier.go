package barrier

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/flow/readgate"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/view/pop"
	"github.com/metaqio/metaq/message"
)

// Topics has the barriers of a shard, by the name of the topic. Part of the on-disk format.
const Topics = records.Table[Topic]("barriers")

// Topic is the barriers of a topic on one shard, oldest first.
type Topic struct {
	ID       uint64    `json:"id,string"`
	Barriers []Barrier `json:"barriers"`
}

// Offsets maps queue IDs to offsets.
type Offsets map[int32]message.QueueOffset

// Barrier marks the offsets at which ordered consumers must wait during one step of a resize.
type Barrier struct {
	Key
	At     Offsets            `json:"at"`              // the first message behind it; negative while that is being found
	Awaits map[string]Offsets `json:"awaits,omitzero"` // by shard: where the old route's messages end; nil until they do
}

// Key identifies a barrier among those of its topic.
type Key struct {
	Begun int64 `json:"begun"` // the change, in ms since 1970
	Step  int   `json:"step"`
}

// Question asks whether a group may pass a barrier.
type Question struct {
	Group, Topic string
	TopicID      uint64
	Key
}

// Check reports whether a group may pass a barrier. awaits is the barrier's Awaits field.
type Check func(ctx context.Context, q Question, awaits map[string]Offsets) bool

const (
	// checkTime bounds a check, and passTime is for how long its result counts: a reset may take the group back.
	checkTime, passTime = 2 * time.Second, 5 * time.Second
	checkPause          = 250 * time.Millisecond
)

// Service has the barriers of a shard. It is safe for concurrent use.
type Service struct {
	store   *store.Store
	records *records.Store
	pops    *pop.View
	locked  func(group string) bool
	check   Check
	wake    chan struct{}

	mu      sync.Mutex // guards the following
	waiting map[Question]map[string]Offsets
	passed  map[checkKey]time.Time
}

// checkKey identifies the cached result of a check. A result from before the barrier knew its awaited offsets does not apply afterwards.
type checkKey struct {
	Question
	complete bool
}

// New creates the service. locked reports whether a group has queue locks. Without check, the awaited queues are all on this shard.
func New(st *store.Store, r *records.Store, pops *pop.View, locked func(group string) bool, check Check) *Service {
	s := &Service{
		store: st, records: r, pops: pops, locked: locked, check: check, wake: make(chan struct{}, 1),
		waiting: map[Question]map[string]Offsets{}, passed: map[checkKey]time.Time{},
	}
	if check == nil {
		s.check = func(_ context.Context, q Question, awaits map[string]Offsets) bool {
			return awaits != nil && s.Finished(q, awaits[st.Config().Name])
		}
	}
	return s
}

// End implements [readgate.Barriers].
func (s *Service) End(r readgate.Reader, ordered bool) (end message.QueueOffset, bounded bool) {
	t, ok := Topics.Peek(s.records, r.Topic.Name)
	if !ok || t.ID != r.Topic.ID || r.Broadcast || !ordered && !s.locked(r.Group.Name) {
		return 0, false
	}
	from := message.QueueOffset(r.Offset)
	for _, b := range t.Barriers {
		at, has := b.At[r.Queue.ID()]
		if at >= 0 { // retention moves a barrier along, because a group may still have messages of the old route
			at = max(at, r.Queue.Min())
		}
		switch {
		case !has || 0 <= at && at < from:
		case at < 0:
			return from, true
		case at > from || !s.mayPass(Question{r.Group.Name, r.Topic.Name, t.ID, b.Key}, b.Awaits):
			return at, true
		}
	}
	return 0, false
}

// mayPass returns the result of the last check. If the group could not pass, Run checks again.
func (s *Service) mayPass(q Question, awaits map[string]Offsets) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.passed[checkKey{q, awaits != nil}]) < passTime {
		return true
	}
	s.waiting[q] = awaits
	select {
	case s.wake <- struct{}{}:
	default:
	}
	return false
}

// Run checks whether the groups that wait at a barrier may pass, until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-s.wake:
		}
		s.mu.Lock()
		waiting := maps.Clone(s.waiting)
		clear(s.waiting)
		maps.DeleteFunc(s.passed, func(_ checkKey, at time.Time) bool { return time.Since(at) >= passTime })
		s.mu.Unlock()
		var checks sync.WaitGroup
		for q, awaits := range waiting {
			checks.Go(func() { s.ask(ctx, q, awaits) })
		}
		checks.Wait()
		period.Sleep(ctx, checkPause)
	}
}

func (s *Service) ask(ctx context.Context, q Question, awaits map[string]Offsets) {
	ctx, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()
	if s.check(ctx, q, awaits) {
		s.mu.Lock()
		s.passed[checkKey{q, awaits != nil}] = time.Now()
		s.mu.Unlock()
		s.store.Gates.Wake()
	}
}

// Of returns the barriers of a topic, the oldest first.
func (s *Service) Of(topic string, id uint64) []Barrier {
	if row, _ := Topics.Get(s.records, topic); row.Value.ID == id {
		return row.Value.Barriers
	}
	return nil
}

// Finished reports whether a group has handled this shard's messages of a topic before some offsets.
func (s *Service) Finished(q Question, ends Offsets) bool {
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	group, name := []byte(q.Group), []byte(q.Topic)
	for id, end := range s.awaited(q, ends) {
		queue := s.store.Queues.Topic(name).Queues[id]
		oldest, _ := s.pops.Oldest(q.Group, q.Topic, id)
		next := queue.Isolation().SkipAborted(max(s.store.Offsets.Of(group, name).At(id), queue.Min()))
		if next < end || oldest < end || s.pops.FIFO(group, name, id).WaitingBetween(0, end) > 0 {
			return false
		}
	}
	return true
}

// Awaited returns the offsets in this shard that a reader has to reach for a barrier. Queues that cannot be read any more count as finished.
func (s *Service) Awaited(q Question, ends Offsets) Offsets {
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	return s.awaited(q, ends)
}

// awaited implements Awaited. REQUIRES: the state lock, shared.
func (s *Service) awaited(q Question, ends Offsets) Offsets {
	t, queues, awaited := s.store.TopicOf([]byte(q.Topic)), s.store.Queues.Topic([]byte(q.Topic)), Offsets{}
	if t == nil || t.ID != q.TopicID || queues == nil {
		return nil
	}
	for id, end := range ends {
		if id >= 0 && id < t.ReadQueues && int(id) < len(queues.Queues) {
			awaited[id] = s.beforeLaterBarriers(q, id, min(end, queues.Queues[id].End()))
		}
	}
	return awaited
}

// beforeLaterBarriers lowers an awaited offset to the later barriers in its queue. If a shard has lost entries, the offset may lie behind such a
// barrier, and the two barriers would wait for each other. REQUIRES: the state lock, shared.
func (s *Service) beforeLaterBarriers(q Question, id int32, end message.QueueOffset) message.QueueOffset {
	t, ok := Topics.Peek(s.records, q.Topic)
	if !ok || t.ID != q.TopicID {
		return end
	}
	for _, b := range t.Barriers {
		if at, has := b.At[id]; has && at >= 0 && cmp.Or(cmp.Compare(b.Begun, q.Begun), cmp.Compare(b.Step, q.Step)) > 0 {
			end = min(end, at)
		}
	}
	return end
}

// Ends returns the next offsets of some queues; 0 for those that do not exist yet.
func (s *Service) Ends(topic string, ids []int32) Offsets {
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	ends, queues := Offsets{}, s.store.Queues.Topic([]byte(topic))
	for _, id := range ids {
		ends[id] = 0
		if queues != nil && id >= 0 && int(id) < len(queues.Queues) {
			ends[id] = queues.Queues[id].End()
		}
	}
	return ends
}

// Raise sets a barrier at the end of the given queues, unless the barrier exists. It first blocks all readers of the queues, so that no
// reader is already past that end.
func (s *Service) Raise(ctx context.Context, q Question, ids []int32) error {
	if len(ids) == 0 {
		return errors.New("a barrier needs queues")
	}
	err := s.change(ctx, q, func(b *Barrier) {
		if b.At == nil {
			b.At = Offsets{}
			for _, id := range ids {
				b.At[id] = -1
			}
		}
	})
	if err != nil {
		return err
	}
	defer s.store.Gates.Wake()
	return s.change(ctx, q, func(b *Barrier) {
		if b.At[ids[0]] < 0 {
			b.At = s.Ends(q.Topic, ids)
		}
	})
}

// Complete sets the offsets that a barrier waits for, unless they are already set.
func (s *Service) Complete(ctx context.Context, q Question, awaits map[string]Offsets) error {
	if len(awaits) == 0 {
		return errors.New("a barrier needs queues to wait for")
	}
	return s.change(ctx, q, func(b *Barrier) {
		if b.Awaits == nil {
			b.Awaits = awaits
		}
	})
}

// change edits a barrier, which is added if it is missing. It drops the barriers of earlier changes that retention has passed.
func (s *Service) change(ctx context.Context, q Question, edit func(*Barrier)) error {
	row, _ := Topics.Get(s.records, q.Topic)
	t := Topic{ID: q.TopicID}
	if row.Value.ID == q.TopicID {
		t.Barriers = slices.DeleteFunc(slices.Clone(row.Value.Barriers), func(b Barrier) bool { return b.Begun != q.Begun && s.expired(q.Topic, b.At) })
	}
	i := slices.IndexFunc(t.Barriers, func(b Barrier) bool { return b.Key == q.Key })
	if i < 0 {
		i, t.Barriers = len(t.Barriers), append(t.Barriers, Barrier{Key: q.Key})
	}
	edit(&t.Barriers[i])
	return s.records.Write(ctx, Topics.Put(q.Topic, t).If(row.Version))
}

func (s *Service) expired(topic string, at Offsets) bool {
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	queues := s.store.Queues.Topic([]byte(topic))
	for id, offset := range at {
		if queues == nil || id < 0 || int(id) >= len(queues.Queues) || queues.Queues[id].Min() <= offset {
			return false
		}
	}
	return true
}
