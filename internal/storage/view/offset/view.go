package offset

import (
	"iter"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// None is the offset of a queue that a group has not committed yet.
const None message.QueueOffset = -1

// Table contains the offsets of one group in one topic, indexed by queue.
type Table struct {
	key     key
	offsets []message.QueueOffset         // None where nothing was committed
	pending []bool                        // a reset binds
	coming  []int64                       // atomic: 1 more than the offset of a commit that was announced, 0: none; negative if a reset was
	ending  []uint32                      // atomic: not 0 if the end of the pending reset was announced
	reset   uint64                        // see Reset
	rewound uint64                        // see View.Rewound
	fences  map[int32]*entry.Fence        // by queue; nil while there are none
	stated  map[int32]*entry.StatedCommit // likewise
	dirty   bool
}

// At is the offset committed for a queue, or None. It knows of commits that were announced.
func (t *Table) At(queue int32) message.QueueOffset {
	if t == nil || uint(queue) >= uint(len(t.offsets)) {
		return None
	}
	at, coming := t.offsets[queue], message.QueueOffset(atomic.LoadInt64(&t.coming[queue]))
	switch {
	case coming == 0 || at == None:
		return at
	case coming < 0:
		return -coming - 1
	}
	return max(at, coming-1)
}

// folded is At without what is still to come.
func (t *Table) folded(queue int32) message.QueueOffset {
	if t == nil || int(queue) >= len(t.offsets) || queue < 0 {
		return None
	}
	return t.offsets[queue]
}

// Announce says that a commit is on its way to the log, for a queue that has an offset. It is done with the state lock held shared.
func (t *Table) Announce(queue int32, off message.QueueOffset) {
	for at := &t.coming[queue]; ; {
		old, next := atomic.LoadInt64(at), int64(off)+1
		if old < 0 {
			next = -next
		}
		if max(old, -old) > int64(off) || atomic.CompareAndSwapInt64(at, old, next) {
			return
		}
	}
}

// AnnounceReset is Announce for an offset that is set, also back. It does nothing for a queue without one.
func (t *Table) AnnounceReset(queue int32, off message.QueueOffset) {
	if t.folded(queue) != None {
		atomic.StoreInt64(&t.coming[queue], -int64(off)-1)
	}
}

// AnnounceResetEnd says that the command that ends a queue's pending reset is on its way to the log. It is done with the state lock held shared.
func (t *Table) AnnounceResetEnd(queue int32) {
	if t.Pending(queue) {
		atomic.StoreUint32(&t.ending[queue], 1)
	}
}

// Announced reports whether At gives an offset that is not in the log yet.
func (t *Table) Announced(queue int32) bool { return t.At(queue) != t.folded(queue) }

// Reset returns a number that identifies the table's newest enforced reset within this process. It is never 0.
func (t *Table) Reset() uint64 { return t.reset + 1 }

// Forget discards all announced commits and resets, because some may never reach the log. The caller holds the state lock shared.
func (v *View) Forget() {
	for _, topics := range v.groups {
		for _, t := range topics {
			for i := range t.coming {
				atomic.StoreInt64(&t.coming[i], 0)
				atomic.StoreUint32(&t.ending[i], 0)
			}
		}
	}
}

// Pending reports whether a reset of the queue has not reached the group yet. It knows of ends that were announced.
func (t *Table) Pending(queue int32) bool {
	return t != nil && queue >= 0 && int(queue) < len(t.pending) && t.pending[queue] && atomic.LoadUint32(&t.ending[queue]) == 0
}

// Queues is one more than the largest queue that has an offset.
func (t *Table) Queues() int32 { return int32(len(t.offsets)) }

type key struct{ group, topic string }

// View is the table of offsets of all groups.
type View struct {
	groups           map[string]map[string]*Table // group → topic → offsets
	topics           map[string]map[string]*Table // the same by topic and then by group
	tables           int                          // so many
	dirty            map[key]struct{}
	gone             map[key]struct{}
	fenced           map[queueKey]struct{} // changed or gone since the last checkpoint
	resets           uint64                // that bind, folded so far
	rewinds, removed uint64                // see Rewound
	parsed           entry.RawOffsets      // of the command that is being folded

	restated      map[queueKey]struct{} // as fenced, for the stated commits
	metadataBytes int
}

// New returns an empty view.
func New() *View {
	return &View{
		groups: map[string]map[string]*Table{}, topics: map[string]map[string]*Table{}, dirty: map[key]struct{}{}, gone: map[key]struct{}{},
		fenced: map[queueKey]struct{}{}, restated: map[queueKey]struct{}{},
	}
}

// Of finds the offsets of a group in a topic; nil when there are none. Names may alias anything.
func (v *View) Of(group, topic []byte) *Table { return v.groups[string(group)][string(topic)] }

// Rewound returns a number that changes, within this process, whenever offsets of a group in a topic may have moved back.
func (v *View) Rewound(group, topic string) uint64 {
	if t := v.Named(group, topic); t != nil {
		return max(t.rewound, v.removed)
	}
	return v.removed
}

// Named is Of for names that are strings.
func (v *View) Named(group, topic string) *Table { return v.groups[group][topic] }

// Len is the number of pairs of group and topic that have offsets.
func (v *View) Len() int { return v.tables }

// TopicsOf lists the topics in which a group has offsets.
func (v *View) TopicsOf(group string) []string { return slices.Sorted(maps.Keys(v.groups[group])) }

// GroupsOf lists the groups that have offsets in a topic.
func (v *View) GroupsOf(topic string) []string { return slices.Sorted(maps.Keys(v.topics[topic])) }

// HasGroups reports whether any group has offsets in a topic.
func (v *View) HasGroups(topic string) bool { return len(v.topics[topic]) > 0 }

// TablesOf yields the groups of a topic with their offsets, in no particular order.
func (v *View) TablesOf(topic string) iter.Seq2[string, *Table] { return maps.All(v.topics[topic]) }

// Groups lists all groups that have offsets.
func (v *View) Groups() []string { return slices.Sorted(maps.Keys(v.groups)) }

// Has reports whether a group has offsets in any topic.
func (v *View) Has(group string) bool { return len(v.groups[group]) > 0 }

// Names is Groups in no particular order, without a copy.
func (v *View) Names() iter.Seq[string] { return maps.Keys(v.groups) }

// Commands implements shard.CommandView.
func (v *View) Commands() []entry.Kind {
	return []entry.Kind{entry.KindCommitOffsets, entry.KindResetOffsets, entry.KindDeleteOffsets, entry.KindDeleteTopic, entry.KindDeleteGroup}
}

// FoldCommand implements shard.CommandView.
func (v *View) FoldCommand(_ shard.At, c entry.Raw) error {
	switch c.Kind {
	case entry.KindCommitOffsets, entry.KindResetOffsets:
		return v.foldOffsets(c)
	case entry.KindDeleteOffsets:
		var d entry.DeleteOffsets
		if err := d.ParseBody(c.Body); err != nil {
			return err
		}
		v.remove(key{d.Group, d.Topic})
	case entry.KindDeleteTopic:
		var d entry.DeleteTopic
		if err := d.ParseBody(c.Body); err != nil {
			return err
		}
		for group := range v.topics[d.Name] {
			v.remove(key{group, d.Name})
		}
	case entry.KindDeleteGroup:
		var d entry.DeleteGroup
		if err := d.ParseBody(c.Body); err != nil {
			return err
		}
		if d.CleanOffsets {
			for topic := range v.groups[d.Name] {
				v.remove(key{d.Name, topic})
			}
		}
	}
	return nil
}

// foldOffsets folds a CommitOffsets or a ResetOffsets.
func (v *View) foldOffsets(c entry.Raw) (err error) {
	o := &v.parsed
	if err := o.Parse(c.Body); err != nil {
		return err
	}
	var stated *entry.StatedCommit
	if o.Stated != nil {
		if stated, err = entry.ParseStatedCommit(o.Stated); err != nil {
			return err
		}
	}
	t := v.changing(o.Group, o.Topic)
	if c.Kind == entry.KindResetOffsets {
		v.rewinds++
		t.rewound = v.rewinds
	}
	if o.Pending {
		v.resets++
		t.reset = v.resets
	}
	for _, it := range o.Items {
		switch {
		case !t.reach(it.Queue):
		case c.Kind == entry.KindResetOffsets && !o.Pending && t.pending[it.Queue] && t.offsets[it.Queue] != it.Offset:
			// A pull was told of a reset, or a client took its offset back, before it knew of this newer one.
		case c.Kind == entry.KindResetOffsets:
			t.offsets[it.Queue], t.pending[it.Queue], t.coming[it.Queue], t.ending[it.Queue] = it.Offset, o.Pending, 0, 0
			v.setStated(t, it.Queue, stated)
		case !t.pending[it.Queue]:
			if it.Offset >= t.offsets[it.Queue] {
				t.offsets[it.Queue] = it.Offset
				v.setStated(t, it.Queue, stated)
			}
		case t.coming[it.Queue] == int64(it.Offset)+1: // the commit does not count, so pops must not begin there
			t.coming[it.Queue] = 0
		}
	}
	if len(o.Fence) > 0 {
		return v.foldFence(t, o)
	}
	return nil
}

// Advance moves a group's offset in a queue from from (None: no offset) to to, and reports whether the offset was from. A pop that begins
// at the offset of a reset ends that reset. Only folding calls it.
func (v *View) Advance(group, topic []byte, queue int32, from, to message.QueueOffset) bool {
	t := v.Of(group, topic)
	if t.folded(queue) != from || queue < 0 || queue >= maxQueues {
		return false
	}
	if from != to || t != nil && int(queue) < len(t.pending) && t.pending[queue] {
		t = v.changing(group, topic)
		t.reach(queue)
		t.offsets[queue], t.pending[queue] = to, false
		v.setStated(t, queue, nil)
	}
	return true
}

// maxQueues bounds what a queue number in an entry can make the table grow to.
const maxQueues = 1 << 16

// reach grows the table so that it includes a queue.
func (t *Table) reach(queue int32) bool {
	if queue < 0 || queue >= maxQueues {
		return false
	}
	for int(queue) >= len(t.offsets) {
		t.offsets, t.pending, t.coming, t.ending = append(t.offsets, None), append(t.pending, false), append(t.coming, 0), append(t.ending, 0)
	}
	return true
}

// changing is the table of a group and topic, whose names may alias anything, marked as changed.
func (v *View) changing(group, topic []byte) *Table {
	if t := v.Of(group, topic); t != nil && t.dirty {
		return t
	}
	return v.table(string(group), string(topic))
}

func (v *View) table(group, topic string) *Table {
	topics := v.groups[group]
	if topics == nil {
		topics = map[string]*Table{}
		v.groups[group] = topics
	}
	t := topics[topic]
	if t == nil {
		t = &Table{key: key{group, topic}}
		if v.topics[topic] == nil {
			v.topics[topic] = map[string]*Table{}
		}
		topics[topic], v.topics[topic][group] = t, t
		v.tables++
	}
	if !t.dirty {
		t.dirty = true
		v.dirty[key{group, topic}] = struct{}{}
	}
	return t
}

func (v *View) remove(k key) {
	topics := v.groups[k.group]
	if topics[k.topic] == nil {
		return
	}
	for queue := range topics[k.topic].fences {
		v.fenced[queueKey{k, queue}] = struct{}{}
	}
	for queue := range topics[k.topic].stated {
		v.setStated(topics[k.topic], queue, nil)
	}
	delete(topics, k.topic)
	v.rewinds++
	v.removed = v.rewinds
	v.tables--
	if len(topics) == 0 {
		delete(v.groups, k.group)
	}
	delete(v.topics[k.topic], k.group)
	if len(v.topics[k.topic]) == 0 {
		delete(v.topics, k.topic)
	}
	delete(v.dirty, k)
	v.gone[k] = struct{}{}
}
