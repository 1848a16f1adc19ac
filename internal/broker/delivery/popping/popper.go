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

// A pop takes effect only when its entry is applied. To lease each message once, the leader remembers the offset that the pops in flight
// will reach, and the next pop begins there. The view accepts a pop only if the group's offset is where the pop began. So if one pop is not
// stored, because the disk is full or another node leads, the following pops fail too, and their messages are popped again.

// Kind says whether a popped message is from the topic itself or from a retry topic.
type Kind byte

// The kinds, as receipts have them.
const (
	PopTopic   Kind = iota
	PopRetryV1      // %RETRY%group_topic, which is read but not written here
	PopRetryV2      // %RETRY%group+topic
	popKinds
)

// popper is the in-memory state of one group that pops one topic.
type popper struct {
	group   string
	names   [popKinds][]byte // of the topics, by kind
	waiters waiters.List     // pops that wait
	used    atomic.Bool      // since the last tidying
	signals atomic.Uint32    // see signal

	poppedAt, exclusiveAt atomic.Int64 // ms, of the last pop, and of the last one with Exclusive
	ordered               atomic.Bool  // some pop has asked for order
	workers               atomic.Pointer[workerList]

	mu       sync.Mutex           // guards the following
	waiting  map[int32]int32      // so many wait for a queue (-1: for any); nil: nobody does
	lines    map[lineKey]*Waiting // the first pop of each
	popCount uint32               // number of pops so far
	cursors  [popKinds][]cursor
	// attempts has the IDs of the pops by message group that are on their way; true: a repeat waits.
	attempts map[string]bool
}

// cursor is where the next pop of a queue begins.
type cursor struct {
	next     message.QueueOffset // where the pops in flight end
	inFlight int32               // number of pops in flight
	broken   bool                // one of them did not count, so none behind it does
	awaited  bool                // a pop by message group waits until none is on its way
	failed   int64               // ms; the time of the last ordered pop whose failure the breaker has counted
	ahead    *prefetched
}

// prefetched is a part of a queue's index that was read from the disk, outside a pass, for later pops.
type prefetched struct {
	queue           *queue.Queue        // a topic may be deleted and created again
	begin, next     message.QueueOffset // the range of offsets that was read
	filter          string              // type and expression by which it was chosen
	split           *clients.Split      // of the group then
	workers         *workerList         // likewise
	stoppedForRival bool                // the message at next is left to another member
	entries         []queue.Entry
}

func (w *popper) cursor(kind Kind, id int32) *cursor {
	for int(id) >= len(w.cursors[kind]) {
		w.cursors[kind] = append(w.cursors[kind], cursor{})
	}
	return &w.cursors[kind][id]
}

// addWaiting changes the number of pops that wait for a queue.
func (w *popper) addWaiting(queue, more int32) {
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

// idle reports whether no pop is waiting or in flight.
func (w *popper) idle() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, kind := range w.cursors {
		for i := range kind {
			if kind[i].inFlight > 0 {
				return false
			}
		}
	}
	return w.waiting == nil
}

// PopsWaiting returns how many pops of a group wait for messages in a queue of a topic; queue -1 stands for any queue.
func (s *Service) PopsWaiting(group, topic string, queue int32) int32 {
	w := s.poppers.look(group, topic)
	if w == nil {
		return 0
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.waiting[max(queue, -1)]
}

// Pops reports whether a group has lately popped a topic, and whether it has done so in order.
func (s *Service) Pops(group, topic string) (pops, inOrder bool) {
	w := s.poppers.look(group, topic)
	return w != nil, w != nil && w.ordered.Load()
}

// complete records whether a pop in flight has taken effect. It wakes the pops that have waited for this outcome.
func (w *popper) complete(kind Kind, id int32, counts, order bool) {
	w.mu.Lock()
	c := w.cursor(kind, id)
	c.inFlight--
	broken := c.broken || !counts
	c.broken = broken && c.inFlight > 0
	tell := (broken || order || c.awaited) && c.inFlight == 0
	c.awaited = c.awaited && !tell
	w.mu.Unlock()
	if tell {
		w.signal()
	}
}

// poppers is the table of poppers by group and topic.
type poppers struct {
	count atomic.Int64

	mu sync.RWMutex // guards by
	by map[string]map[string]*popper
}

// find returns the popper of a group and a topic, and creates it if it is missing.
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

// look returns the popper of a group and a topic, or nil.
func (t *poppers) look(group, topic string) *popper {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.by[group][topic]
}

// tidy drops the poppers that were not used since the last call. A pop that still has one does no harm, because the view checks every pop.
func (t *poppers) tidy(now int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for group, topics := range t.by {
		for topic, w := range topics {
			if !w.used.Swap(false) && w.idle() && len(w.workersAt(now, nil).all()) == 0 {
				delete(topics, topic)
				t.count.Add(-1)
			}
		}
		if len(topics) == 0 {
			delete(t.by, group)
		}
	}
}

// CompleteBatch determines the outcome of the pops and acknowledgements of a completed batch. Only the batch's Done may call it, because the view
// keeps these outcomes only until the next entry is applied.
func (s *Service) CompleteBatch(batch *shard.Batch, pops []*Popped, acks []Acked) {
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
			if part.Void = !counts; part.Void && p.takes && part.firstDeliveries() > 0 {
				s.breakers.NotDelivered(p.by.group, part.firstDeliveries(), p.Time)
			}
			p.by.complete(part.Kind, part.Queue, counts, p.Order)
			if part.release != nil {
				part.release()
			}
		}
		if p.fifo {
			p.by.completeFIFO(p)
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
				late |= a.overlap(r.Offset, r.Bits)
			}
		}
		a.Void = late != 0
		if !a.Hidden {
			s.meters.Stats.PopAcks.Add(int64(bits.OnesCount64(a.Bits &^ late)))
		}
	}
}
