package pop

import (
	"github.com/metaqio/metaq/internal/base/minheap"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// Offsets are the groups' offsets, which pops move. They are folded from the same log.
type Offsets interface {
	// Advance moves a group's offset in a queue from from (-1: no offset) to to, and reports whether the offset was from.
	Advance(group, topic []byte, queue int32, from, to message.QueueOffset) bool
}

// View is what is popped.
type View struct {
	// Archived, if set, gives the position before which the messages of a topic are in the archive, or retained.
	Archived func(topic []byte) message.Position

	offsets Offsets
	groups  map[string]map[string]*table // group → topic → what is out; tables may be empty
	out     int                          // messages, but for those popped in order
	due     minheap.Heap[*lease, byDue]  // those whose time runs
	ended   minheap.Heap[*lease, byDue]  // those whose messages are to be returned
	modes   map[modeKey]Mode

	fifos     map[*table]int // how many queues have message groups, if any
	waiting   int            // messages in message groups without a lease
	unblocked []*table       // see Unblocked

	dropped message.Position   // retention gave up what is before
	over    []message.Position // records that a group has finished since the last checkpoint, and that may be kept
	taken   message.Position   // the first record that was popped since then
	writing message.Position   // the first one that was popped before that, and is not known to be in the store
	recheck []message.Position // finished records that retention had not reached at the last checkpoint

	returned returned
	refused  []Refusal // of the entry at index
	index    uint64

	dirty   []*queue             // since the last checkpoint
	changed map[modeKey]struct{} // modes

	spare []*lease
	pop   entry.RawPop  // that is being folded
	acks  entry.RawAcks // likewise
}

// New returns an empty view that moves offsets.
func New(offsets Offsets) *View {
	return &View{
		offsets: offsets, groups: map[string]map[string]*table{}, modes: map[modeKey]Mode{}, changed: map[modeKey]struct{}{},
		fifos: map[*table]int{}, taken: none, writing: none,
	}
}

// Commands implements shard.CommandView.
func (v *View) Commands() []entry.Kind {
	return []entry.Kind{
		entry.KindPop, entry.KindAckPops, entry.KindHidePop, entry.KindEndPops, entry.KindReturnPops, entry.KindPopMode,
		entry.KindPopFIFO, entry.KindRequeuePop, entry.KindFilterQueued,
		entry.KindRenewPops, entry.KindPostponePop,
		entry.KindResetOffsets, entry.KindDeleteOffsets, entry.KindDeleteTopic, entry.KindDeleteGroup, entry.KindDropLog,
	}
}

// FoldCommand implements shard.CommandView.
func (v *View) FoldCommand(at shard.At, c entry.Raw) error {
	if v.index != at.Index {
		v.index, v.refused = at.Index, v.refused[:0]
	}
	switch c.Kind {
	case entry.KindPop:
		if err := v.pop.Parse(c.Body); err != nil {
			return err
		}
		v.foldPop(&v.pop)
	case entry.KindAckPops, entry.KindReturnPops:
		if err := v.acks.Parse(c.Body); err != nil {
			return err
		}
		v.foldAcks(&v.acks, c.Kind == entry.KindReturnPops)
	case entry.KindHidePop, entry.KindPostponePop:
		var h entry.HidePop
		if err := h.ParseBody(c.Body); err != nil {
			return err
		}
		v.foldHide(&h, c.Kind == entry.KindPostponePop)
	case entry.KindRenewPops:
		var r entry.RenewPops
		if err := r.ParseBody(c.Body); err != nil {
			return err
		}
		v.foldRenew(&r)
	case entry.KindEndPops:
		var e entry.EndPops
		if err := e.ParseBody(c.Body); err != nil {
			return err
		}
		if e.Back > 0 {
			v.hasten(e.Back)
		}
		v.foldEnd(e.Before)
	case entry.KindPopMode:
		var m entry.PopMode
		if err := m.ParseBody(c.Body); err != nil {
			return err
		}
		v.foldMode(&m)
	case entry.KindPopFIFO, entry.KindRequeuePop, entry.KindFilterQueued:
		return v.foldFIFO(c)
	case entry.KindDropLog:
		return v.foldDrop(c)
	default:
		return v.foldOthers(c)
	}
	return nil
}

func (v *View) foldPop(r *entry.RawPop) {
	t := v.table(r.Group, r.Topic)
	for i := range r.Items {
		p := &r.Items[i]
		q := t.of(v, p.Queue)
		var done bool
		switch {
		case p.Bits == 0: // only the way to what may be there for the group
			done = (q.order == nil || !r.Order) && v.offsets.Advance(r.Group, r.Topic, p.Queue, p.From, p.Next)
		case r.Order:
			done = v.popInOrder(q, r, p)
		default:
			if done = v.offsets.Advance(r.Group, r.Topic, p.Queue, p.From, p.Next); done {
				l := v.lease()
				l.queue, l.base, l.all, l.left = q, p.Base, p.Bits, p.Bits
				l.first, l.popped, l.due = r.Time, r.Time, r.Time+r.Invisible
				l.locations = append(l.locations[:0], p.Places...)
				q.add(l)
				v.take(r.Topic, p.Places)
			}
		}
		if !done {
			v.refuse(t, p.Queue, r.Time, p.From, 0)
		}
	}
}

// foldAcks takes messages out. Those that were acknowledged do no harm: a client that gets no answer in time acknowledges again, while the first is on its way.
func (v *View) foldAcks(r *entry.RawAcks, back bool) {
	t := v.find(r.Group, r.Topic)
	for i := range r.Items {
		a := &r.Items[i]
		stay, missing := uint64(0), a.Bits
		if q := t.queue(a.Queue); q != nil {
			stay, missing = q.leave(a, back)
			if q.fifo != nil && missing != 0 {
				stay |= q.fifo.leave(a.Base, missing, back)
			}
			if o := q.order; o != nil && !back {
				ordered := missing & window(o.left, o.base, a.Base)
				stay |= v.ackInOrder(q, &entry.Acked{Queue: a.Queue, Time: a.Time, Base: a.Base, Bits: ordered})
				missing &^= ordered
			}
		}
		if stay |= v.returned.among(r.Group, r.Topic, a.Queue, a.Base, missing, a.Time); stay != 0 && !back {
			v.refused = append(v.refused, Refusal{string(r.Group), string(r.Topic), a.Queue, a.Time, a.Base, stay, false})
		}
	}
}

func (v *View) foldHide(c *entry.HidePop, uncounted bool) {
	t := v.find([]byte(c.Group), []byte(c.Topic))
	if q := t.queue(c.Queue); q != nil {
		if l := q.find(c.Offset); l != nil && !l.ended && l.named(c.Was) {
			q.hide(l, c)
			q.singles[c.Offset].uncounted = uncounted
			return
		}
		if q.order != nil && q.hideInOrder(c) {
			q.order.uncounted = uncounted
			return
		}
	}
	v.refused = append(v.refused, Refusal{c.Group, c.Topic, c.Queue, c.Was, c.Offset, 1, true})
}

func (v *View) foldEnd(before int64) {
	for len(v.due) > 0 && v.due[0].due < before {
		l := v.due.Pop()
		l.ended = true
		l.enterHeap(&v.ended)
		l.queue.markDirty()
	}
}

// hasten makes everything that is out end earlier by so many ms.
func (v *View) hasten(by int64) {
	for _, l := range v.due { // their order stays
		l.due -= by
		l.queue.markDirty()
	}
	for _, topics := range v.groups {
		for _, t := range topics {
			for _, q := range t.queues {
				if o := q.order; o != nil {
					o.due -= by
					for i := range o.own {
						o.own[i].due -= by
					}
					q.markDirty()
				}
			}
		}
	}
}

// foldOthers forgets what is out when it means nothing any more.
func (v *View) foldOthers(c entry.Raw) error {
	switch c.Kind {
	case entry.KindResetOffsets:
		var r entry.ResetOffsets
		if err := r.ParseBody(c.Body); err != nil || r.Actor == entry.ActorTold {
			return err
		}
		t := v.find([]byte(r.Group), []byte(r.Topic))
		for _, it := range r.Items {
			if q := t.queue(it.Queue); q != nil {
				q.clear()
			}
		}
	case entry.KindDeleteOffsets:
		var d entry.DeleteOffsets
		if err := d.ParseBody(c.Body); err != nil {
			return err
		}
		v.remove(d.Group, d.Topic)
	case entry.KindDeleteTopic:
		var d entry.DeleteTopic
		if err := d.ParseBody(c.Body); err != nil {
			return err
		}
		for group := range v.groups {
			v.remove(group, d.Name)
		}
		v.dropModes(func(k modeKey) bool { return k.topic == d.Name })
	case entry.KindDeleteGroup:
		var d entry.DeleteGroup
		if err := d.ParseBody(c.Body); err != nil {
			return err
		}
		if d.CleanOffsets {
			for topic := range v.groups[d.Name] {
				v.remove(d.Name, topic)
			}
		}
		v.dropModes(func(k modeKey) bool { return k.group == d.Name })
	}
	return nil
}

// remove forgets what a group has popped of a topic.
func (v *View) remove(group, topic string) {
	t := v.groups[group][topic]
	if t == nil {
		return
	}
	for _, q := range t.queues {
		q.clear()
	}
	delete(v.groups[group], topic)
}

// table is what a group has popped of a topic; it is made if there is none.
func (v *View) table(group, topic []byte) *table {
	topics := v.groups[string(group)]
	if topics == nil {
		topics = map[string]*table{}
		v.groups[string(group)] = topics
	}
	t := topics[string(topic)]
	if t == nil {
		t = &table{group: string(group), topic: string(topic), queues: map[int32]*queue{}}
		topics[t.topic] = t
	}
	return t
}

func (v *View) find(group, topic []byte) *table { return v.groups[string(group)][string(topic)] }

// of is a queue of the table; it is made if there is none.
func (t *table) of(v *View, id int32) *queue {
	q := t.queues[id]
	if q == nil {
		q = &queue{view: v, table: t, id: id}
		t.queues[id] = q
	}
	return q
}

func (t *table) queue(id int32) *queue {
	if t == nil {
		return nil
	}
	return t.queues[id]
}

// lease is an empty one, whose memory may have been another's.
func (v *View) lease() *lease {
	n := len(v.spare)
	if n == 0 {
		return &lease{}
	}
	l := v.spare[n-1]
	v.spare = v.spare[:n-1]
	return l
}

// maxSpare bounds the memory that is kept for further leases.
const maxSpare = 1 << 12

func (v *View) release(l *lease) {
	if len(v.spare) < maxSpare {
		*l = lease{locations: l.locations[:0]}
		v.spare = append(v.spare, l)
	}
}
