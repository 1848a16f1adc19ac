package popping

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// Consumers that pull send failed messages of all their topics to %RETRY%group. Once no connected member reads that topic, the leader moves the
// messages of the topics that the group pops to their pop retry topics. A message of another topic that lies before one of those is appended to
// its queue again, because the queue has only one offset. Each move is one entry with the new offset, so no message is lost or doubled.

const (
	popMemory = time.Minute // after its last pop, for which a group counts as popping a topic
	// requeuePause is how long the next search waits for each message that was appended again. It bounds the writes to 1,000 a second.
	requeuePause = time.Millisecond
)

// retryScan is how far a queue of %RETRY%group has been searched.
type retryScan struct {
	topics    []string            // that were searched for
	searched  message.QueueOffset // where the next search begins
	moveUntil message.QueueOffset // behind the last message that was found
	notBefore int64               // ms, of the next search
}

// inUse reports whether the group pops the topic. If the group was told to pull it, only gRPC members count: others are about to follow.
func (w *popper) inUse(now int64, toldToPull bool) bool {
	last := w.poppedAt.Load()
	if toldToPull {
		last = w.exclusiveAt.Load()
	}
	return now-last < popMemory.Milliseconds()
}

// recordUse records a request for inUse, unless it takes no retries. It rarely writes, because the pops of all loops share the cache line.
func (w *popper) recordUse(r *Request, now int64) {
	now -= now % 1000
	if (r.Order || r.ByMessageGroup && !r.WorkQueue) && !w.ordered.Load() {
		w.ordered.Store(true)
	}
	if r.Only == Peek || r.Order {
		return
	}
	if w.poppedAt.Load() != now {
		w.poppedAt.Store(now)
	}
	if r.Exclusive && w.exclusiveAt.Load() != now {
		w.exclusiveAt.Store(now)
	}
}

// popsRetries reports whether all retries of a topic go to the group's pops. REQUIRES: no state lock.
func (s *Service) popsRetries(group, topic string) bool {
	w := s.poppers.look(group, topic)
	return w != nil && w.inUse(s.store.Now(), s.toldToPull(group, topic)) && s.clients.SubscriptionOf(group, message.RetryTopic(group)) == nil
}

// unreadRetries is a queue of %RETRY%group with messages that the group has not read.
type unreadRetries struct {
	leftOver // without a topic
	end      message.QueueOffset
}

// unreadPullRetries finds the unread queues of %RETRY%group for the groups that have popped recently.
func (s *Service) unreadPullRetries() (list []unreadRetries) {
	groups := s.poppers.groups()
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	for _, group := range groups {
		retry := message.RetryTopic(group)
		t, g := s.store.Queues.Topic([]byte(retry)), s.store.Groups.Get([]byte(group))
		if t == nil || g == nil || g.Attributes[clients.AttributeRetry] == "member" { // those are for single members that broadcast
			continue
		}
		offsets := s.store.Offsets.Of([]byte(group), []byte(retry))
		for _, q := range t.Queues {
			if at := max(offsets.At(q.ID()), q.Min()); at < q.End() {
				list = append(list, unreadRetries{leftOver{group: group, retry: retry, queue: q, at: at}, q.End()})
			}
		}
	}
	return list
}

// movePullRetries takes one step in each unread queue of %RETRY%group, and reports whether there may be more to do.
func (s *Service) movePullRetries(ctx context.Context, term uint64) (more bool, problems error) {
	before := s.scans
	s.scans = nil
	for _, u := range s.unreadPullRetries() {
		topics := slices.DeleteFunc(s.poppers.topics(u.group), func(topic string) bool {
			return len(message.PopRetryTopicV2(u.group, topic)) > message.MaxLongTopic || message.IsRetryTopic(topic) || !s.popsRetries(u.group, topic)
		})
		if len(topics) == 0 || slices.Contains(s.poppers.topics(u.group), u.retry) {
			continue
		}
		scan := before[u.queue]
		if scan == nil || !slices.Equal(scan.topics, topics) {
			scan = &retryScan{topics: topics}
		}
		if s.scans == nil {
			s.scans = map[*queue.Queue]*retryScan{}
		}
		s.scans[u.queue] = scan
		var stepped bool
		var err error
		if u.at < scan.moveUntil {
			stepped, err = s.moveRetries(ctx, term, &u, scan)
		} else {
			stepped, err = s.searchRetries(&u, scan)
		}
		more = more || stepped
		if err != nil {
			problems = errors.Join(problems, fmt.Errorf("move the retries of group %s from queue %d of %s: %w", u.group, u.queue.ID(), u.retry, err))
		}
	}
	return more, problems
}

// wanted returns the topic of a retry, if that is searched for.
func (r *retryScan) wanted(rec *message.Record) (topic string, ok bool) {
	name, _ := message.Property(rec.Properties, message.PropertyRetryTopic)
	return string(name), slices.Contains(r.topics, string(name))
}

// searchRetries reads the next messages of a queue, and records the last one that has to be moved.
func (s *Service) searchRetries(u *unreadRetries, scan *retryScan) (stepped bool, err error) {
	from := max(u.at, scan.searched)
	if from >= u.end || s.store.Now() < scan.notBefore {
		return false, nil
	}
	entries, err := s.store.RawEntries(u.queue, from, make([]queue.Entry, returnBatch))
	if err != nil {
		return false, err
	}
	for i, limit := 0, returnBytes; i < len(entries) && limit > 0; i++ {
		e := entries[i]
		rec, err := s.store.VerifiedRecord(e)
		if err != nil && !store.IsGone(err) {
			return i > 0, err
		}
		if _, ok := scan.wanted(&rec); ok && err == nil {
			scan.moveUntil = e.Offset + 1
		}
		scan.searched, limit = e.Offset+1, limit-int(e.Size)
	}
	return len(entries) > 0, nil
}

// moveRetries moves the next messages of a queue, up to the last one that is wanted.
func (s *Service) moveRetries(ctx context.Context, term uint64, u *unreadRetries, scan *retryScan) (stepped bool, err error) {
	list, err := s.readLeftOver(ctx, &u.leftOver, int(scan.moveUntil-u.at), func(rec *message.Record) (*sending.Request, error) {
		topic, wanted := scan.wanted(rec)
		send := sending.Copy(rec, []byte(u.retry), u.queue.ID())
		send.Arrived, send.Properties = true, rec.Properties
		if !wanted {
			scan.notBefore = max(scan.notBefore, s.store.Now()) + requeuePause.Milliseconds()
			return send, nil
		}
		send.Topic, send.QueueID = []byte(message.PopRetryTopicV2(u.group, topic)), 0
		return send, s.registry.EnsureQueue(ctx, string(send.Topic))
	})
	if err != nil || len(list) == 0 {
		return false, err
	}
	list, err = s.storeReturned(ctx, term, list, s.postponeFailed(ctx), commitPast)
	for _, topic := range scan.topics {
		if w := s.poppers.look(u.group, topic); w != nil {
			w.waiters.NotifyAll()
		}
	}
	return len(list) > 0 && err == nil, err
}

// commitPast is the command that moves a group's offset behind a message.
func commitPast(r *redelivery) entry.Command {
	return &entry.CommitOffsets{Group: r.Group, Topic: r.Topic, Items: []entry.QueueAt{{Queue: r.Queue, Offset: r.Offset + 1}}}
}

// groups lists the groups that have poppers.
func (t *poppers) groups() []string {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.Collect(maps.Keys(t.by))
}

// topics lists, in order, the topics for which a group has poppers.
func (t *poppers) topics(group string) []string {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.Sorted(maps.Keys(t.by[group]))
}
