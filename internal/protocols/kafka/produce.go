package kafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/frontend"
	"github.com/metaqio/metaq/internal/protocols/kafka/batch"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

const (
	maxParallel = 32 // partitions of one request that are served at a time, so that they share a sync

	// A batch that a limit refuses is tried again for as long as its request allows, within these bounds.
	minRetryPause, maxProduceWait = 5 * time.Millisecond, 20 * time.Second

	maxFailedBatches = 4096 // that a connection remembers

	// As in Kafka, older versions end the connection. They are listed only because librdkafka infers its compressions from version 0.
	firstProduceVersion = 3
)

func (c *call) produce(in *kmsg.ProduceRequest, out *kmsg.ProduceResponse) {
	c.noteIfAnonymous()
	if in.Version < firstProduceVersion {
		c.fail(ofPartition, code.UnsupportedVersion)
		c.silent = true
		c.closing = frontend.BadRequest(fmt.Errorf("version %d of Produce is not served: set the client to Kafka 0.11 or later", in.Version))
		return
	}
	type part struct {
		topic *topic
		key   partitionKey
		in    *kmsg.ProduceRequestTopicPartition
		out   *kmsg.ProduceResponseTopicPartition
	}
	var parts []part
	for _, t := range in.Topics {
		answer := extend(&out.Topics)
		answer.Topic, answer.TopicID, answer.Partitions = t.Topic, t.TopicID, make([]kmsg.ProduceResponseTopicPartition, len(t.Partitions))
		found := &topic{err: checkProduce(in)}
		if found.err == nil {
			found = c.findTopicOf(in.Version, t.Topic, t.TopicID, admission.Send)
		}
		key := partitionKey{topic: found.Name}
		if in.Version >= firstVersionWithIDs { // a refusal may leave the name unknown
			key.topic = string(t.TopicID[:])
		}
		for i := range t.Partitions {
			key.partition = t.Partitions[i].Partition
			parts = append(parts, part{found, key, &t.Partitions[i], &answer.Partitions[i]})
		}
	}
	shared := &producing{
		unpacking: newUnpacking(len(c.frame.Bytes)), joining: joining{id: in.TransactionID, version: in.Version},
		until: time.Now().Add(min(time.Duration(in.TimeoutMillis)*time.Millisecond, maxProduceWait)),
	}
	panics.Parallel(len(parts), maxParallel, func(i int) {
		p := parts[i]
		p.out.Default()
		stored, err := c.store(p.topic, p.key, p.in, shared)
		p.out.Partition, p.out.BaseOffset = p.in.Partition, -1
		p.out.ErrorCode, p.out.ErrorMessage = c.explain(ofPartition, err)
		if err != nil {
			p.out.ErrorRecords = errorRecords(err)
			return
		}
		p.out.BaseOffset, p.out.LogStartOffset = int64(stored.Offset), int64(stored.Min)
		if p.topic.UsesAppendTime() && stored.Time != 0 {
			p.out.LogAppendTime = stored.Time
		}
		c.slowDown(stored.Throttle)
	})
	out.ThrottleMillis = c.throttleMillis()
	if c.silent = in.Acks == 0; c.silent && c.code != code.None { // nothing else tells the client
		c.closing = frontend.BadRequest(fmt.Errorf("a send without acknowledgement was refused with %w", c.code))
	}
}

func (c *call) slowDown(pause time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.throttle = max(c.throttle, pause)
}

func (c *call) throttleMillis() int32 {
	return int32((c.throttle + time.Millisecond - 1) / time.Millisecond)
}

func checkProduce(in *kmsg.ProduceRequest) error {
	if in.Acks < -1 || in.Acks > 1 {
		return refuse(code.InvalidRequiredAcks, "acks is %d: it is 0, 1 or all", in.Acks)
	}
	return nil
}

// producing is what the partitions of a Produce request share.
type producing struct {
	unpacking *unpacking
	joining   joining
	until     time.Time
}

