package popping

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/pop"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// A pop by message group reads ahead in a queue and appends each message to the list of its message group (see [pop.FIFO]). It leases messages
// only from the front of lists that have no lease. It chooses by the folded view, so a queue has one such pop on its way to the log at a time.

// fifoKinds is the order in which topics are read. A group has retry topics only from the time before it became FIFO, so they come first.
var fifoKinds = [...]Kind{PopRetryV1, PopRetryV2, PopTopic}

// fifoQueue is a queue that a request may pop.
type fifoQueue struct {
	kind  Kind
	topic *store.Topic
	id    int32
	lists *pop.FIFO // nil: there are none
}

// selection is the messages of one queue that an answer gets. They have failed equally often, as [Part] has one count.
type selection struct {
	entries  []queue.Entry
	attempts int32
	bytes    int
}

// popFIFO serves a pop by message group. Any other pop gets the messages that wait in message groups first, so that none is left behind when a group
// stops being FIFO; served is false if there are none.
func (p *Pass) popFIFO(q *attempt) (served bool, err error) {
	if !q.ByMessageGroup && p.pops.NoFIFO() {
		return false, nil
	}
	if q.ByMessageGroup && q.Only == Take && !p.store.Allowed(entry.KindPopFIFO) {
		return true, store.ErrCold
	}
	got, all := q.got, p.fifoQueues(q)
	if len(all) == 0 {
		return q.ByMessageGroup, nil
	}
	defer clear(all)
	q.by.mu.Lock()
	defer q.by.mu.Unlock()
	q.ranked = q.WorkQueue && q.byPriority()
	if q.ranked {
		slices.SortFunc(all, p.compareUrgency)
	}
	if !p.repeatFIFO(q, all) && !q.RepeatOnly {
		for _, in := range all {
			if q.full(p) || q.oneGroup() && got.count > 0 {
				break
			}
			rest := got.Rest
			p.popLists(q, &in)
			q.unfinished = q.ranked && (got.More || got.Rest > rest || q.cold != nil)
		}
	}
	if len(got.Parts) == 0 {
		return q.ByMessageGroup || q.cold != nil || got.More, q.cold
	}
	got.fifo, got.More = true, got.More || got.count == 0
	if q.Only == Take && len(q.Attempt) > 0 && got.count > 0 {
		got.attempt = string(q.Attempt)
		if q.by.attempts == nil {
			q.by.attempts = map[string]bool{}
		}
		q.by.attempts[got.attempt] = false
	}
	return true, nil
}

// fifoQueues lists the queues of a request, from a random one on, until the next call. For a pop that is not by message group, it skips those
// without lists.
func (p *Pass) fifoQueues(q *attempt) []fifoQueue {
	p.queues = p.queues[:0]
	for _, kind := range fifoKinds {
		if !q.ByMessageGroup && !p.pops.HasFIFO(q.Group, q.by.names[kind]) {
			continue
		}
		d := p.findTopic(q.by, kind)
		if d == nil {
			continue
		}
		n := min(d.Config.ReadQueues, int32(len(d.Queues.Queues)))
		for i, first := int32(0), rand.Int32N(max(n, 1)); i < n; i++ {
			id := (first + i) % n
			lists := p.pops.FIFO(q.Group, d.Name, id)
			if (kind != PopTopic || q.QueueID < 0 || id == q.QueueID) && (lists != nil || q.ByMessageGroup) {
				p.queues = append(p.queues, fifoQueue{kind, d, id, lists})
			}
		}
	}
	return p.queues
}

// repeatFIFO answers a request whose attempt ID has leased messages with those messages, whatever other pops are on their way.
// It is false if the ID is unknown.
func (p *Pass) repeatFIFO(q *attempt, all []fifoQueue) bool {
	if len(q.Attempt) == 0 {
		return false
	}
	got := q.got
	if _, flying := q.by.attempts[string(q.Attempt)]; flying {
		q.by.attempts[string(q.Attempt)], got.More = true, q.Wait == 0
		return true
	}
	var queues []fifoQueue
	var leased [][]pop.Queued
	for _, in := range all {
		if list, popped := in.lists.Leased(q.Attempt); len(list) > 0 {
			queues, leased = append(queues, in), append(leased, list)
			got.Time = max(got.Time, popped+1) // the new receipts differ from the lost ones
		}
	}
	if q.Only == Ask {
		got.More = len(queues) > 0
		return got.More
	}
	for i := range queues {
		s := selection{attempts: leased[i][0].Attempts}
		for _, m := range leased[i] {
			s.add(m.Queued)
		}
		at := p.fifoOffset(q, &queues[i])
		p.giveFIFO(q, &queues[i], &s, &entry.PopFIFO{From: at, Next: at, Repeat: true})
	}
	return len(queues) > 0
}

