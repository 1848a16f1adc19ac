package timers

import (
	"context"
	"math"
	"strconv"
	"time"

	"github.com/metaqio/metaq/internal/broker/observe/search"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/timer"
	"github.com/metaqio/metaq/message"
)

// recall is a request to the delivering goroutine to cancel a delayed message.
type recall struct {
	key   timer.SortKey
	actor string
	done  chan error
}

// maxRecalls is the largest number of recalls in one entry.
const maxRecalls = 1024

// moreRecalls appends the queued recalls to list.
func (s *Service) moreRecalls(list []*recall) []*recall {
	for len(list) < maxRecalls {
		select {
		case r := <-s.recalls:
			list = append(list, r)
		default:
			return list
		}
	}
	return list
}

func answer(list []*recall, err error) {
	for _, r := range list {
		r.done <- err
	}
}

var errNoRecalls = &refusal.Error{Reason: refusal.NotLeading, Detail: refusal.NoLeader, Text: "recall failed, " + refusal.Follower}

// errNotPending is the error of a recall that comes too late.
var errNotPending = &refusal.Error{Reason: refusal.IllegalOperation, Text: "recall failed, the message is not pending any more"}

// recall cancels those of the requested messages that are still pending.
func (t *deliverer) recall(ctx context.Context, asked []*recall) {
	keys := make([]timer.SortKey, len(asked))
	for i, r := range asked {
		keys[i] = r.key
	}
	pending, err := t.s.pendingAt(keys)
	if err != nil {
		answer(asked, err)
		return
	}
	batch := &shard.Batch{Term: t.term}
	var ends []*recall
	for _, r := range asked {
		if _, ok := pending[r.key]; !ok {
			r.done <- errNotPending
			continue
		}
		delete(pending, r.key) // one may be asked for twice
		ends = append(ends, r)
		batch.Command(&entry.TimerDone{Parked: r.key.Position, Due: r.key.Due, Outcome: entry.Recalled, Actor: r.actor})
	}
	if len(ends) == 0 {
		return
	}
	if err = t.s.store.Submit(ctx, batch); err == nil {
		t.s.meters.Stats.Recalled.Add(int64(len(ends)))
		for _, r := range ends {
			t.agenda.Recalled(r.key)
		}
	}
	answer(ends, err)
}

// pendingAt returns the pending messages among those with the given timer keys.
func (s *Service) pendingAt(keys []timer.SortKey) (map[timer.SortKey]timer.Parked, error) {
	s.store.Shard.RLock()
	m := s.timers.Now()
	s.store.Shard.RUnlock()
	found, err := m.Pending(keys)
	e := m.Close()
	if err == nil {
		err = e
	}
	return found, err
}

