package importing

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strconv"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/delivery/transactions"
	"github.com/metaqio/metaq/internal/broker/observe/search"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// Adopted counts what Adopt has stored.
type Adopted struct {
	Arrivals     int64 `json:"arrivals" doc:"Messages that reached the source after the switch."`
	Timers       int64 `json:"timers"`
	Transactions int64 `json:"transactions"`
}

// Adopt stores the source's records as new messages, unless the shard has them. A late arrival is stored together with its queue's cursor. A delayed
// message needs the property TIMER_OUT_MS, and a recall ends the wait of the one with its key.
func (s *Service) Adopt(ctx context.Context, raw []byte, host netip.AddrPort) (Adopted, error) {
	ctx, transfer, err := s.enter(ctx)
	if err != nil {
		return Adopted{}, err
	}
	defer transfer.End()
	if h := s.Store.Config().WriteBlock; !s.sealed() || h != nil && h.All {
		return Adopted{}, refusal.New(refusal.Unavailable, "shard %s is not switched yet", s.Store.Config().Name)
	}
	var all, doubtful []*message.Record
	for rec, err := range parse(raw) {
		if err != nil {
			return Adopted{}, err
		}
		rec = new(*rec)
		all = append(all, rec)
		if isParked(rec) || wasParked(rec) {
			doubtful = append(doubtful, rec)
		}
	}
	found, err := s.findCopies(doubtful)
	if err != nil {
		return Adopted{}, err
	}
	a := adopter{Service: s, host: host, transfer: transfer, seen: map[search.ID]identity{}, cursors: map[string]cursor{}}
	a.pass = s.Sending.In(transfer.Tx)
	for _, rec := range all {
		var has *copies
		if len(doubtful) > 0 && doubtful[0] == rec {
			has, found, doubtful = &found[0], found[1:], doubtful[1:]
		}
		if err := a.adopt(ctx, rec, has); err != nil {
			return a.counts, fmt.Errorf("take over %s: %w", describe(rec), err)
		}
	}
	return a.counts, a.flush(ctx)
}

// adopter fills batches with new messages.
type adopter struct {
	*Service
	host     netip.AddrPort
	transfer *records.Transfer
	pass     *sending.Pass
	seen     map[search.ID]identity // of what this call has stored, which the search before it has not found
	cursors  map[string]cursor      // that go with the batch
	counts   Adopted
}

func (a *adopter) flush(ctx context.Context) error {
	var changes []records.Change
	for key, c := range a.cursors {
		changes = append(changes, cursors.Put(key, c))
	}
	clear(a.cursors)
	return a.transfer.Commit(ctx, changes...)
}

// maxCursors limits the cursors of one batch, so that they fit into the headroom that sizeOf leaves.
const maxCursors = 64

// adopt stores a record. has is nil if no copy of it can exist.
func (a *adopter) adopt(ctx context.Context, rec *message.Record, has *copies) error {
	if a.transfer.Full(sizeOf(rec)) || len(a.cursors) >= maxCursors {
		if err := a.flush(ctx); err != nil {
			return err
		}
	}
	if err := a.refreshCopies(ctx, rec, has); err != nil {
		return err
	}
	switch {
	case !isParked(rec):
		return a.adoptArrival(ctx, rec, has)
	case isRecall(rec) && has.timer != nil:
		return a.Timers.RecallParked(ctx, has.timer, actor)
	case isRecall(rec), has.any():
		return nil
	}
	a.track(rec)
	id, _ := strconv.ParseInt(property(rec, message.PropertyRealQueueID), 10, 32)
	r := sending.Copy(rec, []byte(property(rec, message.PropertyRealTopic)), int32(id))
	r.Properties = message.AppendWithout(nil, rec.Properties, parkingProperties...)
	if string(rec.Topic) == message.TopicHalf {
		r.Resumed = true
		a.counts.Transactions++
	} else {
		r.Properties = message.AppendWithout(nil, r.Properties, delayProperties...)
		r.Properties = message.AppendPropertyAt(r.Properties, 0, message.PropertyTimerDeliverMs, property(rec, message.PropertyTimerOutMs))
		a.counts.Timers++
	}
	return a.send(r)
}

