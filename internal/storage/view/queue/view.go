package queue

import (
	"encoding/binary"
	"fmt"
	"sync"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// DefaultMemory is how many bytes of index stay in memory although they are in the store.
const DefaultMemory = 64 << 20

// View is the queue index of a shard.
type View struct {
	store  *kv.Store
	topics map[string]*Topic
	found  *Topic // by the last Target
	nextID uint64
	queues int              // of all topics, without light ones
	lights int              // light queues
	start  message.Position // retention gave up what is before

	mem      memory
	aheads   aheads
	dirty    []*Queue
	arrived  []*Queue // got messages that somebody waits for
	named    []*Topic // made or grown since the last checkpoint
	dropped  []*Topic // deleted since the last checkpoint
	untimed  []*Topic // have lost their time index since the last checkpoint
	removals []removal
	edits    map[chunkID]chunkEdit
	shrunk   []*Topic // may have retained records to release, besides those in trimmed
	broken   error

	lightsGone    int64 // light queues that were deleted
	lite          liteIndex
	lightAppended func(name string) // may be nil

	taken, writing   message.Position // see Records.Taken: of the next checkpoint, and of the one that is being written
	retainsSince     message.Position
	retentionChanges int64

	refolding  bool
	recallFrom map[*Queue]message.QueueOffset // the smallest offsets of retained queues, while refolding

	losses  int                 // points in the log where messages are missing, see leap
	deleted map[string]struct{} // topics, since the first of them
	known   []known             // while the index is recreated, see Refold

	mu      sync.Mutex // guards the following
	trimmed []trimmed  // what retention gave up, to be removed by the next checkpoint
}

// trimmed says that what a queue has in the store before a number is not needed any more: chunks, or entries.
type trimmed struct {
	q      *Queue
	before int64
}

// maxQueues bounds what one command can make a topic grow to.
const maxQueues = 1 << 16

// New returns an empty view that keeps about memory bytes of index in memory.
func New(memory int) *View {
	v := &View{topics: map[string]*Topic{}, nextID: 1, taken: kv.AllPositions, writing: kv.AllPositions}
	v.mem.limit = max(memory/chunkBytes, 1)
	v.aheads.order = make([]*Queue, memory/aheadMemory)
	return v
}

// Topic finds a topic by name; nil when there is none. The name may alias anything.
func (v *View) Topic(name []byte) *Topic { return v.topics[string(name)] }

// Queues is the number of queues of all topics.
func (v *View) Queues() int { return v.queues }

// Arrived calls fn for each queue that got messages since the last call and has waiters. Only the log writer may call it.
func (v *View) Arrived(fn func(*Queue)) {
	for i, q := range v.arrived {
		q.woken = false
		fn(q)
		v.arrived[i] = nil
	}
	v.arrived = v.arrived[:0]
}

// Commands implements shard.CommandView.
func (v *View) Commands() []entry.Kind {
	return []entry.Kind{
		entry.KindPutTopic, entry.KindDeleteTopic, entry.KindDropLog, entry.KindTrimQueues, entry.KindPutLights, entry.KindCompact, entry.KindSkipOffsets,
		entry.KindRetainTopic, entry.KindPlanObject,
	}
}

// FoldCommand implements shard.CommandView.
func (v *View) FoldCommand(at shard.At, c entry.Raw) error {
	switch c.Kind {
	case entry.KindPutTopic:
		var p entry.PutTopic
		if err := p.ParseBody(c.Body); err != nil {
			return err
		}
		if max(p.Topic.ReadQueues, p.Topic.WriteQueues) > maxQueues {
			return fmt.Errorf("%w: topic with %d queues", entry.ErrMalformed, max(p.Topic.ReadQueues, p.Topic.WriteQueues))
		}
		v.put(at.Position, &p.Topic)
	case entry.KindDeleteTopic:
		var d entry.DeleteTopic
		if err := d.ParseBody(c.Body); err != nil {
			return err
		}
		v.drop(d.Name)
	case entry.KindDropLog:
		var d entry.DropLog
		if err := d.ParseBody(c.Body); err != nil {
			return err
		}
		v.start = max(v.start, d.Before)
	case entry.KindTrimQueues:
		var t entry.TrimQueues
		if err := t.ParseBody(c.Body); err != nil {
			return err
		}
		v.trim(t.Topic, t.Items)
	case entry.KindSkipOffsets:
		var s entry.SkipOffsets
		if err := s.ParseBody(c.Body); err != nil {
			return err
		}
		v.skip(&s)
	case entry.KindCompact:
		var p entry.Compact
		if err := p.ParseBody(c.Body); err != nil {
			return err
		}
		v.compact(at, &p)
	case entry.KindRetainTopic:
		var r entry.RetainTopic
		if err := r.ParseBody(c.Body); err != nil {
			return err
		}
		v.retain(at, &r)
	case entry.KindPlanObject:
		var p entry.PlanObject
		if err := p.ParseBody(c.Body); err != nil {
			return err
		}
		if p.Restart {
			v.resetTimes(p.Topic)
		}
	case entry.KindPutLights:
		var p entry.PutLights
		if err := p.ParseBody(c.Body); err != nil {
			return err
		}
		for _, name := range p.Names {
			v.putLight(name)
		}
	}
	return nil
}

// trim gives up the oldest messages of queues, although the log may still have them.
func (v *View) trim(topic string, items []entry.QueueAt) {
	t := v.topics[topic]
	if t == nil {
		return
	}
	for _, it := range items {
		if it.Queue >= 0 && int(it.Queue) < len(t.Queues) {
			q := t.Queues[it.Queue]
			q.raise(min(it.Offset, q.end))
		}
	}
}

func (v *View) put(at message.Position, topic *entry.Topic) {
	name, queues := topic.Name, int(max(topic.ReadQueues, topic.WriteQueues))
	t := v.topics[name]
	if t == nil {
		t = &Topic{Name: name, id: v.nextID, view: v}
		if topic.Compacted() { // the kind stays, whatever becomes of the policy
			t.kind = newest
			t.retained.Store(true)
		}
		t.made(at)
		v.nextID++
		v.topics[name] = t
	} else if queues <= len(t.Queues) || t.kind == light {
		return
	}
	t.grow(queues)
	v.named = append(v.named, t)
}

func (t *Topic) grow(queues int) {
	for i := len(t.Queues); i < queues; i++ {
		t.Queues = append(t.Queues, &Queue{topic: t, id: int32(i)})
		t.view.queues++
	}
}

func (v *View) drop(name string) {
	t := v.topics[name]
	if t == nil {
		return
	}
	t.gone = true
	v.forgotten(t)
	delete(v.topics, name)
	v.dropped = append(v.dropped, t)
	if t.kind == light {
		v.lights--
		v.lightsGone++
		v.lite.remove(t)
	} else {
		v.queues -= len(t.Queues)
	}
	for _, q := range t.Queues {
		q.dropChunks()
		q.recent = nil
		q.wake() // the waiters are told that the topic is gone
	}
}

// FoldRecord implements shard.RecordView. A record counts if its topic and queue
// are there and its offset is the next one.
func (v *View) FoldRecord(at shard.At, r *shard.Record) (bool, error) {
	q := v.Target(r.Topic, r.QueueID)
	return q != nil && q.Append(r.QueueOffset, at.Position, at.Size, message.TagHash(r.Tags), r.Times()), v.broken
}

// Target implements shard.QueueView.
func (v *View) Target(topic []byte, queueID int32) shard.Target {
	t := v.found
	if t == nil || t.gone || t.Name != string(topic) { // often it is the one before
		if t = v.topics[string(topic)]; t == nil {
			return nil
		}
		v.found = t
	}
	if uint32(queueID) >= uint32(len(t.Queues)) {
		return nil
	}
	return t.Queues[queueID]
}

// load makes a topic from what the store says of it.
func (v *View) load(name string, b []byte) *Topic {
	row := parseTopicRow(b)
	if row.kind == light {
		return v.newLight(name, row.id)
	}
	t := &Topic{Name: name, id: row.id, kind: row.kind, view: v, floor: row.floor, retainedAt: row.retainedAt, created: row.created}
	t.retained.Store(row.retained)
	t.thinned.Store(row.thinned)
	if row.retained {
		v.retainsSince = max(v.retainsSince, row.retainedAt)
	}
	t.grow(row.queues)
	return t
}

// Load implements shard.View.
func (v *View) Load(s *kv.Store) error {
	v.store = s
	err := s.Get([]byte{prefix, kindNext}, func(b []byte) error {
		if len(b) != 16 {
			return fmt.Errorf("queue view: counter has %d bytes", len(b))
		}
		v.nextID = binary.BigEndian.Uint64(b)
		v.start = message.Position(binary.BigEndian.Uint64(b[8:]))
		return nil
	})
	if err != nil {
		return err
	}
	byID := map[uint64]*Topic{}
	from := []byte{prefix, kindTopic}
	err = s.Scan(from, kv.PrefixEnd(from), func(k, b []byte) bool {
		t := v.load(string(k[2:]), b)
		v.topics[t.Name], byID[t.id] = t, t
		return true
	})
	if err != nil {
		return err
	}
	from = []byte{prefix, kindMeta}
	return s.Scan(from, kv.PrefixEnd(from), func(k, b []byte) bool {
		t := byID[binary.BigEndian.Uint64(k[2:])]
		if id := binary.BigEndian.Uint32(k[10:]); t != nil && int(id) < len(t.Queues) {
			q := t.Queues[id]
			q.end = message.QueueOffset(binary.BigEndian.Uint64(b))
			q.min.Store(int64(binary.BigEndian.Uint64(b[8:])))
			if len(b) >= 32 {
				q.compaction = parseCompaction(b[16:])
			}
			q.persisted, q.times.since = q.end, q.end
		}
		return true
	})
}