// recallAt recalls a message, and reports what became of it if it is too late.
func (s *Service) recallAt(ctx context.Context, at timer.SortKey, actor string) error {
	r := &recall{key: at, actor: actor, done: make(chan error, 1)}
	select {
	case s.recalls <- r:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	var err error
	select {
	case err = <-r.done:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if err != errNotPending { //nolint:errorlint // this very one
		return err
	}
	s.store.Shard.RLock()
	recalled := s.timers.RecalledLately(at.Position)
	s.store.Shard.RUnlock()
	if recalled {
		return &refusal.Error{Reason: refusal.IllegalOperation, Detail: refusal.Recalled, Text: "recall failed, the message was recalled before"}
	}
	if at.Due > s.store.Now() { // no proof of a recall: the clock that delivered the message may have been ahead
		return errNotPending
	}
	return refusal.New(refusal.IllegalOperation, "recall failed, it is too late: the message was due at %s, and has been delivered or recalled", time.UnixMilli(at.Due).UTC().Format(time.RFC3339Nano))
}

// RecallParked ends the wait of the message in a parked record. It is no error if that is not pending any more.
func (s *Service) RecallParked(ctx context.Context, rec *message.Record, actor string) error {
	due, ok := dueOf(rec)
	if !ok {
		return nil
	}
	if err := s.recallAt(ctx, timer.SortKey{Due: due, Position: rec.Position}, actor); err != nil && refusal.Of(err).Reason != refusal.IllegalOperation {
		return err
	}
	return nil
}

// RecallRequest asks for a message not to be delivered.
type RecallRequest struct {
	Topic  string
	Handle string // of the answer to its send
}

// Recall ends the wait of a message, by the handle that the answer to its send had. It returns the message's unique key.
func (s *Service) Recall(ctx context.Context, r *RecallRequest, actor string) (string, error) {
	conf := s.store.Config()
	if _, ok := s.store.Topic(r.Topic); !ok {
		return "", refusal.Missing(refusal.TopicNotFound, "recall failed, the topic[%s] not exist", r.Topic)
	}
	h, err := message.ParseRecallHandle(r.Handle)
	switch {
	case err != nil:
		return "", refusal.New(refusal.IllegalOperation, "recall handle is invalid: %v", err)
	case h.Topic != r.Topic:
		return "", refusal.New(refusal.IllegalOperation, "recall failed, topic not match: the handle is of one in %.300q, not in %s", h.Topic, r.Topic)
	case h.Broker != conf.Name:
		return "", refusal.New(refusal.IllegalOperation, "recall failed, the handle is of broker %.300q, this is %s", h.Broker, conf.Name)
	}
	at, err := s.keyOf(ctx, &h)
	if err != nil {
		return "", err
	}
	return h.Key, s.recallAt(ctx, at, actor)
}

// keyOf returns the timer key of the message that a recall handle names, which may no longer be pending.
func (s *Service) keyOf(ctx context.Context, h *message.RecallHandle) (at timer.SortKey, err error) {
	if h.Position < 0 {
		return s.findParked(ctx, h)
	}
	at = timer.SortKey{Due: h.Due, Position: h.Position}
	_, rec, err := s.store.RecordAt(h.Position)
	if err == nil {
		if due, ok := dueOf(&rec); ok && due == h.Due && isOf(&rec, h) {
			return at, nil
		}
		return at, errNeverParked
	}
	pending, err := s.pendingAt([]timer.SortKey{at}) // it may be one that cannot be read
	if err == nil && len(pending) == 0 {
		err = errNeverParked
	}
	return at, err
}

var errNeverParked = &refusal.Error{Reason: refusal.IllegalOperation, Text: "recall failed, there never was such a message, or it was delivered long ago"}

// isOf reports whether the record of a delayed message is the one that a handle names.
func isOf(rec *message.Record, h *message.RecallHandle) bool {
	topic, _ := message.Property(rec.Properties, message.PropertyRealTopic)
	key, _ := message.Property(rec.Properties, message.PropertyUniqueKey)
	return string(topic) == h.Topic && string(key) == h.Key
}

// findParked finds the message of a handle that does not say where it is, as RocketMQ's servers give them.
func (s *Service) findParked(ctx context.Context, h *message.RecallHandle) (at timer.SortKey, err error) {
	found, err := s.search.Query(ctx, &search.Query{Topic: message.TopicTimer, Key: h.Key, Kind: search.UniqueKey, End: math.MaxInt64, Max: maxSameKey})
	if err != nil {
		return at, err
	}
	err = errNeverParked
	for rest := found.Records; len(rest) > 0; {
		var rec message.Record
		n, bad := rec.Parse(rest)
		if bad != nil {
			return at, bad
		}
		rest = rest[n:]
		if due, ok := dueOf(&rec); ok && isOf(&rec, h) {
			at, err = timer.SortKey{Due: due, Position: rec.Position}, nil // the last one counts
		}
	}
	return at, err
}

// maxSameKey is the number of messages with one unique key that a search examines.
const maxSameKey = 16

// dueOf is when the message in a parked record is due, in ms; ok is false for any other record.
func dueOf(rec *message.Record) (due int64, ok bool) {
	if string(rec.Topic) != message.TopicTimer && string(rec.Topic) != message.TopicSchedule {
		return 0, false
	}
	text, _ := message.Property(rec.Properties, message.PropertyTimerOutMs)
	due, err := strconv.ParseInt(string(text), 10, 64)
	return due, err == nil
}
