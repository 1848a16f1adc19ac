package popping

import (
	"context"
	"math/bits"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/pop"
)

// An XA branch stores its messages whatever becomes of the commands in its entry. So no lease may end between its check and that entry.

// exclusiveWeight is the weight with which Service.returning is held to end leases. Branches share the lock, with a weight of 1.
const exclusiveWeight = 1 << 30

// KeepLeases keeps all leases from ending until release is called.
func (s *Service) KeepLeases(ctx context.Context) (release func(), err error) {
	if err := s.returning.Acquire(ctx, 1); err != nil {
		return nil, context.Cause(ctx)
	}
	return func() { s.returning.Release(1) }, nil
}

// Lease finds the lease of a receipt. Unlike Ack, it refuses a message that was acknowledged before.
func (p *Pass) Lease(r *Receipt) (l entry.Lease, err error) {
	if r.Order || bits.OnesCount64(r.Bits) != 1 {
		return l, refusal.New(refusal.InvalidParameter, "a message of an ordered receive cannot be acknowledged in a transaction")
	}
	d, group, err := p.receipts(r)
	if err != nil {
		return l, err
	}
	l = entry.Lease{Group: group, Topic: d.Config.Name, Queue: r.Queue, Offset: r.offset(), Time: r.Time}
	if p.pops.Has(r.Group, d.Name, l.Queue, l.Offset, 1, l.Time) != 0 {
		return l, nil
	}
	if _, err := p.isLeased(r, d, l.Offset, p.store.Now()); err != nil {
		return l, err
	}
	return l, refusal.New(refusal.BadReceipt, "message %d of queue %d of %s was acknowledged before", l.Offset, l.Queue, l.Topic)
}

// Pin puts into the batch that a lease does not end, and that no receipt changes it.
func (p *Pass) Pin(l entry.Lease) { p.changeLease(l, l.Time, pop.PinnedFor) }

// Unpin ends a pinned lease: the message comes again, as a further attempt.
func (p *Pass) Unpin(l entry.Lease) { p.changeLease(l, pop.PinnedTime, 0) }

func (p *Pass) changeLease(l entry.Lease, was, invisible int64) {
	p.tx.Batch.Command(&entry.HidePop{Group: l.Group, Topic: l.Topic, Queue: l.Queue, Offset: l.Offset, Was: was, Time: l.Time, Invisible: invisible})
}

// AckLeases puts the acknowledgements of leases into the batch.
func (p *Pass) AckLeases(leases []entry.Lease, pinned bool) {
	for _, l := range leases {
		if pinned {
			l.Time = pop.PinnedTime
		}
		p.acknowledge(&Acked{Group: l.Group, Topic: l.Topic, Acked: entry.Acked{Queue: l.Queue, Time: l.Time, Base: l.Offset, Bits: 1}})
		p.breakers.Acknowledged(l.Group)
		p.gets.Acked(l.Topic, l.Group, l.Queue, l.Offset, 1)
	}
	p.Flush()
}
