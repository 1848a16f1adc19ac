package queue

import (
	"iter"
	"maps"
	"strings"

	"github.com/metaqio/metaq/message"
)

// A lite topic is a light queue with the name %LMQ%$PARENT$NAME, as in RocketMQ.
const (
	liteSeparator = "$"
	litePrefix    = message.LightPrefix + liteSeparator
)

// LiteQueue returns the name of the light queue that stores a lite topic.
func LiteQueue(parent, name string) string { return litePrefix + parent + liteSeparator + name }

// SplitLite is the inverse of LiteQueue. ok is false for the name of any other queue.
func SplitLite(queue string) (parent, name string, ok bool) {
	rest, ok := strings.CutPrefix(queue, litePrefix)
	if !ok {
		return "", "", false
	}
	parent, name, _ = strings.Cut(rest, liteSeparator)
	return parent, name, parent != "" && name != ""
}

// liteIndex has the lite topics by parent.
type liteIndex struct {
	byParent map[string]map[*Topic]struct{}
	count    int
}

func (x *liteIndex) add(t *Topic) {
	parent, _, ok := SplitLite(t.Name)
	if !ok {
		return
	}
	if x.byParent == nil {
		x.byParent = map[string]map[*Topic]struct{}{}
	}
	if x.byParent[parent] == nil {
		x.byParent[parent] = map[*Topic]struct{}{}
	}
	x.byParent[parent][t] = struct{}{}
	x.count++
}

func (x *liteIndex) remove(t *Topic) {
	parent, _, ok := SplitLite(t.Name)
	if !ok {
		return
	}
	delete(x.byParent[parent], t)
	x.count--
	if len(x.byParent[parent]) == 0 {
		delete(x.byParent, parent)
	}
}

// LiteCount is the number of lite topics.
func (v *View) LiteCount() int { return v.lite.count }

// LiteParents iterates over the topics that have lite topics.
func (v *View) LiteParents() iter.Seq[string] { return maps.Keys(v.lite.byParent) }

// LiteTopics iterates over the lite topics of a parent.
func (v *View) LiteTopics(parent string) iter.Seq[*Topic] { return maps.Keys(v.lite.byParent[parent]) }

// HasLiteTopics reports whether a topic is the parent of any lite topic.
func (v *View) HasLiteTopics(parent string) bool { return v.lite.byParent[parent] != nil }

// OnLightAppend sets a function that the fold calls with the name of each light queue that gets a message. REQUIRES: the shard is not running yet.
func (v *View) OnLightAppend(f func(name string)) { v.lightAppended = f }

// A send that has looked up a light queue just before its expiry would be acknowledged and missing from it. So sends and the expiry agree
// through Topic.lastUse, which exists only in memory.

// expiring is the value of Topic.lastUse while the leader deletes the light queue.
const expiring = -1

// Use records a send to a light queue at a time in ms. It reports false if the queue is expiring.
func (t *Topic) Use(now int64) bool {
	for {
		last := t.lastUse.Load()
		if last == expiring || last >= now || t.lastUse.CompareAndSwap(last, now) {
			return last != expiring
		}
	}
}

// LastUse is the latest time that Use has recorded, or 0.
func (t *Topic) LastUse() int64 { return t.lastUse.Load() }

// BeginExpiry makes Use fail from now on. It reports false, and does nothing, if LastUse has changed.
func (t *Topic) BeginExpiry(lastUse int64) bool { return t.lastUse.CompareAndSwap(lastUse, expiring) }

// CancelExpiry undoes BeginExpiry.
func (t *Topic) CancelExpiry() { t.lastUse.CompareAndSwap(expiring, 0) }

// Expiring reports whether BeginExpiry is in effect.
func (t *Topic) Expiring() bool { return t.lastUse.Load() == expiring }