// fifoOffset returns the group's offset in a queue after the pops in flight.
func (p *Pass) fifoOffset(q *attempt, in *fifoQueue) message.QueueOffset {
	if c := q.by.cursor(in.kind, in.id); c.inFlight > 0 {
		return c.next
	}
	return p.store.Offsets.Of(q.Group, in.topic.Name).At(in.id)
}

// popLists takes messages of one queue: those that wait in ready lists, then new ones.
func (p *Pass) popLists(q *attempt, in *fifoQueue) {
	at, end := p.fifoOffset(q, in), in.topic.Queues.Queues[in.id].StableEnd()
	if at == end && (in.lists == nil || q.WorkQueue && in.lists.ReadyLen() == 0) {
		return
	}
	if c := q.by.cursor(in.kind, in.id); c.inFlight > 0 {
		c.awaited = true
		q.got.Rest++
		return
	}
	if in.lists.ReadyLen() > 0 && !p.passesGates(q) {
		return
	}
	if q.Only == Ask && in.lists.ReadyLen() > 0 {
		q.got.More = true
		return
	}
	var s selection
	c := entry.PopFIFO{From: at, Next: at}
	switch {
	case !q.WorkQueue:
		p.selectByGroup(q, in, &s, &c)
	case q.share(int(end-max(at, 0)) + in.lists.ReadyLen()):
		p.selectLowest(q, in, &s, &c)
	}
	switch {
	case len(s.entries)+len(c.Read) > 0:
		p.giveFIFO(q, in, &s, &c)
	case c.Next > at && q.Only == Take:
		p.passOver(q.group.Name, in.topic.Config.Name, in.id, c.Next)
	}
}

// selectByGroup selects from the ready lists and then, by c, from new messages.
func (p *Pass) selectByGroup(q *attempt, in *fifoQueue, s *selection, c *entry.PopFIFO) {
	if !q.noRetries {
		p.selectReady(q, in.lists, s)
	}
	if q.ByMessageGroup && (len(s.entries) == 0 || !q.oneGroup() && s.attempts == 0 && p.fits(q, s, 0)) {
		p.readAhead(q, in, c, maxReadAhead)
		p.selectRead(q, in.lists, c.Read, s)
	}
}

// selectReady selects from the lists that have no lease. A message that has failed goes alone, so that those behind it do not fail with it again.
func (p *Pass) selectReady(q *attempt, lists *pop.FIFO, s *selection) {
	for i := range lists.ReadyLen() {
		head := lists.Ready(i)
		switch {
		case !q.selects(head.Filter) && (q.Only != Take || p.rivalSelects(q, head.Filter)):
			continue
		case !q.selects(head.Filter):
			q.cold = store.ErrCold // see refilter
			return
		case len(s.entries) > 0 && (q.oneGroup() || head.Attempts != s.attempts), !p.fits(q, s, head.Place.Size):
			return
		}
		s.attempts = head.Attempts
		s.add(head.Queued)
		for m := head.Next(); m != nil && !q.headsOnly && s.attempts+m.Attempts == 0 && q.selects(m.Filter) && p.fits(q, s, m.Place.Size); m = m.Next() {
			s.add(m.Queued)
		}
	}
}

// selectRead selects from the messages that were just read, of the message groups that have no list yet.
func (p *Pass) selectRead(q *attempt, lists *pop.FIFO, read []entry.Queued, s *selection) {
	keys := make([]uint64, 0, MaxPop)
	for _, m := range read {
		if lists.Has(m.Key) || q.oneGroup() && len(keys) > 0 && m.Key != keys[0] || q.headsOnly && slices.Contains(keys, m.Key) {
			continue
		}
		if !p.fits(q, s, m.Place.Size) {
			return
		}
		keys = append(keys, m.Key)
		s.add(m)
	}
}

