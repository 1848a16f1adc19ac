package broker

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/producer"
	"github.com/metaqio/metaq/message"
)

// A batch that exceeds the limits of a send is cut into parts within those limits. All parts are checked and encoded before any is stored.
// They share one log entry if they fit, and otherwise take a series of entries. Each of these records how many messages of an idempotent
// producer's batch are stored by then, so that any leader can store the rest of a repeated batch.

const (
	partBytes        = 256 << 10 // of the records of a part, unless it has only one
	producerBytes    = 256       // more than the command ProducerBatch takes
	transactionBytes = 2 << 10   // more than the command TransactionBatch takes
)

var (
	errSeriesFormat = &refusal.Error{Reason: refusal.Unavailable, Text: "the batch needs a newer data format"}
	errSeriesDedup  = tooLargeForEntry("a topic that deduplicates takes no larger ones")
)

func tooLargeForEntry(why string) error {
	return &refusal.Error{
		Reason: refusal.MessageIllegal, Limit: "ring-bytes",
		Text: "as it would be stored, the batch exceeds a log entry (an eighth of ring-bytes), and " + why + ": send smaller batches",
	}
}

// isLarge reports whether a batch may exceed the limits of a send.
func (b *Broker) isLarge(r *AppendRequest) bool {
	return !r.Merged && (len(r.BornTimes) > message.MaxBatch || len(r.Members) > b.Config().MaxMessageBytes ||
		sending.StoredBytes(r.Topic, len(r.BornTimes), len(r.Members))+r.transactionBytes() > b.Shard().MaxBatch())
}

func (r *AppendRequest) transactionBytes() int {
	if r.Transaction == nil {
		return 0
	}
	return transactionBytes
}

// storedInPart reports whether an earlier leader, with smaller limits, has stored only the beginning of a batch.
func (b *Broker) storedInPart(r *AppendRequest) bool {
	if r.Merged || r.Sequence == nil {
		return false
	}
	b.store.Shard.RLock()
	defer b.store.Shard.RUnlock()
	count, _ := b.producers.Begun(r.producerBatch())
	return count > 0
}

// appendLarge implements Append for a large batch.
func (b *Broker) appendLarge(ctx context.Context, c *Caller, r *AppendRequest) (Appended, error) {
	for raised := false; ; raised = true {
		a := &largeAppend{AppendRequest: r, caller: c}
		got, err := b.call(ctx, func(l *Loop, to Reply) {
			switch err := a.run(l, to); {
			case errors.Is(err, errSeriesFormat):
				to.refuse(errSeriesFormat)
			case err != nil:
				b.answerSend(to, nil, err)
			}
		})
		if raised || !errors.Is(err, errSeriesFormat) {
			if a.resumed == 0 {
				a.out.Offset = got.sent.Offset - message.QueueOffset(a.earlier)
			}
			return a.out, err
		}
		if err := b.RequireFormat(ctx, entry.FormatProducerParts); errors.Is(err, shard.ErrOlderMember) {
			return Appended{}, b.SendRefusal(tooLargeForEntry("a node of the cluster runs an older release"))
		} else if err != nil {
			return Appended{}, err
		}
	}
}

// largeAppend is an attempt to store a large batch. It has its Loop to itself.
type largeAppend struct {
	*AppendRequest
	caller   *Caller
	numbered *entry.ProducerBatch // nil without a sequence
	out      Appended

	resumed int            // messages that an earlier attempt has stored
	earlier int            // messages in the entries of this attempt before the current one
	ticket  sending.Ticket // of the first part in the current entry
}

// run answers the request unless it returns an error.
func (a *largeAppend) run(l *Loop, to Reply) error {
	if a.Sequence != nil {
		a.numbered = a.producerBatch()
		count, offset := l.b.producers.Begun(a.numbered)
		a.resumed, a.out.Offset = int(count), offset
	}
	parts := a.parts(min(partBytes, l.pass.tx.Config.MaxMessageBytes))
	load := parts[0].Load()
	for _, part := range parts[1:] {
		load.More = append(load.More, part.Part())
	}
	admitted, err := l.pass.tx.AdmitSend(&a.caller.Identity, &load)
	if err != nil {
		return err
	}
	original, err := a.reserve(l)
	a.out.Throttle = admitted.Delay
	if err == nil && original == nil {
		if err = a.encode(l, admitted, parts); err == nil {
			a.submit(l, to)
			return nil
		}
		a.discard(l)
	}
	l.pass.limit.Refund(admitted.Sender().User, load)
	if original != nil {
		l.b.Shard().Stats.Duplicates.Add(int64(a.numbered.Count))
		l.b.answerSend(to, original, nil)
	}
	return err
}

