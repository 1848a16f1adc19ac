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
)

// Prepare creates the group and the light queue of a pull, if they are missing and their creation is allowed.
func (s *Service) Prepare(ctx context.Context, r *Request) error {
	if err := s.registry.EnsureLights(ctx, r.Topic); err != nil || r.Groupless {
		return err
	}
	return s.registry.EnsureGroups(ctx, []string{string(r.Group)})
}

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
	case err != nil:
		return fmt.Errorf("filter messages: %w", err)
	}
	a.picked(next)
	return nil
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
	if err != nil {
		return fmt.Errorf("cold pull: %w", err)
	}
	return nil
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