func (a *adopter) track(rec *message.Record) {
	id := identityOf(rec)
	a.seen[search.ID{Topic: id.topic, Key: id.key}] = id
}

// refreshCopies updates has if this call has already stored a message with the record's key.
func (a *adopter) refreshCopies(ctx context.Context, rec *message.Record, has *copies) error {
	if has == nil {
		return nil
	}
	id := identityOf(rec)
	switch stored, ok := a.seen[search.ID{Topic: id.topic, Key: id.key}]; {
	case !ok:
		return nil
	case stored == id && isParked(rec) && !isRecall(rec): // common, and needs no search: a source has several records of a message that waits for long
		has.delivered = true
		return nil
	}
	if err := a.flush(ctx); err != nil {
		return err
	}
	found, err := a.findCopies([]*message.Record{rec})
	if err == nil {
		*has = found[0]
	}
	return err
}

var (
	// parkingProperties are those that the source has added to a waiting message.
	parkingProperties = []string{
		message.PropertyRealTopic, message.PropertyRealQueueID, message.PropertyTimerOutMs, message.PropertyTimerEnqueueMs, message.PropertyTimerDequeueMs,
		message.PropertyTimerRollTimes, message.PropertyTransactionChecks, message.PropertyPreparedQueueOffset, message.PropertyCRC32,
	}
	delayProperties = []string{message.PropertyDelayLevel, message.PropertyTimerDelaySec, message.PropertyTimerDelayMs, message.PropertyTimerDeliverMs}
)

func (a *adopter) adoptArrival(ctx context.Context, rec *message.Record, has *copies) error {
	key := cursorKey(string(rec.Topic), rec.QueueID)
	c, ok := a.cursors[key]
	if !ok {
		row, _ := cursors.Get(a.Records, key)
		c = row.Value
	}
	if rec.QueueOffset < c.Swept {
		return nil
	}
	known := has != nil && (has.delivered || has.timer != nil)
	if !known && has != nil && has.half != nil {
		var err error
		if known, err = a.commit(ctx, has.half); err != nil {
			return err
		}
	}
	if !known {
		r := sending.Copy(rec, rec.Topic, rec.QueueID)
		r.Properties, r.Arrived = rec.Properties, true
		if err := a.send(r); err != nil {
			return err
		}
		a.counts.Arrivals++
		if has != nil {
			a.track(rec)
		}
	}
	a.cursors[key] = cursor{c.Cut, rec.QueueOffset + 1}
	return nil
}

// commit repeats the source's decision of a transaction. It is false if the shard has decided otherwise.
func (a *adopter) commit(ctx context.Context, half *message.Record) (bool, error) {
	err := a.Transactions.End(ctx, &transactions.EndRequest{
		Half: half.Position, Offset: half.QueueOffset, Group: property(half, message.PropertyProducerGroup), Decision: entry.Commit, Answer: true, Actor: actor,
	})
	if err == nil {
		return true, nil
	}
	if reason := refusal.Of(err).Reason; reason == refusal.NoTransaction || reason == refusal.IllegalOperation {
		err = nil
	}
	return false, err
}

func (a *adopter) send(r *sending.Request) error {
	r.StoreHost, r.Properties = a.host, sending.Confine(r.Properties, string(r.Topic))
	err := a.transfer.Fill(func() error {
		_, err := a.pass.Send(admission.Copied(), r)
		return err
	})
	if errors.Is(err, store.ErrCold) {
		return refusal.New(refusal.TopicNotFound, "shard %s has no topic %s", a.Store.Config().Name, r.Topic)
	}
	return err
}
