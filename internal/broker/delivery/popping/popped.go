package popping

import (
	"bytes"
	"cmp"
	"context"
	"errors"

	"github.com/metaqio/metaq/internal/broker/delivery/match"
	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/pop"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// Popped is the result of a pop. It belongs to the pass that made it, until [Pass.Recycle].
type Popped struct {
	Time, Invisible int64 // ms
	Order           bool
	Parts           []Part
	Rest            int64 // messages that are left for the group in the queues that were looked at
	More            bool  // some of them were not looked at, so it makes no sense to wait
	Full            bool  // messages are left, but the group has reached its limit of leases in a queue (max-popped)
	Crowded         bool  // the pop could not wait, because max-waiters is reached
	IsBlocked       bool  // a read gate blocks the group; it is asked again at Blocked
	Blocked         int64 // ms, when the first blocked queue may have messages again; 0: none is blocked

	takes   bool
	fifo    bool   // it is from message groups
	attempt string // in popper.attempts
	signals uint32 // of the popper, before the pop looked
	store   *store.Store
	records [][]byte // by part, if they had to be read from the disk
	by      *popper
	probe   *metrics.Probe // nil: this pop is not timed
	count   int
	bytes   int
	offsets []message.QueueOffset
	entries []queue.Entry
}

// Part is the messages that a pop has taken from one queue.
type Part struct {
	Kind  Kind
	Queue int32
	Count int32 // number of earlier deliveries; only for ordered pops
	Void  bool  // the lease was not stored, so the messages are still available

	from    message.QueueOffset // the group's offset before
	at, end int                 // in offsets and entries
	release func()              // of [store.Tx.BlockResets]; may be nil
}

// Count returns the number of messages.
func (g *Popped) Count() int { return g.count }

// Topic returns the requested topic.
func (g *Popped) Topic() []byte { return g.by.names[PopTopic] }

// Offsets returns the offsets of the messages in part i.
func (g *Popped) Offsets(i int) []message.QueueOffset { return g.offsets[g.Parts[i].at:g.Parts[i].end] }

func (g *Popped) take(e queue.Entry) {
	g.offsets, g.entries = append(g.offsets, e.Offset), append(g.entries, e)
	g.count++
	g.bytes += int(e.Size)
}

// takeAhead takes messages from prefetched index entries.
func (g *Popped) takeAhead(a *prefetched, scan *match.Scan, limit int, order bool) (next message.QueueOffset) {
	first, capacity := message.QueueOffset(-1), scan.Max
	for _, e := range a.entries {
		off := e.Offset
		if off < scan.Offset || e.Position < scan.Start {
			continue
		}
		if scan.End > 0 && off >= scan.End {
			break
		}
		if first < 0 {
			first = off
		}
		if capacity == 0 || g.count > 0 && g.bytes+int(e.Size) > limit || order && off >= first+64 {
			return off
		}
		g.take(e)
		capacity--
	}
	return min(a.next, cmp.Or(scan.End, a.next))
}

// popped returns an empty result, reusing a spare one if possible.
func (p *Pass) popped() *Popped {
	n := len(p.spare)
	if n == 0 {
		return &Popped{}
	}
	g := p.spare[n-1]
	p.spare = p.spare[:n-1]
	return g
}

// Recycle recycles the result of a Pop.
func (p *Pass) Recycle(g *Popped) {
	g.by = nil
	p.spare = append(p.spare, g)
}

// Bytes returns the total size of the messages.
func (g *Popped) Bytes() int { return g.bytes }

// Taken returns the number of leased messages, which excludes peeks and void parts.
func (g *Popped) Taken() (n int) {
	for i := range g.Parts {
		if p := &g.Parts[i]; g.takes && !p.Void {
			n += p.end - p.at
		}
	}
	return n
}

// Receipt returns the receipt for one message of a part.
func (g *Popped) Receipt(part int, offset message.QueueOffset) Receipt {
	p := &g.Parts[part]
	r := Receipt{
		Group: []byte(g.by.group), Topic: bytes.Clone(g.Topic()), Kind: p.Kind, Broker: []byte(g.store.Config().Name),
		Queue: p.Queue, Time: g.Time, Invisible: g.Invisible, Order: g.Order, Base: offset, Bits: 1,
	}
	if g.Order {
		r.nameLite()
	}
	return r
}

// AppendRecords appends the records of a part as they are stored. ErrCold, with dst as it was: call [Service.Load] first.
func (g *Popped) AppendRecords(dst []byte, part int) (out []byte, err error) {
	if g.records != nil {
		out = append(dst, g.records[part]...)
	} else {
		out, err = g.store.AppendRecords(dst, g.entries[g.Parts[part].at:g.Parts[part].end], true)
	}
	if g.probe != nil && err == nil && g.Parts[part].Kind == PopTopic {
		g.probe.Delivered(out[len(dst):], g.Invisible)
		g.probe = nil
	}
	return out, err
}

// RecordBytes estimates what AppendRecords appends. A packed record grows by the fields that it shares with others.
func (g *Popped) RecordBytes(part int) (n int) {
	const sharedBytes = 384
	if g.records != nil {
		return len(g.records[part])
	}
	for _, e := range g.entries[g.Parts[part].at:g.Parts[part].end] {
		n += int(e.Size) + sharedBytes
	}
	return n
}

// Load reads the records of a pop from the disk, and charges their group. A missing record is left out, so that it does not block the
// others; an ordered part then becomes void. Load needs no Tx. A loaded result must not be passed to Recycle.
func (s *Service) Load(ctx context.Context, g *Popped) error {
	permit, err := s.store.GroupPermit(ctx, g.by.group, diskbudget.Leased)
	if err != nil {
		return err
	}
	defer permit.Release()
	var gone []entry.Command
	g.records = make([][]byte, len(g.Parts))
	for i := range g.Parts {
		p := &g.Parts[i]
		if p.Void {
			continue
		}
		g.records[i], err = s.store.AppendRecordsIn(permit, nil, g.entries[p.at:p.end], false)
		if p.Void = g.leavesOut(err); err != nil && !p.Void {
			return err
		}
		switch {
		case p.Void && !g.Order:
			if err := s.loadIntact(permit, g, i); err != nil {
				return err
			}
		case p.Void && g.takes:
			gone = append(gone, s.giveUpGone(permit, g, p)...)
		}
	}
	if gone == nil {
		return nil
	}
	permit.Release()
	return s.store.Do(ctx, gone...)
}

// leavesOut reports whether the answer goes without a record that has failed with an error. One that waits for its repair comes again when
// its lease ends, but no later message of an ordered pop may overtake it.
func (g *Popped) leavesOut(err error) bool {
	return store.IsGone(err) || errors.Is(err, commitlog.ErrRepairing) && !g.Order && !g.fifo
}

// loadIntact reduces a part to the records that can be read. The others are reported when their leases end.
func (s *Service) loadIntact(permit *diskbudget.Permit, g *Popped, part int) error {
	p, end := &g.Parts[part], g.Parts[part].at
	g.records[part] = nil
	for i := p.at; i < p.end; i++ {
		switch with, err := s.store.AppendRecordsIn(permit, g.records[part], g.entries[i:i+1], false); {
		case err == nil:
			g.records[part], g.entries[end], g.offsets[end], end = with, g.entries[i], g.offsets[i], end+1
		case !g.leavesOut(err):
			return err
		}
	}
	p.end, p.Void = end, end == p.at
	return nil
}

// giveUpGone acknowledges the messages of a part whose records are gone. An ordered lease never ends, so they would block their queue.
func (s *Service) giveUpGone(permit *diskbudget.Permit, g *Popped, p *Part) (acks []entry.Command) {
	topic := string(g.by.names[p.Kind])
	for i, e := range g.entries[p.at:p.end] {
		if _, err := s.store.AppendRecordsIn(permit, nil, g.entries[p.at+i:][:1], false); store.IsGone(err) {
			s.logDamaged(&pop.Ended{Group: g.by.group, Topic: topic, Queue: p.Queue, Offset: e.Offset, Place: entry.Location{Position: e.Position}}, err)
			acks = append(acks, &entry.AckPops{Group: g.by.group, Topic: topic, Items: []entry.Acked{{Queue: p.Queue, Time: g.Time, Base: e.Offset, Bits: 1}}})
		}
	}
	return acks
}
