package search

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"

	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/view/key"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// Service finds messages by key or tag.
type Service struct {
	// Waits reports whether a delayed or half message has yet to be delivered or decided. It is set before the service is used.
	Waits func(*message.Record) (bool, error)

	store *store.Store
	keys  *key.View
}

// New creates the service.
func New(st *store.Store, keys *key.View) *Service {
	return &Service{store: st, keys: keys}
}

// KeyKind selects what a query searches by: a key, an ID or a tag.
type KeyKind byte

// The kinds.
const (
	AnyKey    KeyKind = iota // a unique key or a word of KEYS
	UniqueKey                // an id, see findID
	WordOfKeys
	Tag     // property TAGS
	AllKeys // the whole of KEYS, which is one key with spaces for Kafka's clients
)

// Query asks for messages of a topic.
type Query struct {
	Topic, Key string
	Kind       KeyKind
	Begin, End int64 // store times in ms, both included; without a positive End there is none. A UniqueKey is found at any time
	Max        int   // of messages, the newest ones
}

// withTimes returns the query with its effective time range. Clients guess the time range of an ID from its digits or their clock, which
// fails for the IDs of other clients, in other time zones and for old messages.
func (q Query) withTimes() *Query {
	if q.Kind == UniqueKey {
		q.Begin, q.End = 0, 0
	}
	if q.End <= 0 {
		q.End = math.MaxInt64
	}
	return &q
}

// Result is what a query has found.
type Result struct {
	Records []byte // whole records, in the order of the log
	Count   int
	// LastTime and LastPosition say how far the key index covers the log.
	LastTime     int64
	LastPosition message.Position
}

// Query finds messages by a key or tag. It reads the disk, within the disk read budget. An empty result is not an error.
func (s *Service) Query(ctx context.Context, q *Query) (res Result, err error) {
	permit, err := s.store.ServerPermit(ctx)
	if err != nil {
		return Result{}, err
	}
	defer permit.Release()
	s.store.Shard.RLock()
	search := s.keys.Search()
	res.LastTime, res.LastPosition = s.keys.Last()
	s.store.Shard.RUnlock()
	defer func() { err = errors.Join(err, search.Close()) }()
	var found []message.Position
	switch q = q.withTimes(); q.Kind {
	case Tag:
		found, err = s.findTag(ctx, permit, q)
	case UniqueKey:
		found, err = s.findID(ctx, permit, q, search)
	default:
		found, err = s.findKey(ctx, permit, q, q.Topic, search)
	}
	if err != nil {
		return res, err
	}
	slices.Sort(found)
	var records [][]byte
	size := 0
	for _, pos := range slices.Backward(found) { // an answer that is too large leaves the oldest ones out
		raw, _, err := s.recordAt(pos)
		if err != nil {
			return res, err
		}
		if raw == nil {
			continue
		}
		if size += len(raw); size > queryBytes && res.Count > 0 {
			break
		}
		records = append(records, raw)
		res.Count++
	}
	slices.Reverse(records)
	res.Records = slices.Concat(records...)
	return res, nil
}

// recordAt returns no bytes if no message is there, as after retention. It fails if the message cannot be read now, because an answer
// without that message would be wrong.
func (s *Service) recordAt(pos message.Position) ([]byte, message.Record, error) {
	return unlessAbsent(s.RecordAt(pos))
}

func unlessAbsent(raw []byte, r message.Record, err error) ([]byte, message.Record, error) {
	if err != nil && refusal.Of(err).Reason == refusal.NoMessage {
		return nil, r, nil
	}
	return raw, r, err
}

// queryBytes bounds the answer of a query; at least one message is returned.
const queryBytes = 8 << 20

// findKey returns the positions of the newest messages with the key in a topic. It fails if ctx ends before all candidates were examined,
// because the result would be incomplete.
func (s *Service) findKey(ctx context.Context, permit *diskbudget.Permit, q *Query, in string, index *key.Search) (found []message.Position, err error) {
	var ended error
	err = index.Each(key.Topic([]byte(in)).Of(q.indexed()), q.Begin, q.End, func(pos message.Position) bool {
		if slices.Contains(found, pos) { // two words of a message may have one hash
			return true
		}
		raw, r, err := s.recordAt(pos)
		if raw != nil && string(r.Topic) == in && q.matches(&r) && !s.predates(&r, []byte(q.Topic)) {
			found = append(found, pos)
		}
		ended = cmp.Or(err, permit.Pace(ctx))
		return ended == nil && len(found) < q.Max
	})
	return found, errors.Join(err, ended)
}

// matches reports whether a record is what a query asks for.
func (q *Query) matches(r *message.Record) bool {
	if !q.inTopic(r) || r.StoreTime < q.Begin || r.StoreTime > q.End {
		return false
	}
	has := func(property string, word func(value []byte) bool) bool {
		value, ok := message.Property(r.Properties, property)
		return ok && word(value)
	}
	whole := func(value []byte) bool { return string(value) == q.Key }
	word := func(value []byte) bool {
		for w := range key.Words(value) {
			if whole(w) {
				return true
			}
		}
		return false
	}
	switch q.Kind {
	case UniqueKey:
		return has(message.PropertyUniqueKey, whole)
	case WordOfKeys:
		return has(message.PropertyKeys, word)
	case AllKeys:
		return has(message.PropertyKeys, whole)
	case Tag:
		return has(message.PropertyTags, whole)
	}
	return has(message.PropertyUniqueKey, whole) || has(message.PropertyKeys, word)
}

// tagScan is how many index entries of a queue are looked at for a tag: the newest ones.
const tagScan = 1 << 20

// findTag returns the positions of the newest messages that have the tag. There is no index of tags: the index of the topic's queues is
// read backwards.
func (s *Service) findTag(ctx context.Context, permit *diskbudget.Permit, q *Query) (found []message.Position, err error) {
	s.store.Shard.RLock()
	var ends []message.QueueOffset
	var queues []*queue.Queue
	if t := s.store.Queues.Topic([]byte(q.Topic)); t != nil {
		queues = t.Queues
		for _, one := range queues {
			ends = append(ends, one.End())
		}
	}
	s.store.Shard.RUnlock()
	for i, one := range queues {
		at, err := s.findTagIn(ctx, permit, q, one, ends[i])
		if err != nil {
			return nil, err
		}
		found = append(found, at...)
	}
	slices.Sort(found)
	return found[max(len(found)-q.Max, 0):], nil
}

func (s *Service) findTagIn(ctx context.Context, permit *diskbudget.Permit, q *Query, in *queue.Queue, end message.QueueOffset) (found []message.Position, err error) {
	tag := message.TagHash([]byte(q.Key))
	least := max(in.Min(), end-tagScan)
	var entries [1024]queue.Entry
	for at := end; at > least; {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		n := min(int64(at-least), int64(len(entries)))
		at -= message.QueueOffset(n)
		block, err := s.store.Entries(in, at, entries[:n])
		if err != nil {
			return nil, err
		}
		for _, e := range slices.Backward(block) {
			if e.Tag != tag || e.Size == 0 {
				continue
			}
			r, err := s.store.Record(e)
			if errors.Is(err, commitlog.ErrDamaged) {
				continue
			}
			if store.IsGone(err) {
				return found, nil // older ones are gone, too
			}
			if err != nil {
				return nil, err
			}
			if err := permit.Pace(ctx); err != nil {
				return nil, err
			}
			if r.StoreTime < q.Begin {
				return found, nil
			}
			if q.matches(&r) {
				if found = append(found, e.Position); len(found) == q.Max {
					return found, nil
				}
			}
		}
	}
	return found, nil
}