// store stores the batch of a partition.
func (c *call) store(t *topic, key partitionKey, in *kmsg.ProduceRequestTopicPartition, p *producing) (stored broker.Appended, err error) {
	numbering := batch.NumberingOf(in.Records)
	sequence := c.sequenceOf(key, numbering)
	defer func() { c.recordOutcome(key, numbering, err) }()
	at, err := c.locateHere(t, in.Partition)
	if err != nil {
		return stored, err
	}
	decoder := batch.Decoder{MaxBytes: c.server.catalog.Config().MaxMessageBytes, FIFO: new(t.Any()).FIFO()}
	decoded, release, err := p.unpacking.decode(c.ctx, decoder, in.Records)
	defer release()
	if err != nil {
		return stored, c.refuseBatch(err)
	}
	if err := c.checkRecords(t, in.Records, decoded); err != nil {
		return stored, err
	}
	transaction, err := c.transactionOf(c.ctx, &p.joining, at.shard, numbering)
	if err != nil {
		return stored, err
	}
	stored, err = c.append(c.ctx, at.shard, &broker.AppendRequest{
		QueueRef: at.QueueRef, Members: decoded.Members, BornTimes: decoded.BornTimes, Sequence: sequence, LargeProperties: decoded.LargeProperties,
		SentBytes: len(in.Records), Transaction: transaction,
	}, p.until)
	if err == nil { // an abandoned call may still read the members
		decoded.Buffers.Release()
	}
	return stored, err
}

var codesOfBatches = map[error]code.Code{
	batch.ErrCorrupt: code.CorruptMessage, batch.ErrInvalid: code.InvalidRecord, batch.ErrTooLarge: code.MessageTooLarge,
	batch.ErrFormat: code.InvalidRecord, batch.ErrCompression: code.UnsupportedCompressionType,
}

// refuseBatch gives an error of the decoder its code, and has metrics and alarms count it.
func (c *call) refuseBatch(err error) error {
	for kind, result := range codesOfBatches {
		if errors.Is(err, kind) {
			c.session.ReportRefusedSend(c.ctx, refusal.MessageIllegal, err.Error())
			return refuse(result, "%v", err)
		}
	}
	if errors.Is(err, code.RequestTimedOut) {
		return err
	}
	return refuse(code.NotEnoughReplicas, "%v", err)
}

// append waits out the limits. It answers a full disk and an overload with the code after which clients know that nothing was stored.
func (c *call) append(ctx context.Context, shard string, r *broker.AppendRequest, until time.Time) (broker.Appended, error) {
	for {
		stored, err := c.session.Append(ctx, shard, r)
		if err == nil {
			return stored, nil
		}
		switch why := refusal.Of(err); {
		case why.Detail == refusal.OutOfSequence:
			err = refuse(code.OutOfOrderSequenceNumber, "%v", err)
		case why.Detail == refusal.Fenced:
			err = refuse(code.InvalidProducerEpoch, "%v", err)
		case refusal.OutcomeUnknown(err) || ctx.Err() != nil:
			err = refuse(code.RequestTimedOut, "%v", err)
		case why.Reason == refusal.MessageIllegal && why.Limit != "":
			err = refuse(code.MessageTooLarge, "%v", err)
		case why.Detail == refusal.NoSpace: // clients repeat it, as they do NOT_ENOUGH_REPLICAS
			err = refuse(code.KafkaStorageError, "%v", err)
		case why.Reason == refusal.Busy:
			pause := max(why.RetryAfter, minRetryPause)
			if time.Until(until) > pause && period.Sleep(c.ContextUntilDisconnect(), pause) {
				continue
			}
			c.slowDown(min(pause, maxProduceWait))
			if why.Limit != "" { // Kafka never refuses a send for a quota, so its clients know only a timeout there
				return stored, refuse(code.RequestTimedOut, "%v", err)
			}
			fallthrough
		case why.Reason == refusal.Unavailable && !refusal.NotExecuted(err):
			err = refuse(code.NotEnoughReplicas, "%v", err)
		}
		return stored, err
	}
}

// A queue takes any sequence number from a producer that it does not know, because it may have forgotten that producer. So the batches that are in
// flight behind a refused first one would overtake it. They come over the same connection, which therefore remembers the refusal.

type partitionKey struct {
	topic     string
	partition int32
}

// sequenceOf returns nil for a batch without a producer ID.
func (c *call) sequenceOf(key partitionKey, n batch.Numbering) *broker.Sequence {
	if n.Producer < 0 {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	failed, ok := c.failed[key]
	return &broker.Sequence{Producer: n.Producer, Epoch: int32(n.Epoch), First: n.Sequence, AfterFailure: ok && n.Follows(failed)}
}

func (c *call) recordOutcome(key partitionKey, n batch.Numbering, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch failed, ok := c.failed[key]; {
	case err == nil:
		delete(c.failed, key)
	case n.Producer < 0 || ok && n.Follows(failed):
	case len(c.failed) >= maxFailedBatches:
		c.closing = frontend.BadRequest(fmt.Errorf("its batches for %d partitions were refused", len(c.failed)))
	default:
		if c.failed == nil {
			c.failed = map[partitionKey]batch.Numbering{}
		}
		c.failed[key] = n
	}
}
