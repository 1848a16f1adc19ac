package pulling

import (
	"context"
	"errors"
	"fmt"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// Prepare creates the group and the light queue of a pull, if they are missing and their creation is allowed.
func (s *Service) Prepare(ctx context.Context, r *Request) error {
	if err := s.registry.EnsureLights(ctx, r.Topic); err != nil || r.Groupless {
		return err
	}
	return s.registry.EnsureGroups(ctx, []string{string(r.Group)})
}

// ErrLoaded says that [Service.Pull] has read the messages into memory. [Pass.Pull] then sends them with fewer copies.
var ErrLoaded = errors.New("the messages are in memory now")

// minLoadedBytes is the size of an answer from which a second pull costs less than those copies.
const minLoadedBytes = 64 << 10

// Pull is the form of [Pass.Pull] for messages that are not in memory: it reads the disk, and charges the permit. It commits nothing.
func (s *Service) Pull(ctx context.Context, admitted admission.AdmittedRead, r *Request, permit *diskbudget.Permit) (*Pulled, error) {
	s.meters.Stats.ColdPulls.Add(1)
	if err := s.Prepare(ctx, r); err != nil && !errors.Is(err, shard.ErrFull) { // reads go on
		return nil, err
	}
	p := s.begin()
	p.cold, p.picker.Permit = true, permit
	index, err := p.beginCold(admitted, r)
	if err != nil || index == nil {
		return &p.answer, err
	}
	if err := p.chooseCold(index); err != nil || p.answer.Status != Found {
		return &p.answer, err
	}
	entries := p.entriesToLoad(index.found)
	if p.readsMostOfLog() && permit.Unlimited() {
		permit.Charge(p.store.Shard.Log().FetchLarge(len(entries), func(i int) message.Position { return entries[i].Position }))
	}
	if !r.Loaded && p.gainsByLoading() {
		p.store.Load(permit, entries)
		return nil, ErrLoaded
	}
	if err := p.readCold(); err != nil {
		return nil, err
	}
	return p.confirm()
}

// Postpone answers a pull that got no permit to read the disk. The answer tells the client to pull again at once.
func (s *Service) Postpone(admitted admission.AdmittedRead, r *Request) (*Pulled, error) {
	p := s.begin()
	p.cold = true
	index, err := p.beginCold(admitted, r)
	if index != nil {
		p.answer.Status = NoMatchedMessage
	}
	return &p.answer, err
}

// coldIndex is the index entries that a pull looks at, or where they are.
type coldIndex struct {
	found  []queue.Entry
	cold   bool // they are not in memory
	stored queue.Stored
}

// beginCold checks a pull, begins its answer and releases the state lock. It returns nil if there are no messages for the pull.
func (p *Pass) beginCold(admitted admission.AdmittedRead, r *Request) (*coldIndex, error) {
	defer p.tx.Unlock()
	q := &p.looked
	if err := p.checkPull(admitted, q, r); err != nil {
		return nil, err
	}
	if res, moved := p.position(q, nil); moved {
		p.answerOf(q, res)
		return nil, nil
	}
	if a := p.answerOf(q, q.bounds()); !q.hasMessages(&a.Result) {
		return nil, nil
	}
	found := make([]queue.Entry, q.Want(p.tx.Config))
	n, err := q.Queue.Read(q.Offset, found)
	return &coldIndex{found[:n], err != nil, q.Queue.Stored()}, nil
}

// chooseCold picks the entries of the answer.
func (p *Pass) chooseCold(index *coldIndex) error {
	q, a, found := &p.looked, &p.answer, index.found
	if index.cold {
		n, err := p.store.ReadStored(p.picker.Permit, index.stored, q.Offset, found[:cap(found)], true)
		if err != nil {
			return err
		}
		found = found[:n]
	}
	index.found = found
	if len(found) == 0 && q.Queue.Sparse() {
		a.Status, a.Next = NoMatchedMessage, max(index.stored.End(), q.Offset+1)
		return nil
	}
	if indexed := q.Queue.Indexed(); len(found) == 0 && q.Offset < indexed && q.Queue.Archived() { // an operator has given up the messages between
		a.Status, a.Next = NoMatchedMessage, indexed
		return nil
	}
	next, err := p.picker.Choose(&q.Scan, found, a.Max, q.Bytes(p.tx.Config), false)
	switch {
	case len(found) == 0 || errors.Is(err, commitlog.ErrDropped): // retention is taking them away
		q.setRemoved(&a.Result)
		return nil
	case errors.Is(err, commitlog.ErrDamaged):
		a.repeat()
		return nil
	case err != nil:
		return fmt.Errorf("filter messages: %w", err)
	}
	a.picked(next)
	return nil
}

// entriesToLoad returns those of the answer. A reader that takes a queue in small pieces gets as many as for a whole pull, because the
// disk serves them at the same time.
func (p *Pass) entriesToLoad(found []queue.Entry) []queue.Entry {
	chosen := p.picker.Entries
	n, bytes := len(chosen), p.answer.Bytes()
	if p.looked.MaxBytes == 0 { // Choose has moved the chosen entries to the front of found
		return chosen
	}
	for ; n < len(found) && found[n].Size > 0 && found[n].Offset > found[n-1].Offset && bytes+int(found[n].Size) <= p.tx.Config.MaxPullBytes; n++ {
		bytes += int(found[n].Size)
	}
	return found[:n]
}

// readsMostOfLog estimates whether the pull's topic takes at least half of the log, both around the answer and from there to the end.
// The pulls of its other queues then need what lies between the answer's records.
func (p *Pass) readsMostOfLog() bool {
	q, a, entries := &p.looked, &p.answer, p.picker.Entries
	if len(entries) < 2 || !q.Filter.All() {
		return false
	}
	first, last := entries[0], entries[len(entries)-1]
	around := float64(a.Bytes()) * float64(q.dest.Config.ReadQueues)
	ahead := around / float64(len(entries)) * float64(a.Max-first.Offset)
	return 2*around >= float64(last.Position-first.Position) && 2*ahead >= float64(p.store.Shard.Applied()-first.Position)
}

// gainsByLoading reports whether the answer is large, and whether Pass.Pull would find its messages again without much work.
func (p *Pass) gainsByLoading() bool {
	q := &p.looked
	return p.answer.Bytes() >= minLoadedBytes && q.Filter.All() && q.share == nil && !q.Queue.Sparse() &&
		p.picker.Entries[0].Position >= p.store.Shard.Log().Start()
}

// readCold reads the records of the answer.
func (p *Pass) readCold() (err error) {
	q, a, entries := &p.looked, &p.answer, p.picker.Entries
	if entries[0].Position < p.store.Shard.Log().Start() && !q.Queue.OutlivesLog() {
		q.setRemoved(&a.Result)
		return nil
	}
	a.records, err = p.store.AppendRecordsIn(p.picker.Permit, make([]byte, 0, a.Bytes()), entries, false)
	if errors.Is(err, commitlog.ErrDropped) && q.Queue.OutlivesLog() {
		q.setRemoved(&a.Result)
		return nil
	}
	if errors.Is(err, commitlog.ErrDamaged) {
		a.repeat()
		return nil
	}
	if err != nil {
		return fmt.Errorf("cold pull: %w", err)
	}
	return nil
}

// repeat has the client pull from the same offset again. A message has just turned out to be lost, and the next pull leaves it out.
func (a *Pulled) repeat() {
	a.pass.picker.Entries, a.records = nil, nil
	a.picked(a.pull.Offset)
}

// confirm takes the messages out of the answer if the consumer has lost its right to them, or its lock, while they were read.
func (p *Pass) confirm() (*Pulled, error) {
	p.tx.Begin(p.tx.Batch)
	defer p.tx.Unlock()
	q, a := &p.looked, &p.answer
	if err := p.recheck(q); err != nil && !errors.Is(err, store.ErrCold) {
		return nil, err
	}
	if o := q.key(); p.locks.Denies(o.group, o.topic, o.queue, q.client) {
		a.Status, a.Next, a.Count = OffsetOverflowOne, q.Offset, 0
		q.cursor.setNext(a.Next)
	}
	return a, nil
}

// setRemoved sets the result for a pull whose messages retention has just removed.
func (q *pull) setRemoved(res *Result) {
	res.Status, res.Next, res.Count = MessageWasRemoving, q.Offset+1, 0 // one after the other until there is one: those between may be left
	if q.Queue.Topic().Compactable() {
		res.Status, res.Next = NoMatchedMessage, q.Offset // the index knows it by now
	}
}
