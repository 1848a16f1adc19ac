package broker

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"time"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/producer"
	"github.com/metaqio/metaq/message"
)

// QueueRef names a queue of the shard. TopicID distinguishes the topic from earlier and later topics with the same name.
type QueueRef struct {
	Topic   string
	TopicID uint64
	Queue   int32
}

// find looks up the topic of a queue.
func (q *QueueRef) find(tx *store.Tx) (*store.Topic, error) {
	t := tx.Find([]byte(q.Topic))
	if t == nil || t.Config.ID != q.TopicID || t.Queue(q.Queue) == nil {
		return nil, refusal.New(refusal.TopicNotFound, "shard %s has no queue %d of topic %s", tx.Config.Name, q.Queue, q.Topic)
	}
	return t, nil
}

// AppendRequest is a batch for one queue, from a client that pauses by itself when it is over a limit.
type AppendRequest struct {
	QueueRef
	Members   []byte    // see [message.BatchReader]
	BornTimes []int64   // of each member, in ms
	Sequence  *Sequence // nil: a repeated request is stored again
	// Transaction is that of the batch, which then has a sequence. The coordinator must have added the shard to it.
	Transaction *entry.ProducerTransaction `cbor:",omitempty"`
	// LargeProperties is set if the properties of a batch member may not fit into a record.
	LargeProperties bool `cbor:",omitempty"`
	// Merged says that the members were sent as single messages. A topic that would treat them otherwise in a batch refuses the request.
	Merged bool `cbor:",omitempty"`
	// SentBytes is the size of the batch as its client has compressed it. A batch within the size limit of its topic may have larger messages.
	SentBytes int `cbor:",omitempty"`
}

// send returns the send for some members of the batch.
func (r *AppendRequest) send(topic, members []byte, bornTimes []int64) *sending.Request {
	var flag int32
	if !r.Merged { // only Kafka's clients send whole batches this way
		flag = message.FlagKafkaKey
	}
	return &sending.Request{
		Topic: topic, QueueID: r.Queue, MaxReconsume: -1, Batch: true, Body: members, BornTimes: bornTimes,
		LargeProperties: r.LargeProperties, Merged: r.Merged, SentBytes: r.SentBytes, SysFlag: flag,
	}
}

// producerBatch returns the command that records the batch. REQUIRES: the request has a sequence.
func (r *AppendRequest) producerBatch() *entry.ProducerBatch {
	return &entry.ProducerBatch{
		Topic: r.Topic, TopicID: r.TopicID, Queue: r.Queue,
		Producer: r.Sequence.Producer, Epoch: r.Sequence.Epoch, First: r.Sequence.First, Count: int32(len(r.BornTimes)),
	}
}

// Sequence identifies the batch of an idempotent producer.
type Sequence struct {
	Producer int64
	Epoch    int32
	First    int32 // the number of the first message
	// AfterFailure says that an earlier batch was refused, so this one must not be the producer's first in the queue.
	AfterFailure bool
}

// NewProducerID returns a random ID, so that the cluster needs no counter and nobody can guess another producer's.
func NewProducerID() int64 {
	var random [8]byte
	rand.Read(random[:])
	return int64(binary.BigEndian.Uint64(random[:]) >> 1)
}

// Appended is the result of an append: the offsets of the stored batch.
type Appended struct {
	Offset   message.QueueOffset // of the first message
	Min      message.QueueOffset // of the queue
	Throttle time.Duration       // how long the client has to pause
	Time     int64               `cbor:",omitempty"` // when the batch was stored, in ms; 0 if that is not known any more
}

var (
	errOutOfSequence = &refusal.Error{Reason: refusal.Conflict, Detail: refusal.OutOfSequence, Text: "the batch does not follow the producer's last one in this queue"}
	errFenced        = &refusal.Error{Reason: refusal.Conflict, Detail: refusal.Fenced, Text: "the producer has sent to this queue with a newer epoch"}
	errNotMergeable  = refusal.New(refusal.Unsupported, "the topic takes no merged sends")
	errInFlight      = &refusal.Error{Reason: refusal.Busy, RetryAfter: 5 * time.Millisecond, Text: "an earlier batch of the producer is still being stored"}
)

// Append stores a batch with consecutive offsets. With a sequence it stores the batch once, however often and at whichever leader it is repeated.
// A batch that exceeds a log entry may be stored in part; the outcome is then reported as unknown.
func (b *Broker) Append(ctx context.Context, c *Caller, r *AppendRequest) (Appended, error) {
	format := entry.FormatProducers
	if r.LargeProperties {
		format = sending.OverflowFormat
	}
	if r.Transaction != nil {
		format = entry.FormatProducerTransactions
	}
	if !r.Merged || r.Sequence != nil {
		if err := b.RequireFormat(ctx, format); err != nil {
			return Appended{}, err
		}
	}
	if err := b.awaitCapacity(ctx, true); err != nil {
		return Appended{}, err
	}
	store := b.appendAsSend
	if b.isLarge(r) {
		store = b.appendLarge
	}
	out, err := store(ctx, c, r)
	if err != nil && refusal.Of(err).Detail == refusal.OutOfSequence && !b.isLarge(r) && b.storedInPart(r) {
		out, err = b.appendLarge(ctx, c, r)
	}
	if err == nil && r.Transaction != nil && b.isAborted(r.Topic, r.Queue, out.Offset) {
		return Appended{}, errTransactionEnded
	}
	if err == nil && out.Time == 0 && out.Offset >= out.Min { // a repeated or large batch has the time of its first message
		out.Time = b.Admin(c).StoredAt(r.Topic, r.Queue, out.Offset)
	}
	return out, err
}

