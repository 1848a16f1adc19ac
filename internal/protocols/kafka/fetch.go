package kafka

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/base/compress"
	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/base/overflow"
	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/kafka/batch"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/message"
)

const (
	maxFetchBytes  = 8 << 20 // of one response, whatever the client allows
	partitionBytes = 48      // more than a partition takes in a response besides its records
	maxFetchWait   = 5 * time.Minute
	// Kafka returns the first batch of a response whole, whatever the limits. The log has no batches, so the records that were stored in
	// the same millisecond count as one, up to firstBatchBytes.
	firstBatchBytes = 16 << 10
	// limitedPause is the throttle time of a fetch that a rate limit has left empty.
	limitedPause = 50 * time.Millisecond

	maxUnpacked = 64 << 20 // of a body that a RocketMQ producer has compressed
	// headerCompression names the compression of a body that cannot be unpacked.
	headerCompression = "METAQ_COMPRESSION"
)

// shardFetch is the part of a fetch that one shard serves.
type shardFetch struct {
	shard string
	reads []broker.QueueRead // each at the offset at which to go on
	outs  []*kmsg.FetchResponseTopicPartition

	appendTimes []bool // for each read: its topic shows the store times
}

// fetching is a fetch that collects records.
type fetching struct {
	*call
	shards         []*shardFetch
	size, maxBytes int
	limited        bool // a rate limit has delayed records
	full           bool // a partition takes no more, which ends the wait for fetch.min.bytes
	failed         bool // a partition has an error, which ends the wait too
	appendTime     bool // of the partition that is being added
	record         batch.Record
}

func (c *call) fetch(in *kmsg.FetchRequest, out *kmsg.FetchResponse) {
	if in.SessionID != 0 && in.SessionEpoch > 0 {
		out.ErrorCode = c.fail(ofPartition, code.FetchSessionIDNotFound)
		return
	}
	ctx, cancel := c.frame.ContextUntilDisconnect()
	defer cancel()
	f := &fetching{call: c, maxBytes: min(max(int(in.MaxBytes), 1), maxFetchBytes)}
	f.plan(in, out)
	until, minBytes := time.Now().Add(min(millis(in.MaxWaitMillis), maxFetchWait)), min(int(in.MinBytes), f.maxBytes)
	elements := len(in.Topics)
	for _, t := range in.Topics {
		elements += len(t.Partitions)
		c.sizeHint += len(t.Topic) + partitionBytes*(1+len(t.Partitions))
	}
	*in = kmsg.FetchRequest{Version: in.Version} // its unknown fields may be large
	c.keepMemory(elements)
	for {
		for _, s := range f.shards {
			f.read(ctx, s)
		}
		left := time.Until(until)
		if f.size >= minBytes || left <= 0 || c.code != code.None || f.failed || f.limited || f.full || !f.await(ctx, left) {
			break
		}
	}
	if f.limited && f.size == 0 {
		c.slowDown(limitedPause)
	}
	out.ThrottleMillis, c.sizeHint = c.throttleMillis(), c.sizeHint+f.size
}

// plan makes the response without records, and groups its partitions by shard.
func (f *fetching) plan(in *kmsg.FetchRequest, out *kmsg.FetchResponse) {
	byShard := map[string]*shardFetch{}
	for _, t := range in.Topics {
		answer, found := extend(&out.Topics), f.findTopicOf(in.Version, t.Topic, t.TopicID, admission.Consume)
		answer.Topic, answer.TopicID, answer.Partitions = t.Topic, t.TopicID, make([]kmsg.FetchResponseTopicPartition, len(t.Partitions))
		for i, p := range t.Partitions {
			part := &answer.Partitions[i]
			part.Default()
			part.Partition, part.HighWatermark, part.RecordBatches = p.Partition, -1, []byte{} // librdkafka refuses null
			at, err := f.locateHere(found, p.Partition)
			part.ErrorCode = f.fail(ofPartition, err)
			if err != nil {
				continue
			}
			s := byShard[at.shard]
			if s == nil {
				s = &shardFetch{shard: at.shard}
				byShard[at.shard], f.shards = s, append(f.shards, s)
			}
			read := broker.QueueRead{QueueRef: at.QueueRef, Offset: message.QueueOffset(p.FetchOffset), MaxBytes: max(int(p.PartitionMaxBytes), 0)}
			s.reads, s.outs, s.appendTimes = append(s.reads, read), append(s.outs, part), append(s.appendTimes, found.UsesAppendTime())
		}
	}
}

// read adds what a shard has now.
func (f *fetching) read(ctx context.Context, s *shardFetch) {
	ctx, release := memory.Part(ctx)
	defer release()
	all, err := f.session.Fetch(ctx, s.shard, f.request(s))
	for i, out := range s.outs {
		failure := err
		if err == nil {
			f.appendTime = s.appendTimes[i]
			failure = f.add(ctx, &s.reads[i], &all[i], out)
			all[i].Buffers.Release()
		}
		f.failed = f.failed || failure != nil
		if len(out.RecordBatches) == 0 { // otherwise the next fetch finds the error
			out.ErrorCode = f.fail(ofPartition, failure)
		}
	}
}

// request returns what to read from a shard. While the response is empty, that is enough for its first batch.
func (f *fetching) request(s *shardFetch) *broker.FetchRequest {
	r := &broker.FetchRequest{Reads: s.reads, MaxBytes: f.maxBytes - f.size}
	if f.size > 0 {
		return r
	}
	r.MaxBytes = max(r.MaxBytes, firstBatchBytes)
	if slices.ContainsFunc(s.reads, func(read broker.QueueRead) bool { return read.MaxBytes < firstBatchBytes }) {
		r.Reads = slices.Clone(s.reads)
		for i := range r.Reads {
			r.Reads[i].MaxBytes = max(r.Reads[i].MaxBytes, firstBatchBytes)
		}
	}
	return r
}

