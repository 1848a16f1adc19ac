package popping

import (
	"math/bits"
	"sync"
	"sync/atomic"

	"github.com/metaqio/metaq/internal/base/waiters"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/pop"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// How a message is popped once, although a pop counts only when it is folded: the leader remembers where the pops that
// are on their way will take the group's offset, and the next one begins there. The fold lets a pop count only if the
// offset is where it began. So when one is not stored, because the disk is full or another node leads, those behind it
// do not count either, and what they would have given is popped again.

// Kind says of which topic a popped message is.
type Kind byte

// The kinds, as receipts have them.
const (
	PopTopic   Kind = iota
	PopRetryV1      // %RETRY%group_topic, which is read but not written here
	PopRetryV2      // %RETRY%group+topic
	popKinds
)

// popper is what this process knows of a group that pops a topic.
type popper struct {
	group   string
	names   [popKinds][]byte // of the topics, by kind
	waiters waiters.List     // pops that wait
	used    atomic.Bool      // since the last tidying
	signals atomic.Uint32    // see signal

	poppedAt, exclusiveAt atomic.Int64 // ms, of the last pop, and of the last one with Exclusive

	mu      sync.Mutex           // guards the following
	waiting map[int32]int32      // so many wait for a queue (-1: for any); nil: nobody does
	lines   map[lineKey]*Waiting // the first pop of each
	turn    uint32               // pops so far
	cursors [popKinds][]cursor
	// attempts has the IDs of the pops by message group that are on their way; true: a repeat waits.
	attempts map[string]bool
}

// cursor is where the next pop of a queue begins.
type cursor struct {
	next    message.QueueOffset // where the pops on their way end
	flying  int32               // so many are on their way
	broken  bool                // one of them did not count, so none behind it does
	awaited bool                // a pop by message group waits until none is on its way
	failed  int64               // ms; the time of the last ordered pop whose failure the breaker has counted
	ahead   *ahead
}

// ahead is what was read of a queue's index beside the passes, because it was not in memory.
type ahead struct {
	queue       *queue.Queue        // a topic may be deleted and created again
	begin, next message.QueueOffset // it is about these
	filter      string              // type and expression by which it was chosen
	split       *clients.Split      // of the group then
	held        bool                // the message at next is left to another member
	entries     []queue.Entry
}

func (w *popper) cursor(kind Kind, id int32) *cursor {
	for int(id) >= len(w.cursors[kind]) {
		w.cursors[kind] = append(w.cursors[kind], cursor{})
	}
	return &w.cursors[kind][id]
}

// waits notes that more, or fewer, pops wait for a queue.
func (w *popper) waits(queue, more int32) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.waiting == nil {
		w.waiting = map[int32]int32{}
	}
	if w.waiting[queue] += more; w.waiting[queue] == 0 {
		delete(w.waiting, queue)
	}
	if len(w.waiting) == 0 {
		w.waiting = nil
	}
}

// idle says that nobody waits, and nothing is on its way.
func (w *popper) idle() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, kind := range w.cursors {
		for i := range kind {
			if kind[i].flying > 0 {
				return false
			}
		}
	}
	return w.waiting == nil
}

// PopsWaiting is how many pops of a group wait for messages of a queue of a topic (-1: of any).
func (s *Service) PopsWaiting(group, topic string, queue int32) int32 {
	w := s.poppers.look(group, topic)
	if w == nil {
		return 0
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.waiting[max(queue, -1)]
}

// landed notes that a pop counts, or does not. Who was told that somebody else may have the messages looks again when that is known.
func (w *popper) landed(kind Kind, id int32, counts, order bool) {
	w.mu.Lock()
	c := w.cursor(kind, id)
	c.flying--
	broken := c.broken || !counts
	c.broken = broken && c.flying > 0
	tell := (broken || order || c.awaited) && c.flying == 0
	c.awaited = c.awaited && !tell
	w.mu.Unlock()
	if tell {
		w.signal()
	}
}

// poppers finds them by group and topic.
type poppers struct {
	count atomic.Int64

	mu sync.RWMutex // guards by
	by map[string]map[string]*popper
}

// find gives the popper of a group and a topic, which is made if there is none.
func (t *poppers) find(group, topic []byte) *popper {
	t.mu.RLock()
	w := t.by[string(group)][string(topic)]
	t.mu.RUnlock()
	if w != nil {
		if !w.used.Load() {
			w.used.Store(true)
		}
		return w
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if w := t.by[string(group)][string(topic)]; w != nil {
		return w
	}
	g, name := string(group), string(topic)
	w = &popper{group: g}
	w.names[PopTopic] = []byte(name)
	w.names[PopRetryV1], w.names[PopRetryV2] = []byte(message.PopRetryTopic(g, name)), []byte(message.PopRetryTopicV2(g, name))
	w.used.Store(true)
	if t.by == nil {
		t.by = map[string]map[string]*popper{}
	}
	if t.by[g] == nil {
		t.by[g] = map[string]*popper{}
	}
	t.by[g][name] = w
	t.count.Add(1)
	return w
}

// look gives the popper of a group and a topic, or nil.
func (t *poppers) look(group, topic string) *popper {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.by[group][topic]
}

// tidy forgets those that nobody has used since the last time. Whoever has got one just now does no harm: the fold decides.
func (t *poppers) tidy() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for group, topics := range t.by {
		for topic, w := range topics {
			if !w.used.Swap(false) && w.idle() {
				delete(topics, topic)
				t.count.Add(-1)
			}
		}
		if len(topics) == 0 {
			delete(t.by, group)
		}
	}
}

// Landed finds out what became of the pops and acknowledgements of a batch. It is to be called by the batch's Done, and
// nowhere else: the fold is asked, which forgets it with the next entry.
func (s *Service) Landed(batch *shard.Batch, pops []*Popped, acks []Acked) {
	var refused []pop.Refusal
	if batch.Err == nil { // else it is not known who is folding
		refused = s.pops.Refused()
	}
	for _, p := range pops {
		for i := range p.Parts {
			part := &p.Parts[i]
			counts := batch.Err == nil
			for j := range refused {
				r := &refused[j]
				if r.Bits == 0 && r.Time == p.Time && r.Queue == part.Queue && r.Offset == part.from && r.Group == p.by.group && r.Topic == string(p.by.names[part.Kind]) {
					counts = false
				}
			}
			if part.Void = !counts; part.Void && p.takes && part.first() > 0 {
				s.breakers.NotDelivered(p.by.group, part.first(), p.Time)
			}
			p.by.landed(part.Kind, part.Queue, counts, p.Order)
			if part.release != nil {
				part.release()
			}
		}
		if p.fifo {
			p.by.landedFIFO(p)
		}
	}
	if batch.Err != nil {
		return
	}
	for i := range acks {
		a := &acks[i]
		if a.Order { // the queue may be free
			s.orderedChange(a.Group, a.Topic)
			if w := s.poppers.look(a.Group, popOrigin(a.Group, a.Topic)); w != nil {
				w.waiters.NotifyAll()
			}
		}
		late := uint64(0)
		for j := range refused {
			if r := &refused[j]; r.Hide == a.Hidden && r.Time == a.Time && r.Queue == a.Queue && r.Group == a.Group && r.Topic == a.Topic {
				late |= a.among(r.Offset, r.Bits)
			}
		}
		a.Void = late != 0
		if !a.Hidden {
			s.meters.Stats.PopAcks.Add(int64(bits.OnesCount64(a.Bits &^ late)))
		}
	}
}