// parts cuts the messages that are not stored yet into sends of about so many bytes.
func (a *largeAppend) parts(maxBytes int) (parts []*sending.Request) {
	members, times, topic := a.Members, a.BornTimes, []byte(a.Topic)
	for range a.resumed {
		members, times = members[firstMemberBytes(members):], times[1:]
	}
	for len(parts) == 0 || len(times) > 0 {
		count, size := 0, 0
		for ; count < len(times); count++ {
			next := size + firstMemberBytes(members[size:])
			if count > 0 && sending.StoredBytes(a.Topic, count+1, next) > maxBytes {
				break
			}
			size = next
		}
		part := a.send(topic, members[:size], times[:count])
		part.Caller, part.BornHost, part.StoreHost = a.caller, a.caller.Addr, a.caller.Host
		parts, members, times = append(parts, part), members[size:], times[count:]
	}
	return parts
}

// firstMemberBytes takes all that is left for a malformed member, so that its send is refused.
func firstMemberBytes(members []byte) int {
	reader := message.NewBatchReader(members)
	if _, body, props, ok := reader.Next(); ok {
		return new(sending.Request{Body: body, Properties: props}).MemberBytes()
	}
	return len(members)
}

// reserve checks the queue, and is [Loop.reserveSequence] for the messages that are not stored yet.
func (a *largeAppend) reserve(l *Loop) (original *sending.Sent, _ error) {
	t, err := l.appendableTopic(a.AppendRequest)
	if err != nil {
		return nil, err
	}
	a.out.Min = t.Queue(a.Queue).Min()
	if a.numbered == nil {
		return nil, nil
	}
	rest := *a.numbered
	rest.First, rest.Count = (rest.First+int32(a.resumed))&math.MaxInt32, rest.Count-int32(a.resumed)
	return l.reserveSequence(&rest, a.Sequence.AfterFailure)
}

// encode fills the Loop's batches. It releases the state lock between them.
func (a *largeAppend) encode(l *Loop, admitted admission.AdmittedSend, parts []*sending.Request) error {
	maxBytes := l.b.Shard().MaxBatch() - producerBytes - a.transactionBytes()
	for len(parts) > 0 {
		b := &l.cur.batch
		msgs, records, keys, claims := len(b.Msgs), len(b.Records), len(b.Keys), len(b.Claims)
		if msgs == 0 {
			b.Records = slices.Grow(b.Records, min(len(parts)*partBytes, maxBytes+partBytes))
		}
		ticket, err := l.pass.send.Send(admitted, parts[0])
		switch {
		case err != nil:
			a.renumberOffenders(err, parts)
			return err
		case len(b.Claims) > 0 && (a.earlier > 0 || len(b.Records) > maxBytes):
			return errSeriesDedup
		case msgs == 0:
			a.ticket = ticket
		case len(b.Records) > maxBytes: // the part begins the next entry
			b.Msgs, b.Records, b.Keys, b.Claims = b.Msgs[:msgs], b.Records[:records], b.Keys[:keys], b.Claims[:claims]
			if err := a.nextEntry(l); err != nil {
				return err
			}
			continue
		}
		parts = parts[1:]
	}
	return nil
}

// renumberOffenders has the refusal of the first of the remaining parts count its members from the start of the batch.
func (a *largeAppend) renumberOffenders(err error, remaining []*sending.Request) {
	before := len(a.BornTimes)
	for _, part := range remaining {
		before -= len(part.BornTimes)
	}
	members := refusal.Of(err).Members
	for i := range members {
		members[i] += int32(before)
	}
}

func (a *largeAppend) nextEntry(l *Loop) error {
	if a.numbered != nil && !l.b.store.HasFormat(entry.FormatProducerParts) {
		return errSeriesFormat
	}
	count := len(l.cur.batch.Msgs)
	a.endEntry(l)
	a.earlier += count
	l.Begin()
	_, err := a.find(l.pass.tx)
	return err
}

func (a *largeAppend) endEntry(l *Loop) {
	if a.numbered != nil {
		b, sofar := &l.cur.batch, *a.numbered
		sofar.Count = int32(a.resumed + a.earlier + len(b.Msgs))
		b.CommandWithOffset(&sofar, 0)
		a.addToTransaction(b, 0)
	}
	l.end()
}

// submit stores the entries. The last one answers the request, because it fails if any does.
func (a *largeAppend) submit(l *Loop, to Reply) {
	f := l.cur
	f.stored, f.began, f.importance = 1, time.Now(), l.pass.limit.Importance([]byte(a.Topic))
	f.sends = append(f.sends, pendingSend{to: to, ticket: a.ticket})
	if a.numbered != nil {
		f.producers = append(f.producers, producer.KeyOf(a.numbered))
	}
	a.endEntry(l)
	l.b.Shard().SubmitSeries(l.ready)
	l.ready = emptied(l.ready)
}

// discard undoes reserve and encode.
func (a *largeAppend) discard(l *Loop) {
	l.inFlight -= len(l.ready)
	l.ready = emptied(l.ready)
	l.cur.batch = shard.Batch{Done: l.cur.batch.Done, Stuck: l.cur.batch.Stuck} // a pooled Loop must not keep the memory
	if a.numbered != nil {
		l.b.appending.Delete(producer.KeyOf(a.numbered))
	}
}
