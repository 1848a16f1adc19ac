package branches

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cespare/xxhash/v2"

	"github.com/metaqio/metaq/internal/base/orderkey"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/branch"
	"github.com/metaqio/metaq/message"
)

// Work is the sends and acknowledgements of a branch. A message without a queue goes to the queue of its key, or else to a queue of this shard.
type Work struct {
	XID      string
	Messages []*sending.Request
	Receipts []popping.Receipt // each for one message
}

// itemOverhead is an upper bound of the bytes that a message or a lease adds in the entry of its commit.
const itemOverhead = 512

// digest returns a hash of the work, without what may differ between the attempts of one request: generated keys and the times of receipts.
func (w *Work) digest() uint64 {
	var h xxhash.Digest
	h.Reset()
	var buffer [16]byte
	add := func(name, content []byte, a, b uint64) {
		for _, part := range [...][]byte{binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(buffer[:0], a), b), name, content} {
			_, _ = h.Write(part) // it never fails
		}
	}
	for _, m := range w.Messages {
		add(m.Topic, m.Body, uint64(len(m.Topic)), uint64(len(m.Body)))
	}
	for _, r := range w.Receipts {
		add(r.Group, r.Topic, uint64(r.Queue)<<8|uint64(r.Kind), uint64(r.Base))
	}
	return h.Sum64()
}

// Prepare stores the work, and pins its leases. From then on the branch can be committed, and ends only by a request.
func (s *Service) Prepare(ctx context.Context, c *clients.Caller, w *Work) error {
	return s.begin(ctx, c, w, true)
}

// CommitOnePhase does the work at once: all of it or nothing.
func (s *Service) CommitOnePhase(ctx context.Context, c *clients.Caller, w *Work) error {
	return s.begin(ctx, c, w, false)
}

func (s *Service) begin(ctx context.Context, c *clients.Caller, w *Work, prepare bool) error {
	for _, m := range w.Messages {
		m.Caller, m.BornHost, m.StoreHost, m.Drains, m.Atomic = c, c.Addr, c.Host, len(w.Receipts) > 0, true
	}
	admitted, refused := s.admit(ctx, c, w)
	if refused == nil {
		refused = s.place(w)
	}
	digest, stores := w.digest(), false
	err := s.run(ctx, c, w.XID, true, func(st *step) error {
		if known, answer := st.repeated(digest, prepare); known { // whatever would be refused now
			return answer
		}
		if refused != nil {
			return rolledBack(refused)
		}
		if err := w.checkRights(st.tx, c); err != nil { // now, because the request may have waited
			return rolledBack(err)
		}
		st.admitted = admitted
		err := st.perform(w, digest, prepare)
		if stores = err == nil && st.answer == nil; stores {
			st.send.ChargeParents()
		}
		return err
	})
	if !stores && admitted.Sender() != nil {
		s.src.Store.Refund(&c.Identity, w.load())
	}
	return err
}

// perform puts the work into the entry, or a prepare command that contains the work.
func (st *step) perform(w *Work, digest uint64, prepare bool) error {
	leases, err := st.stage(w)
	switch {
	case errors.Is(err, store.ErrCold):
		return err
	case err != nil && refusal.Of(err).Reason == refusal.BadReceipt:
		return st.confirm(rolledBack(err))
	case err != nil:
		return rolledBack(err)
	case prepare:
		return st.prepare(w, leases, digest)
	}
	st.pop.AckLeases(leases, false)
	st.acks = len(leases)
	st.end(entry.Commit, digest, false)
	return nil
}

// repeated returns the answer to a request whose XID is already known.
func (st *step) repeated(digest uint64, prepare bool) (known bool, answer error) {
	duplicate := func() error {
		return Refuse(DuplicateXID, refusal.Conflict, "the ID %s belongs to another transaction, so nothing was stored", st.xid)
	}
	if b := st.src.View.Get(st.xid); b != nil {
		switch {
		case b.Digest != digest || b.Heuristic != 0 || !owns(&st.tx.Admission, st.caller, b):
			return true, duplicate()
		case !prepare:
			return true, Refuse(WrongState, refusal.Conflict, "branch %s is prepared, so it cannot be committed in one phase", st.xid)
		}
		return true, nil
	}
	switch o, ended := st.src.View.Outcome(st.xid); {
	case !ended:
		return false, nil
	case o.Decision == entry.Rollback:
		return true, Refuse(RolledBack, refusal.Conflict, "branch %s was rolled back before this request arrived", st.xid)
	case prepare || o.Digest != digest:
		return true, duplicate()
	}
	return true, nil
}

