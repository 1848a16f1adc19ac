package lite

import (
	"context"
	"math/bits"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/pop"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// Release makes the messages of lite receipts available again at once, without counting an attempt. It skips messages that were
// acknowledged or redelivered, also for the same attempt ID.
func (s *Service) Release(ctx context.Context, receipts []popping.Receipt) error {
	var commands []entry.Command
	s.store.Shard.RLock()
	for i := range receipts {
		r := &receipts[i]
		name := queue.LiteQueue(string(r.Topic), r.Lite)
		if out, ok := s.src.Pops.InOrder(r.Group, []byte(name), 0); ok && out.Time == r.Time {
			commands = append(commands, &entry.PostponePop{HidePop: entry.HidePop{Group: string(r.Group), Topic: name, Offset: r.Base, Was: r.Time, Time: r.Time}})
		}
	}
	s.store.Shard.RUnlock()
	err := s.store.Do(ctx, commands...)
	for i := range receipts {
		s.changed(string(receipts[i].Group), queue.LiteQueue(string(receipts[i].Topic), receipts[i].Lite))
	}
	return err
}

// DeadLetter moves the message of a lite receipt to its group's dead letters. It does nothing if the message was acknowledged or has come again.
func (s *Service) DeadLetter(ctx context.Context, r *popping.Receipt) error {
	name := queue.LiteQueue(string(r.Topic), r.Lite)
	defer s.changed(string(r.Group), name)
	return s.deadLetter(ctx, string(r.Group), name, sending.GivenUp, func(*pop.InOrder) (message.QueueOffset, bool) {
		return r.Base, s.src.Pops.LeaseState(r.Group, []byte(name), 0, r.Base, r.Time) == pop.LeaseActive
	})
}

// giveUp moves the first unacknowledged message of a feed to the dead letters, if its last attempt has failed.
func (s *Service) giveUp(ctx context.Context, f *feed) error {
	return s.deadLetter(ctx, f.group, f.queue, sending.MaxAttempts, func(out *pop.InOrder) (message.QueueOffset, bool) {
		g := s.store.Groups.Get([]byte(f.group))
		return out.Base + message.QueueOffset(bits.TrailingZeros64(out.Left)), g != nil && out.Until <= s.store.Now() && lastAttemptFailed(out, &g.Group)
	})
}

// lastAttemptFailed reports whether messages whose invisible time is over were delivered as often as the group allows.
func lastAttemptFailed(out *pop.InOrder, g *entry.Group) bool {
	return !out.Uncounted && out.Count >= g.RetryMaxTimes
}

// deadLetter stores a dead letter and acknowledges its message in one entry. choose names the message among those that the group has of a light
// queue, or none; it is called under the state lock.
func (s *Service) deadLetter(ctx context.Context, group, name, reason string, choose func(*pop.InOrder) (message.QueueOffset, bool)) error {
	s.deadLetters.Lock()
	defer s.deadLetters.Unlock()
	find := func() (out pop.InOrder, at message.QueueOffset, ok bool) {
		if out, ok = s.src.Pops.InOrder([]byte(group), []byte(name), 0); ok {
			at, ok = choose(&out)
		}
		return out, at, ok
	}
	s.store.Shard.RLock()
	out, at, ok := find()
	locations := s.src.Pops.Locations(nil, []byte(group), []byte(name), 0)
	s.store.Shard.RUnlock()
	if !ok {
		return nil
	}
	bit := uint64(1) << (at - out.Base)
	letter, err := s.letter(ctx, group, reason, locations[bits.OnesCount64(out.Left&(bit-1))], max(out.Count, 0))
	if err != nil {
		return err
	}
	tx := s.store.Begin()
	out, still, ok := find() // an acknowledgement or a renewal may have come meanwhile
	if ok = ok && still == at; ok && letter != nil {
		_, err = s.src.Sending.In(tx).Send(admission.Copied(), letter)
	}
	if !ok || err != nil {
		tx.Unlock()
		return err
	}
	tx.Durable = true
	tx.Batch.Command(&entry.AckPops{Group: group, Topic: name, Items: []entry.Acked{{Time: out.Time, Base: at, Bits: 1}}})
	if reason == sending.MaxAttempts {
		if release := tx.BlockResets(group, name); release != nil { // a reset restarts the attempts by itself
			defer release()
			s.restartAttempts(tx, group, name, &out)
		}
	}
	if err = tx.Commit(context.WithoutCancel(ctx)); err == nil && letter != nil {
		s.src.Meters.Stats.PopDead.Add(1)
		s.src.Meters.Stats.DeadLetters.Add(1)
	}
	return err
}

// restartAttempts gives the messages behind a dead letter all attempts again: they were delivered with it, but had to wait for it. It pops them
// for no time with the count -1, so that the next delivery has the count 0.
func (s *Service) restartAttempts(tx *store.Tx, group, name string, out *pop.InOrder) {
	rest := entry.Popped{From: out.Base, Next: out.Next, Base: out.Base, Bits: out.Left & (out.Left - 1)}
	if rest.Bits == 0 {
		return
	}
	last := entry.Location{}
	for _, location := range s.src.Pops.Locations(nil, []byte(group), []byte(name), 0)[1:] {
		rest.Places, last = entry.AppendLocation(rest.Places, last, location), location
	}
	tx.Batch.Command(&entry.Pop{Group: group, Topic: name, Time: s.store.Now(), Order: true, Count: -1, Items: []entry.Popped{rest}})
}

// letter returns the dead letter of a message that was redelivered count times, and creates its topic. It is nil if the disk has damaged the message.
func (s *Service) letter(ctx context.Context, group, reason string, at entry.Location, count int32) (*sending.Request, error) {
	rec, err := s.store.VerifiedRecord(queue.Entry{Position: at.Position, Size: at.Size})
	if store.IsGone(err) {
		s.store.Log.Error("a message that a group had not consumed is damaged, and given up", "group", group, "position", int64(at.Position), "error", err,
			"see", store.DoctorCommand)
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	rec.ReconsumeTimes += count
	s.src.Retries.Annotate(group, &rec)
	return s.src.Retries.DeadCopy(group, &rec, reason, ""), s.src.Registry.EnsureQueue(ctx, message.DLQTopic(group))
}
