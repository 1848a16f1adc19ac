package forwarder

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/base/overflow"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/broker/transfer/routed"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
	"github.com/metaqio/metaq/message"
)

const (
	// The bytes that a step reads.
	minReadBytes, maxReadBytes = 16 << 10, 512 << 10
	// maxCopies is the number of copies at which a step ends.
	maxCopies = 20_000
)

// step reads some messages for the cursors at one offset, and collects their copies.
type step struct {
	*queue
	isMain   bool
	selected []*cursor // without the main one
	first    head
	end      head // the offset behind the step, and about the message there

	walk     *graph.Walk
	checked  map[*graph.Binding]*link // nil for a destination that does not exist
	compared map[*link]bool           // with their topics' queues
	batches  map[string]*batch        // by shard
	copies   int
}

// forward takes a step with some cursors at one offset, or with the main one, up to a limit.
func (q *queue) forward(ctx context.Context, cursors []*cursor, limit offset) {
	s := &step{queue: q, isMain: cursors[0] == &q.main}
	if !s.isMain { // an earlier step of this round may have begun an epoch
		cursors = slices.DeleteFunc(cursors, func(c *cursor) bool { return c.link.behind[c.shard] != c })
		s.selected = cursors
	}
	if len(cursors) == 0 {
		return
	}
	select {
	case q.slots <- struct{}{}:
	case <-ctx.Done():
		return
	}
	fetched, err := s.read(ctx, cursors, limit)
	defer func() { s.send(ctx, &fetched) }()
	if err == nil {
		s.route(ctx, &fetched)
		return
	}
	for _, c := range cursors {
		c.wait(err)
	}
	s.isMain, s.selected = false, nil
}

// read fetches the messages, and sets the bounds of the step.
func (s *step) read(ctx context.Context, cursors []*cursor, limit offset) (broker.Fetched, error) {
	from, maxBytes := cursors[0].next, 0
	for _, c := range cursors {
		maxBytes = max(maxBytes, cmp.Or(c.maxBytes, maxReadBytes))
	}
	ref := broker.QueueRef{Topic: s.id.Topic.Name, TopicID: s.id.Topic.ID, Queue: s.id.Queue}
	all, err := s.broker.Fetch(ctx, server, &broker.FetchRequest{Reads: []broker.QueueRead{{QueueRef: ref, Offset: from, MaxBytes: maxBytes}}, MaxBytes: maxBytes})
	if err != nil {
		return broker.Fetched{}, err
	}
	if all[0].Refusal != nil {
		return broker.Fetched{}, fmt.Errorf("topic %s cannot be read: %w", ref.Topic, all[0].Refusal)
	}
	s.first, s.end = head{offset: from}, head{offset: min(max(all[0].Next, from), limit)}
	if all[0].Min > from { // retention has just taken messages, which have to be counted
		s.end.offset = from
	}
	if len(all[0].Records) > 0 {
		var r message.Record
		if size, err := r.Parse(all[0].Records[0]); err == nil {
			s.first = head{from, r.StoreTime, r.Position, size}
		}
	}
	return all[0], nil
}

// route collects the copies, and moves the cursors that have none.
func (s *step) route(ctx context.Context, fetched *broker.Fetched) {
	s.walk, s.checked, s.compared, s.batches = s.graph.Graph().NewWalk(s.graph.Check), map[*graph.Binding]*link{}, map[*link]bool{}, map[string]*batch{}
	for _, c := range s.selected {
		c.selected = true
	}
	stop := s.passBarriers(ctx)
	if stop == nil {
		stop = s.routeAll(fetched.Records)
	}
	if stop == nil && s.end.offset == s.first.offset { // a limit of reads, or the disk
		stop = &hold{head: s.first}
	}
	if stop != nil {
		s.end = stop.head
	}
	for _, c := range s.selected {
		if c.hold == nil {
			c.hold = stop
		}
		if c.part != nil {
			c.busy, c.part.end, c.part.hold = true, s.end, c.hold
		} else {
			c.advance(s.end, c.hold)
		}
		c.selected, c.hold, c.part = false, nil, nil
	}
	if s.isMain {
		s.main.advance(s.end, stop)
	}
	s.dirty = s.dirty || s.end.offset > s.first.offset
}

