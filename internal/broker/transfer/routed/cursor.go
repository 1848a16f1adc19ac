package routed

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/message"
)

// cursors has the marks of each pair of a source queue and a destination in this shard, the oldest epoch first. The control shard also has
// those of the shards that were removed. Part of the on-disk format.
const cursors = records.Table[[]Mark](store.ProgressPrefix + "route-cursors")

// Topic names one incarnation of a topic.
type Topic struct {
	Name string
	ID   uint64
}

// Key is the topic's part of a record's key.
func (t Topic) Key() string { return t.Name + "/" + strconv.FormatUint(t.ID, 10) + "/" }

// CutTopic splits a key that begins with [Topic.Key].
func CutTopic(key string) (t Topic, rest string) {
	t.Name, rest, _ = strings.Cut(key, "/")
	id, rest, _ := strings.Cut(rest, "/")
	t.ID, _ = strconv.ParseUint(id, 10, 64) // a malformed key names no topic that exists
	return t, rest
}

// Source is a queue whose messages are copied.
type Source struct {
	Topic Topic
	Shard string
	Queue int32
}

func (s *Source) cursorKey(to Topic, shard string) string {
	return fmt.Sprintf("%s%s%d/%s/%s", s.Topic.Key(), to.Key(), s.Queue, s.Shard, shard)
}

// Mark says which copies a shard has stored in one epoch. The forwarder begins a new epoch when the copies cease to arrive in the order of
// their offsets, and the first mark of an epoch ends all earlier ones.
type Mark struct {
	Epoch int64               `json:"epoch"`
	Next  message.QueueOffset `json:"next"`
	Time  int64               `json:"time"` // the latest store time of the originals, in ms
}

// Covers reports whether the copy of a message is stored. The time tells apart a message that has got the offset of a lost one.
func (m Mark) Covers(original *message.Record) bool {
	return original.QueueOffset < m.Next && original.StoreTime <= m.Time
}

// Marks returns the marks that this replica has for a destination in a shard.
func (s *Service) Marks(from *Source, to Topic, shard string) []Mark {
	row, _ := cursors.Get(s.records, from.cursorKey(to, shard))
	return row.Value
}

// Cursors returns all marks of this replica by their keys.
func (s *Service) Cursors() map[string][]Mark {
	all := map[string][]Mark{}
	for row := range cursors.Ascend(s.records, "") {
		all[row.Key] = row.Value
	}
	return all
}

// PutCursor is the change that stores an element of [Service.Cursors].
func PutCursor(key string, marks []Mark) records.Change { return cursors.Put(key, marks) }

// UnusedCursors returns the changes that delete the marks of the pairs of topics that are not in use.
func (s *Service) UnusedCursors(inUse func(from, to Topic) bool) (changes []records.Change) {
	for row := range cursors.Ascend(s.records, "") {
		from, rest := CutTopic(row.Key)
		if to, _ := CutTopic(rest); !inUse(from, to) {
			changes = append(changes, cursors.Delete(row.Key).If(row.Version))
		}
	}
	return changes
}

// inEpoch returns a copy of marks whose last one is of the part's epoch, unless a later epoch has begun.
func inEpoch(marks []Mark, p *Part) (_ []Mark, changed bool) {
	marks = slices.DeleteFunc(slices.Clone(marks), func(m Mark) bool { return m.Epoch < p.OldestEpoch })
	if n := len(marks); n > 0 && marks[n-1].Epoch >= p.Epoch {
		return marks, false
	}
	return append(marks, Mark{Epoch: p.Epoch}), true
}

// HasCursors reports whether this replica has any marks.
func (s *Service) HasCursors() bool { return cursors.Len(s.records) > 0 }