// fits reports whether the answer can take another message besides a selection.
func (p *Pass) fits(q *attempt, s *selection, size int32) bool {
	n := q.got.count + len(s.entries)
	return n == 0 || n < q.max && q.got.bytes+s.bytes+int(size) <= p.tx.Config.MaxPullBytes
}

func (s *selection) add(m entry.Queued) {
	s.entries = append(s.entries, queue.Entry{Offset: m.Offset, Position: m.Place.Position, Size: m.Place.Size})
	s.bytes += int(m.Place.Size)
}

// giveFIFO adds a selection, which may be empty, to the answer, and completes and writes the command.
func (p *Pass) giveFIFO(q *attempt, in *fifoQueue, s *selection, c *entry.PopFIFO) {
	got, first := q.got, len(q.got.offsets)
	slices.SortFunc(s.entries, func(a, b queue.Entry) int { return cmp.Compare(a.Offset, b.Offset) })
	for _, e := range s.entries {
		got.take(e)
	}
	c.Group, c.Topic, c.Queue, c.Leased = q.group.Name, in.topic.Config.Name, in.id, got.offsets[first:]
	c.Time, c.Invisible, c.Attempt = got.Time, q.Invisible, string(q.Attempt)
	if q.Only == Take || len(c.Leased) > 0 {
		got.Parts = append(got.Parts, Part{Kind: in.kind, Queue: in.id, Count: s.attempts, from: pop.RefusedAt(c), at: first, end: len(got.offsets)})
	}
	if q.Only == Take {
		p.tx.Batch.Command(c)
		cursor := q.by.cursor(in.kind, in.id)
		cursor.next = c.Next
		cursor.inFlight++
	}
}

// Writes reports whether the pop has added a command to the batch, in which case it is answered when the batch is done.
func (g *Popped) Writes() bool { return g.Taken() > 0 || g.fifo && g.takes }

// completeFIFO records that a pop by message group has completed, and wakes a repeated request that waits for it.
func (w *popper) completeFIFO(g *Popped) {
	g.Parts = slices.DeleteFunc(g.Parts, func(p Part) bool { return p.at == p.end }) // these have only read ahead
	w.mu.Lock()
	awaited := w.attempts[g.attempt]
	delete(w.attempts, g.attempt)
	w.mu.Unlock()
	if awaited {
		w.signal()
	}
}

// signal wakes the waiting pops, including one that has found nothing and is about to wait; see [Pass.Park].
func (w *popper) signal() {
	w.signals.Add(1)
	w.waiters.NotifyAll()
}

// abandons reports whether a connected member pulls a topic of a FIFO group. It begins at the group's offset, so the messages in message
// groups move to its retry topic. The pop mode alone does not say that: gRPC members ignore it.
func (s *Service) abandons(group, topic string) bool {
	topic = popOrigin(group, topic)
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	mode, _ := s.pops.Mode(group, topic)
	m, found := s.clients.Puller(group, topic, mode.Pop)
	return found && m.Consumer.Model != clients.Broadcasting
}

// abandoned appends the unleased messages in the message groups of FIFO groups whose members now pull; see abandons.
func (s *Service) abandoned(ended []pop.Ended) []pop.Ended {
	s.store.Shard.RLock()
	pairs := s.pops.FIFOTopics()
	s.store.Shard.RUnlock()
	for _, pair := range pairs {
		if group, topic := pair[0], pair[1]; s.abandons(group, topic) {
			s.store.Shard.RLock()
			ended = s.pops.Abandoned(ended, group, topic, returnBatch+len(s.returns))
			s.store.Shard.RUnlock()
		}
	}
	return ended
}

// wakeUnblocked retries the waiting pops of a group when one of its message groups is unblocked.
func (s *Service) wakeUnblocked(group, topic string) {
	if w := s.poppers.look(group, popOrigin(group, topic)); w != nil {
		w.waiters.NotifyAll()
	}
}