// routeAll returns the message that stops all cursors, if there is one.
func (s *step) routeAll(chunks [][]byte) *hold {
	var eligible []*graph.Binding
	var r message.Record
	for _, rest := range chunks {
		for len(rest) > 0 {
			size, err := r.Parse(rest)
			if err != nil {
				return &hold{s.first, fmt.Errorf("topic %s has a damaged message, see metaq doctor: %w", s.id.Topic.Name, err)}
			}
			at := head{r.QueueOffset, r.StoreTime, r.Position, size}
			if s.copies >= maxCopies {
				s.end.offset = min(s.end.offset, at.offset)
			}
			s.end.stored, s.end.position, s.end.size = at.stored, at.position, at.size
			if at.offset >= s.end.offset {
				return nil
			}
			if err := r.CheckBody(); err != nil { // a copy would get a valid checksum
				return &hold{at, fmt.Errorf("topic %s has a damaged message at position %d, see metaq doctor: %w", s.id.Topic.Name, at.position, err)}
			}
			if len(eligible) < len(s.bindings) {
				eligible = slices.DeleteFunc(append(eligible[:0], s.bindings...), func(b *graph.Binding) bool { return s.progress.Starts[b.ID].Offset > at.offset })
			}
			whole := overflow.Whole(&r)
			m := graph.MessageOf(whole.Properties)
			for _, match := range s.walk.FromTopic(eligible, &m) {
				s.addCopy(match, whole, at, rest[:size])
			}
			rest = rest[size:]
		}
	}
	return nil
}

// addCopy adds a copy to the batch of its shard, if the step serves its target and the target can go on.
func (s *step) addCopy(match graph.Match, r *message.Record, at head, stored []byte) {
	l, ok := s.checked[match.Path.Binding]
	if !ok {
		l = s.currentLink(routed.Topic{Name: string(match.Path.Binding.To), ID: match.Path.Binding.ToID})
		s.checked[match.Path.Binding] = l
	}
	if l == nil {
		return
	}
	shard, queue := l.placer.place(r)
	c := s.cursorOf(l, shard)
	if c == nil || c.hold != nil {
		return
	}
	copied, needs := l.wasCopied(r, match.First)
	marks, knowsMarks := l.marks[shard]
	switch {
	case copied, match.Path.Stop != nil && covers(marks, l.current(), r):
	case match.Path.Stop != nil && match.Path.Stopped.From.IsTopic(): // a binding from an exchange makes a dead letter
		if !knowsMarks && at.offset < s.inherited && shard != noShard { // an earlier leader may have sent the copy, which then is no lag
			_ = s.askForMarks(l, shard) // the next step asks again
		}
		c.hold = &hold{at, match.Path.Stop}
	case shard == noShard:
		c.hold = &hold{at, refusal.New(refusal.NoPermission, "topic %s takes no messages: it, or the broker, is not writable", l.topic.Name)}
	case needs != "":
		c.hold = &hold{at, s.askForMarks(l, needs)}
	case c.part == nil && s.router.Leader(shard).ID == 0:
		c.hold = &hold{at, errNoLeader(shard)}
	default:
		if c.part == nil {
			c.part = s.batchFor(shard).partFor(l)
			c.part.cursor = c
		}
		if err := c.part.add(s.graph, match.Path, at, stored, queue); err != nil {
			c.hold = &hold{at, match.Path.Binding.StoppedBy(err)}
		}
		s.copies++
	}
}

func errNoLeader(shard string) error {
	return refusal.New(refusal.Unavailable, "shard %s has no leader", shard)
}

// currentLink returns the link to a topic with an epoch for the topic's present queues. It returns nil if the step cannot have copies for it.
func (s *step) currentLink(topic routed.Topic) *link {
	l := s.links[topic]
	if s.compared[l] {
		return l
	}
	if !s.isMain && (l == nil || len(l.behind) == 0) {
		return nil
	}
	to, exists := s.placementFor(s.id.Topic, topic)
	if !exists {
		if l != nil {
			s.dropLink(l)
		}
		return nil
	}
	l = s.linkTo(topic)
	if l.current() == 0 || !l.placer.equal(&to) {
		s.beginEpoch(l, to, s.main.next, 0)
	}
	s.compared[l] = true
	return l
}

// cursorOf returns the cursor of a target that the step serves, or nil.
func (s *step) cursorOf(l *link, shard string) *cursor {
	c := l.behind[shard]
	if c == nil && s.isMain {
		c = s.detach(l, shard, s.first.offset)
		c.selected, c.head, s.selected = true, s.first, append(s.selected, c)
	}
	if c == nil || !c.selected {
		return nil
	}
	return c
}

// askForMarks has a shard end the earlier epochs of a link, and returns why that cannot happen now.
func (s *step) askForMarks(l *link, shard string) error {
	switch {
	case !slices.Contains(s.router.Shards(), shard):
		l.marks[shard] = s.control.Routed.Marks(&s.id, l.topic, shard)
	case s.router.Leader(shard).ID == 0:
		return errNoLeader(shard)
	default:
		s.batchFor(shard).partFor(l)
	}
	return nil
}