// appendAsSend implements Append for a batch within the limits of a send.
func (b *Broker) appendAsSend(ctx context.Context, c *Caller, r *AppendRequest) (Appended, error) {
	var out Appended
	a, err := b.call(ctx, func(l *Loop, to Reply) {
		switch err := l.append(c, r, &out, to); {
		case err == nil:
		case r.Merged: // the messages come again one by one, and their refusals are counted then
			to.refuse(refusal.Of(err))
		default:
			b.answerSend(to, nil, err)
		}
	})
	out.Offset, out.Time = a.sent.Offset, a.sent.Time
	return out, err
}

// append answers the request unless it returns an error.
func (l *Loop) append(c *Caller, r *AppendRequest, out *Appended, to Reply) error {
	send := r.send([]byte(r.Topic), r.Members, r.BornTimes)
	if r.Merged && !l.pass.send.TakesMerged(send.Topic) {
		return errNotMergeable
	}
	admitted, err := l.pass.tx.AdmitSend(&c.Identity, new(send.Load()))
	if err != nil {
		return err
	}
	t, err := l.appendableTopic(r)
	if err != nil {
		l.refund(admitted, send)
		return err
	}
	out.Min, out.Throttle = t.Queue(r.Queue).Min(), admitted.Delay
	if r.Sequence == nil {
		l.store(admitted, c, send, to)
		return nil
	}
	numbered := r.producerBatch()
	original, err := l.reserveSequence(numbered, r.Sequence.AfterFailure)
	if err != nil || original != nil {
		l.refund(admitted, send)
		if err == nil {
			l.b.Shard().Stats.Duplicates.Add(int64(numbered.Count))
			l.b.answerSend(to, original, nil)
		}
		return err
	}
	f, first := l.cur, len(l.cur.batch.Msgs)
	l.store(admitted, c, send, to)
	if len(f.batch.Msgs) == first { // it was refused
		l.b.appending.Delete(producer.KeyOf(numbered))
		return nil
	}
	f.batch.CommandWithOffset(numbered, first)
	r.addToTransaction(&f.batch, first)
	f.producers = append(f.producers, producer.KeyOf(numbered))
	return nil
}

// appendableTopic returns the topic of a request if its queue accepts the batch.
func (l *Loop) appendableTopic(r *AppendRequest) (*store.Topic, error) {
	t, err := l.writableTopic(&r.QueueRef)
	if err != nil {
		return nil, err
	}
	return t, l.checkTransaction(t, r)
}

// writableTopic returns the topic of a queue if the queue accepts sends. Other clients learn this from the route. Kafka's producers cannot
// avoid a partition, so every readable queue accepts their sends for as long as the topic is writable at all.
func (l *Loop) writableTopic(q *QueueRef) (*store.Topic, error) {
	tx := l.pass.tx
	t, err := q.find(tx)
	if err != nil || tx.Config.WriteBlock.Covers(q.Topic) { // the send reports why writes are blocked
		return t, err
	}
	permission := tx.Config.Permission
	if tx.Config.WriteBlock.Removes() { // other producers are leaving the shard
		if t.Config.Order {
			return nil, refusal.New(refusal.Unavailable, "%s is being removed: the partition takes messages again on another shard", tx.Config.Name)
		}
		permission |= config.PermWrite
	}
	if t.Config.Perm&permission&config.PermWrite == 0 || !hasWriteQueues(&t.Config.Topic) {
		return nil, refusal.New(refusal.IllegalOperation, "queue %d of topic %s on %s takes no messages: the topic or the shard is not writable", q.Queue, q.Topic, tx.Config.Name)
	}
	return t, nil
}

// hasWriteQueues reports whether any shard has a write queue of the topic.
func hasWriteQueues(t *entry.Topic) bool {
	if t.WriteQueues > 0 {
		return true
	}
	for shard := range t.Shards {
		if t.Shards[shard].WriteQueues > 0 {
			return true
		}
	}
	return false
}

// reserveSequence returns the original result if the producer's batch is already stored. Otherwise it reserves the queue for this producer
// until the batch has completed, because the view shows only committed batches.
func (l *Loop) reserveSequence(batch *entry.ProducerBatch, afterFailure bool) (original *sending.Sent, _ error) {
	key := producer.KeyOf(batch)
	if _, taken := l.b.appending.LoadOrStore(key, nil); taken {
		return nil, errInFlight
	}
	verdict, offset := l.b.producers.Check(batch)
	if verdict == producer.Next || verdict == producer.Unknown && !afterFailure {
		return nil, nil
	}
	l.b.appending.Delete(key)
	switch verdict {
	case producer.Duplicate:
		return &sending.Sent{Queue: batch.Queue, Offset: offset}, nil
	case producer.Fenced:
		return nil, errFenced
	default:
		return nil, errOutOfSequence
	}
}