// add appends a batch to a partition of the response, and moves its read on.
func (f *fetching) add(ctx context.Context, read *broker.QueueRead, got *broker.Fetched, out *kmsg.FetchResponseTopicPartition) error {
	if got.Refusal != nil {
		return got.Refusal
	}
	out.HighWatermark, out.LastStableOffset, out.LogStartOffset = int64(got.End), int64(got.End), int64(got.Min)
	switch f.limited = f.limited || got.Held; {
	case len(got.Records) == 0 && (got.Next < got.Min || got.Next > got.End):
		return code.OffsetOutOfRange
	case got.Next == read.Offset || f.size >= f.maxBytes:
		return nil
	case f.size > 0 && read.MaxBytes <= 0:
		f.full = true
		return nil
	}
	before, first := len(out.RecordBatches), got.Next-1 // a batch without records takes its consumer past a gap
	if len(got.Records) > 0 {
		first = message.QueueOffset(binary.BigEndian.Uint64(got.Records[0][message.RecordQueueOffsetAt:]))
	}
	e := batch.NewEncoder(f.withSpace(out.RecordBatches, got.Records), first)
	next, err := f.convert(ctx, e, got, min(read.MaxBytes, f.maxBytes-f.size))
	if err != nil {
		return err
	}
	out.RecordBatches = e.Finish(next)
	size := len(out.RecordBatches) - before
	f.memory.Add(int64(size))
	f.size, read.MaxBytes, read.Offset = f.size+size, read.MaxBytes-size, next
	f.full = f.full || read.MaxBytes <= 0
	return nil
}

// withSpace returns the batches of a partition with the capacity for further records, which are larger as they are stored.
func (f *fetching) withSpace(batches []byte, stored [][]byte) []byte {
	size := len(batches)
	for _, run := range stored {
		size += len(run)
	}
	if size <= cap(batches) {
		return batches
	}
	return append(f.buffers.Take(size)[:0], batches...)
}

// convert adds records until the batch has so many bytes, and returns the offset at which to go on.
func (f *fetching) convert(ctx context.Context, e *batch.Encoder, got *broker.Fetched, maxBytes int) (message.QueueOffset, error) {
	var r message.Record
	empty, firstStored := e.Total(), int64(0)
	for _, run := range got.Records {
		for len(run) > 0 {
			n, err := r.Parse(run)
			if err != nil {
				return 0, err
			}
			run = run[n:]
			if e.Total() == empty {
				firstStored = r.StoreTime
			}
			inFirstBatch := f.size == 0 && r.StoreTime == firstStored && e.Total() < firstBatchBytes
			if e.Total() > empty && (e.Total() >= maxBytes && !inFirstBatch || !e.Reaches(r.QueueOffset)) { // unpacked bodies are larger
				return r.QueueOffset, nil
			}
			if err := f.setRecord(ctx, overflow.Whole(&r)); err != nil {
				return 0, err
			}
			if f.appendTime {
				e.AddAppended(r.QueueOffset, r.StoreTime, &f.record)
			} else {
				e.Add(r.QueueOffset, r.BornTime, &f.record)
			}
		}
	}
	return got.Next, nil
}

// setRecord converts a message. A body that cannot be unpacked is delivered as it is stored, so that it does not block its partition.
func (f *fetching) setRecord(ctx context.Context, r *message.Record) error {
	if r.SysFlag&message.FlagCompressed == 0 {
		f.record.Set(r.Body, r.Properties)
		return nil
	}
	body, err := memory.Metered(ctx, []int64{2 * maxUnpacked}, func(m *memory.Meter) ([]byte, error) {
		body, _, err := compress.UnpackStart(m, r.Body, r.SysFlag, maxUnpacked+1, maxUnpacked)
		return body, err
	})
	switch {
	case errors.Is(err, memory.ErrExhausted) || ctx.Err() != nil:
		return cmp.Or(err, ctx.Err())
	case err == nil && len(body) <= maxUnpacked:
		f.record.Set(body, r.Properties)
		return nil
	}
	f.record.Set(r.Body, r.Properties)
	f.record.Headers = append(f.record.Headers, batch.Header{Name: []byte(headerCompression), Value: []byte(compress.Name(r.SysFlag))})
	return nil
}

// await returns when a partition may have more, or after a time. It returns false if the fetch has to end.
func (f *fetching) await(ctx context.Context, wait time.Duration) bool {
	f.server.counts.waitingFetches.Add(1)
	defer f.server.counts.waitingFetches.Add(-1)
	ctx, cancel := f.memory.UntilNeeded(ctx)
	defer cancel()
	switch len(f.shards) {
	case 0:
		period.Sleep(ctx, wait)
		return false
	case 1:
		return f.session.AwaitMessages(ctx, f.shards[0].shard, f.shards[0].reads, wait) == nil && ctx.Err() == nil && f.leadsAll()
	}
	anyShard, stop := context.WithCancel(ctx)
	defer stop()
	var waits panics.Group
	for _, s := range f.shards {
		waits.Go(func() {
			defer stop()
			_ = f.session.AwaitMessages(anyShard, s.shard, s.reads, wait) // the next read finds the error
		})
	}
	waits.Wait()
	return ctx.Err() == nil && f.leadsAll()
}

func (f *fetching) leadsAll() bool {
	for _, s := range f.shards {
		if !f.server.gateway.Leader(s.shard).Here {
			return false
		}
	}
	return true
}
