package spooled

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/records"
	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/broker/sending"
	"github.com/metaqio/metaq/internal/broker/store"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// RefusedTopic keeps the messages that were acknowledged by a spool, and that their topic takes no more.
const RefusedTopic = message.DLQPrefix + "METAQ_SPOOL"

// Bounds of Spool.Refusals.
const maxRefusals, maxRefusalBytes = 3, 400

// Delivery is the next messages of a spool.
type Delivery struct {
	Spool    Spool // with the fields that the node knows: ID, Node, Shard, Began and Kept
	From     int64 // what the node takes for Spool.Next
	First    int64 // the number of Messages[0]; those between From and First are lost
	Messages [][]byte
}

// Deliver stores as many of the messages as fit into one entry, and returns the spool's record. It stores nothing unless d.From is right, so it may
// be repeated at any leader. catalog is this node's service of the control shard.
func (s *Service) Deliver(ctx context.Context, catalog *Service, d *Delivery) (Spool, error) {
	row, known := spools.Get(s.records, d.Spool.ID)
	if !known {
		row.Value = d.Spool
	}
	if row.Value.Next() != d.From || d.First < d.From {
		return row.Value, nil
	}
	e := entry{Service: s, catalog: catalog, tx: s.store.NewTx(), batch: new(shard.Batch), spool: row.Value}
	e.pass, e.tx.Batch, e.spool.Refusals = s.sending.In(e.tx), e.batch, slices.Clone(e.spool.Refusals)
	e.spool.Lost += d.First - d.From
	for _, b := range d.Messages {
		if err := e.add(ctx, b); err != nil && e.spool.Next() == d.From {
			return row.Value, err
		} else if err != nil { // the next delivery begins with this message
			break
		}
	}
	e.spool.Kept, e.spool.Updated = max(d.Spool.Kept, e.spool.Next()), s.records.Now()
	changes := []records.Change{spools.Put(row.Key, e.spool).If(row.Version)}
	if !known {
		changes = append(changes, s.outdated(d.Spool.Node)...)
	}
	if err := s.records.WriteWith(ctx, e.batch, changes...); err != nil {
		return row.Value, err
	}
	s.meters.Stats.Sends.Add(e.spool.Delivered - row.Value.Delivered)
	s.meters.Stats.SendBytes.Add(int64(len(e.batch.Records)))
	return e.spool, nil
}

// entry collects the messages of one log entry.
type entry struct {
	*Service
	catalog *Service
	tx      *store.Tx
	pass    *sending.Pass
	batch   *shard.Batch
	spool   Spool // as it is once the batch is stored
}

var errFull = errors.New("the entry is full")

// add deals with a message. After an error the message has to wait.
func (e *entry) add(ctx context.Context, b []byte) error {
	m, err := decode(b)
	if err != nil {
		e.spool.Lost++
		e.note(fmt.Sprint("a message cannot be decoded: ", err))
		return nil
	}
	if e.pass.Full(m.request()) {
		return errFull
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
func (e *entry) stage(r *sending.Request) (err error) {
	e.tx.Begin(e.batch)
	defer e.tx.Pause()
	admitted := admission.Copied()
	if r.Caller != nil { // it was acknowledged, so no rate limit applies
		admitted, err = admission.CheckSend(&e.tx.Admission, nil, &r.Caller.Identity, new(r.Load()))
	}
	if err == nil {
		_, err = e.pass.Send(admitted, r)
	}
	return err
}

// refuse puts a message into RefusedTopic.
func (e *entry) refuse(ctx context.Context, m *decoded, why *refusal.Error) error {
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
	e.note(why.Text)
	return nil
}

func (e *entry) note(cause string) {
	cause = strings.ToValidUTF8(cause[:min(len(cause), maxRefusalBytes)], "")
	if len(e.spool.Refusals) < maxRefusals && !slices.Contains(e.spool.Refusals, cause) {
		e.spool.Refusals = append(e.spool.Refusals, cause)
	}
}