// stage locks the leases of the work, and puts its messages into the entry.
func (st *step) stage(w *Work) (leases []entry.Lease, err error) {
	size, limit := 0, st.src.Store.Shard.MaxBatch()
	tooLarge := func() error {
		return &refusal.Error{
			Reason: refusal.MessageIllegal, Setting: "ring-bytes",
			Text: fmt.Sprintf("the transaction does not fit into one log entry of %d bytes (ring-bytes / 8): split it", limit),
		}
	}
	own := map[entry.Lease]bool{}
	for i := range w.Receipts {
		l, err := st.pop.Lease(&w.Receipts[i])
		if err != nil {
			return nil, err
		}
		key := l
		key.Time = 0
		if own[key] {
			continue
		}
		if !st.leases.TryLock(key) {
			return nil, refusal.New(refusal.Busy, "another transaction is acknowledging message %d of queue %d of %s", l.Offset, l.Queue, l.Topic)
		}
		own[key], st.locked, leases = true, append(st.locked, key), append(leases, l)
		size += 2*(len(l.Group)+len(l.Topic)) + itemOverhead
	}
	for _, m := range w.Messages {
		if size += itemOverhead; size+len(st.tx.Batch.Records)+len(m.Body)+len(m.Properties) > limit {
			return nil, tooLarge()
		}
		if err := st.stageMessage(m); err != nil {
			return nil, err
		}
	}
	if size+len(st.tx.Batch.Records)+itemOverhead > limit {
		return nil, tooLarge()
	}
	return leases, nil
}

func (st *step) stageMessage(m *sending.Request) error {
	if _, half := message.Property(m.Properties, message.PropertyHalf); half || message.IsRetryTopic(string(m.Topic)) {
		return refusal.New(refusal.MessageIllegal, "a half message, or one for a retry topic, cannot be part of another transaction (topic %.255s)", m.Topic)
	}
	if key, ok := message.Property(m.Properties, message.PropertyShardingKey); ok && m.QueueID < 0 { // its queue is elsewhere, or its topic is new
		if t := st.tx.Find(m.Topic); t != nil && t.Config.WriteQueues > 0 {
			m.QueueID = int32(orderkey.Queue(key, int(t.Config.WriteQueues)))
		}
	}
	ticket, err := st.send.Send(st.admitted, m)
	if err != nil {
		st.missing = m
		return err
	}
	m.QueueID = ticket.Queue()
	return nil
}

// prepare replaces the staged messages, which have passed all checks, by a prepare command that contains them.
func (st *step) prepare(w *Work, leases []entry.Lease, digest uint64) error {
	command := entry.PrepareBranch{XID: st.xid, Digest: digest, Owner: st.caller.User, Leases: leases}
	for _, m := range w.Messages {
		command.Messages = append(command.Messages, message.AppendRecord(nil, &message.Record{
			Topic: m.Topic, QueueID: m.QueueID, SysFlag: m.SysFlag, Flag: m.Flag, BornTime: m.BornTime, BornHost: m.BornHost, StoreHost: m.StoreHost,
			Properties: m.Properties, Body: m.Body,
		}))
	}
	if used, limit := st.src.View.Bytes(), st.tx.Config.MaxPreparedBytes; used+branch.Size(&command) > limit {
		return rolledBack(&refusal.Error{
			Reason: refusal.Busy, Setting: "max-prepared-bytes",
			Text: fmt.Sprintf("[OVERLOAD]prepared XA branches hold %d bytes, the limit is %d (max-prepared-bytes): see `metaq txn branch list`", used, limit),
		})
	}
	st.tx.Batch.Reset()
	for _, l := range leases {
		st.pop.Pin(l)
	}
	st.tx.Batch.Command(&command)
	return nil
}
