package spooled

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/message"
)

// RefusedTopic is the topic for messages that a spool has acknowledged, but that their own topic no longer accepts.
const RefusedTopic = message.DLQPrefix + letters.SpoolGroup

// Bounds of Spool.Refusals.
const maxRefusals, maxRefusalBytes = 3, 400

// Delivery is the next messages of a spool.
type Delivery struct {
	Spool    Spool // with the fields that the node knows: ID, Node, Shard, Began, Kept and Salvaged
	From     int64 // what the node takes for Spool.Next
	First    int64 // the number of Messages[0]; those between From and First are lost
	Messages [][]byte
}

// Deliver stores as many of the messages as fit into one entry, and returns the spool's record. It stores nothing unless d.From is right, so it may
// be repeated at any leader. catalog is this node's service of the control shard.
func (s *Service) Deliver(ctx context.Context, catalog *Service, d *Delivery) (Spool, error) {
	t, err := s.records.BeginTransfer(ctx)
	if err != nil {
		return Spool{}, err
	}
	defer t.End()
	before, known := s.Progress(catalog, d.Spool.ID)
	if !known {
		before = d.Spool
	}
	if before.Next() != d.From || d.First < d.From {
		return before, nil
	}
	e := entryBuilder{Service: s, catalog: catalog, transfer: t, pass: s.sending.In(t.Tx), spool: before}
	e.spool.Refusals, e.spool.Salvaged = slices.Clone(before.Refusals), before.Salvaged || d.Spool.Salvaged
	e.spool.Lost += d.First - d.From
	for _, b := range d.Messages {
		if err := e.add(ctx, b); err != nil && e.spool.Next() == d.From {
			return before, err
		} else if err != nil { // the next delivery begins with this message
			break
		}
	}
	e.spool.Kept, e.spool.Updated = max(d.Spool.Kept, e.spool.Next()), s.records.Now()
	changes, bytes := []records.Change{e.spool.Put()}, len(t.Tx.Batch.Records)
	if !known && !d.Spool.Salvaged {
		changes = append(changes, s.outdated(&d.Spool)...)
	}
	t.Tx.Batch.Exclusive = true // a salvage numbers the messages by the spool's record
	if err := t.Commit(ctx, changes...); err != nil {
		return before, err
	}
	s.meters.Stats.Sends.Add(e.spool.Delivered - before.Delivered)
	s.meters.Stats.SendBytes.Add(int64(bytes))
	return e.spool, nil
}

// entryBuilder collects the messages of one log entry.
type entryBuilder struct {
	*Service
	catalog  *Service
	transfer *records.Transfer
	pass     *sending.Pass
	spool    Spool // as it is once the entry is stored
}

var errFull = errors.New("the entry is full")

// add deals with a message. After an error the message has to wait.
func (e *entryBuilder) add(ctx context.Context, b []byte) error {
	m, err := decode(b)
	if err != nil {
		e.spool.Lost++
		e.recordRefusal(fmt.Sprint("a message cannot be decoded: ", err))
		return nil
	}
	if e.pass.Full(m.request()) {
		return errFull
	}
	switch {
	case e.catalog.topicRecreated(m):
		return e.refuse(ctx, m, refusal.Of(refusal.New(refusal.TopicNotFound, "topic %s was deleted and created again", m.Topic)))
	case e.topicRecreated(m):
		return refusal.New(refusal.Unavailable, "shard %s has not yet copied a change of topic %s", e.store.Config().Name, m.Topic)
	}
	if err = e.stage(m.request()); err == nil {
		e.spool.Delivered++
		return nil
	}
	if errors.Is(err, store.ErrCold) {
		err = refusal.New(refusal.TopicNotFound, "topic %s does not exist any more", m.Topic)
	}
	why := refusal.Of(err)
	if why.Reason == refusal.Unavailable || why.Reason == refusal.Busy {
		return err
	}
	if _, err := e.catalog.sending.Try(m.request(), e.store.Config().Name); err == nil {
		return refusal.New(refusal.Unavailable, "shard %s has not yet copied a change of topics or users: %v", e.store.Config().Name, why)
	}
	return e.refuse(ctx, m, why)
}

// stage admits the sender again, because only a leader knows the current rights.
func (e *entryBuilder) stage(r *sending.Request) error {
	return e.transfer.Fill(func() (err error) {
		admitted := admission.Copied()
		if r.Caller != nil { // it was acknowledged, so no rate limit applies
			admitted, err = admission.CheckSend(&e.transfer.Tx.Admission, nil, &r.Caller.Identity, new(r.Load()))
		}
		if err == nil {
			_, err = e.pass.Send(admitted, r)
		}
		return err
	})
}

// refuse puts a message into RefusedTopic.
func (e *entryBuilder) refuse(ctx context.Context, m *decoded, why *refusal.Error) error {
	r := sending.Copy(&m.Record, []byte(RefusedTopic), 0)
	letter := sending.DeadLetter{Reason: why.Reason.String(), Client: m.BornHost.String(), At: e.store.Now()}
	props := message.AppendWithout(nil, m.Properties, message.PropertyRetryTopic)
	props = message.AppendPropertyAt(props, 0, message.PropertyRetryTopic, m.Topic)
	r.Properties, r.Arrived = sending.Fitting(letter.Append(props, 0), &m.Record), true
	err := e.registry.EnsureQueue(ctx, RefusedTopic)
	if err == nil {
		err = e.stage(r)
	}
	if err != nil {
		return refusal.New(refusal.Unavailable, "a message is refused (%v), and %s does not take it: %v", why, RefusedTopic, err)
	}
	e.spool.Refused++
	e.recordRefusal(why.Text)
	return nil
}

func (e *entryBuilder) recordRefusal(cause string) {
	cause = strings.ToValidUTF8(cause[:min(len(cause), maxRefusalBytes)], "")
	if len(e.spool.Refusals) < maxRefusals && !slices.Contains(e.spool.Refusals, cause) {
		e.spool.Refusals = append(e.spool.Refusals, cause)
	}
}
