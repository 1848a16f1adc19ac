package archive

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// View is the catalog of a shard's archive.
type View struct {
	// Changed, if set, is called under the state lock with each new version of the series of a topic that exists.
	Changed func(*Series)

	mu      sync.RWMutex // guards the following
	store   *kv.Store
	series  map[uint64]*Series
	topics  map[string]*Series
	planned map[string]Moment        // by name
	fresh   map[rowKey]*entry.Object // not in the store yet
	dirty   map[uint64]struct{}      // series that the next checkpoint writes
	nextID  uint64
	changed bool // since the last checkpoint
}

type rowKey struct {
	series uint64
	number int64
}

// New returns an empty view.
func New() *View {
	v := new(View)
	v.Reset()
	return v
}

// Of finds the series of a topic; nil if it has none.
func (v *View) Of(topic string) *Series {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.topics[topic]
}

// Before is the position before which the messages of a topic are in the archive.
func (v *View) Before(topic []byte) message.Position {
	v.mu.RLock()
	defer v.mu.RUnlock()
	if s := v.topics[string(topic)]; s != nil && s.Live < s.Next {
		return s.Last + 1
	}
	return 0
}

// All lists the series by ID, those of deleted topics too.
func (v *View) All() []*Series {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return slices.SortedFunc(maps.Values(v.series), func(a, b *Series) int { return cmp.Compare(a.ID, b.ID) })
}

// Planned returns the objects that were announced and not added, by name.
func (v *View) Planned() map[string]Moment {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return maps.Clone(v.planned)
}

// Commands implements shard.CommandView.
func (*View) Commands() []entry.Kind {
	return []entry.Kind{
		entry.KindPlanObject, entry.KindAddObject, entry.KindExpireObjects, entry.KindForgetObjects, entry.KindDisownObjects,
		entry.KindDeleteTopic, entry.KindTrimQueues, entry.KindSkipOffsets,
	}
}

// FoldCommand implements shard.CommandView.
func (v *View) FoldCommand(at shard.At, raw entry.Raw) error {
	command, err := raw.Parse()
	if err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	now := Moment{at.Position, at.Time}
	switch c := command.(type) {
	case *entry.PlanObject:
		v.plan(c, now)
	case *entry.AddObject:
		v.add(c)
	case *entry.ExpireObjects:
		if s := v.series[c.Series]; s != nil && c.From == s.Live && c.Before <= s.Next {
			v.change(s, func(s *Series) {
				s.Bytes, s.Messages = s.Bytes-c.Bytes, s.Messages-c.Messages
				s.expire(c.Before, now)
			})
		}
	case *entry.ForgetObjects:
		v.forget(c)
	case *entry.DisownObjects:
		clear(v.planned)
		for _, s := range v.series {
			v.change(s, func(s *Series) { s.Own = s.Next })
		}
		v.changed = true
	case *entry.DeleteTopic:
		v.change(v.topics[c.Name], func(s *Series) {
			delete(v.topics, s.Topic)
			s.Deleted, s.Bytes, s.Messages, s.Queues, s.Gaps = true, 0, 0, nil, nil
			s.expire(s.Next, now)
		})
	case *entry.TrimQueues:
		v.trim(c.Topic, c.Items)
	case *entry.SkipOffsets:
		v.trim(c.Topic, c.Items)
	}
	return nil
}

// change publishes a changed copy of a series, unless that is nil.
func (v *View) change(s *Series, f func(*Series)) {
	if s == nil {
		return
	}
	s = s.clone()
	f(s)
	v.put(s)
	v.dirty[s.ID], v.changed = struct{}{}, true
	if !s.Deleted && v.Changed != nil {
		v.Changed(s)
	}
}

func (v *View) put(s *Series) {
	switch v.series[s.ID] = s; {
	case !s.Deleted:
		v.topics[s.Topic] = s
	case s.First == s.Next:
		delete(v.series, s.ID)
	}
}

func (v *View) plan(c *entry.PlanObject, now Moment) {
	var trimmed []Range
	if old := v.topics[c.Topic]; old != nil && c.Restart {
		for i := 0; i < len(old.Queues) && old.Live > 0; i++ { // what has expired stays so
			trimmed = append(trimmed, Range{From: old.Queues[i].From})
		}
		delete(v.topics, c.Topic)
		v.change(old, func(s *Series) { s.Deleted, s.First = true, s.Next })
	}
	if v.topics[c.Topic] == nil {
		v.nextID++
		v.change(&Series{ID: v.nextID, Topic: c.Topic, Queues: trimmed}, func(*Series) {})
	}
	if c.Name != "" {
		v.planned[c.Name], v.changed = now, true
	}
}

// add leaves an object as an orphan if its topic was deleted during the upload, or if an earlier command has added its messages.
func (v *View) add(c *entry.AddObject) {
	s := v.series[c.Series]
	if _, planned := v.planned[c.Object.Name]; !planned || s == nil || s.Deleted || s.Next > 0 && c.Object.First <= s.Last {
		return
	}
	delete(v.planned, c.Object.Name)
	key := rowKey{s.ID, s.Next}
	v.change(s, func(s *Series) { v.fresh[key] = s.add(c) })
}

func (v *View) forget(c *entry.ForgetObjects) {
	delete(v.planned, c.Orphan)
	v.changed = true
	v.change(v.series[c.Series], func(s *Series) {
		s.First = max(s.First, min(c.Before, s.Live))
		s.Expiries = slices.DeleteFunc(s.Expiries, func(e Expiry) bool { return e.Before <= s.First })
	})
}

func (v *View) trim(topic string, items []entry.QueueAt) {
	v.change(v.topics[topic], func(s *Series) {
		for _, it := range items {
			r := s.queue(it.Queue)
			r.From = max(r.From, it.Offset)
		}
		s.Gaps = slices.DeleteFunc(s.Gaps, func(gap Gap) bool { return gap.End <= s.Queue(gap.Queue).From })
	})
}
