package kafka

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/base/buffers"
	"github.com/metaqio/metaq/internal/base/compress"
	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/base/overflow"
	"github.com/metaqio/metaq/internal/base/packed"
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

	// A shard is read in pieces, so that the records are still in the processor's cache when they are converted. After the first piece,
	// each is taken from at most pieceReads partitions, of which the first has space for at least minPieceBytes.
	pieceBytes, pieceReads, minPieceBytes = 256 << 10, 64, 64 << 10

	maxUnpacked = 64 << 20 // of a body that a RocketMQ producer has compressed
	// headerCompression names the compression of a body that cannot be unpacked.
	headerCompression = "METAQ_COMPRESSION"
)

// readCommitted is the isolation level that stops at open transactions. No level gets the records of aborted ones.
const readCommitted = 1

// firstVersionWithMarkers is that of Kafka 2.3. Some clients with older versions, such as kafka-go's reader, take a marker for a message.
const firstVersionWithMarkers = 11

// shardFetch is the part of a fetch that one shard serves.
type shardFetch struct {
	shard string
	reads []broker.QueueRead // each at the offset at which to go on
	outs  []*kmsg.FetchResponseTopicPartition

	appendTimes []bool // for each read: its topic shows the store times
}

func (s *shardFetch) append(read broker.QueueRead, out *kmsg.FetchResponseTopicPartition, appendTime bool) {
	s.reads, s.outs, s.appendTimes = append(s.reads, read), append(s.outs, out), append(s.appendTimes, appendTime)
}

// fetching is a fetch that collects records.
type fetching struct {
	*call
	shards         []*shardFetch
	size, maxBytes int
	uncommitted    bool // the client also wants the records of open transactions
	markers        bool // a marker takes the client past a gap
	limited        bool // a rate limit has delayed records
	full           bool // a partition takes no more, which ends the wait for fetch.min.bytes
	failed         bool // a partition has an error, which ends the wait too
	appendTime     bool // of the partition that is being added
	record         batch.Record
	space          []byte // empty, with the capacity for further batches
}

func (c *call) fetch(in *kmsg.FetchRequest, out *kmsg.FetchResponse) {
	if in.SessionID != 0 && in.SessionEpoch > 0 {
		out.ErrorCode = c.fail(ofPartition, code.FetchSessionIDNotFound)
		return
	}
	ctx, cancel := c.frame.ContextUntilDisconnect()
	defer cancel()
	f := &fetching{call: c, maxBytes: min(max(int(in.MaxBytes), 1), maxFetchBytes), uncommitted: in.IsolationLevel != readCommitted}
	f.markers, c.batches = in.Version >= firstVersionWithMarkers, fetchedBatches{}
	c.noteIfAnonymous()
	f.plan(in, out)
	c.server.starts.recordFetch(c.clientKey(), f.shards)
	until, minBytes := time.Now().Add(min(millis(in.MaxWaitMillis), maxFetchWait)), min(int(in.MinBytes), f.maxBytes)
	elements := len(in.Topics)
	for _, t := range in.Topics {
		elements += len(t.Partitions)
		c.sizeHint += len(t.Topic) + partitionBytes*(1+len(t.Partitions))
	}
	*in = kmsg.FetchRequest{Version: in.Version} // its unknown fields may be large
	c.keepMemory(elements)
	f.usePrefetched(ctx)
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
	out.ThrottleMillis = c.throttleMillis()
	if f.shouldReadAhead() {
		c.readAhead = f.prefetch
	}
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
			part.Partition, part.HighWatermark = p.Partition, -1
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
			s.append(read, part, found.UsesAppendTime())
		}
	}
}

// read adds what a shard has now.
func (f *fetching) read(ctx context.Context, s *shardFetch) {
	for from, to := 0, len(s.reads); from < to; to = min(from+pieceReads, len(s.reads)) {
		isLast := f.maxBytes-f.size <= pieceBytes
		from = f.readPiece(ctx, s, from, to)
		if isLast || f.size >= f.maxBytes {
			return
		}
	}
}

// readPiece adds records of the partitions with the indexes [from, to). It returns the index of the partition that is to be read next.
func (f *fetching) readPiece(ctx context.Context, s *shardFetch, from, to int) (next int) {
	ctx, release := memory.Part(ctx)
	defer release()
	reads, moved := s.reads[from:to], false
	all, err := f.session.Fetch(ctx, s.shard, f.request(reads))
	next = to
	for i, out := range s.outs[from:to] {
		failure := err
		if err == nil {
			read, got, before := &reads[i], &all[i], reads[i].Offset
			f.appendTime = s.appendTimes[from+i]
			failure = f.add(ctx, read, got, out)
			got.Buffers.Release()
			moved = moved || read.Offset != before
			hasSpace := read.MaxBytes >= minPieceBytes || len(f.batches[out]) == 0
			if moved && failure == nil && !got.Held && read.Offset < got.Limit(f.uncommitted) && hasSpace {
				next = min(next, from+i)
			}
		}
		f.failed = f.failed || failure != nil
		if len(f.batches[out]) == 0 { // otherwise the next fetch finds the error
			out.ErrorCode = f.fail(ofPartition, failure)
		}
	}
	return next
}

// request returns the next piece to read. While the response is empty, that is enough for its first batch.
func (f *fetching) request(reads []broker.QueueRead) *broker.FetchRequest {
	r := &broker.FetchRequest{Reads: reads, MaxBytes: min(f.maxBytes-f.size, pieceBytes), Packed: true, Uncommitted: f.uncommitted}
	if f.size > 0 {
		return r
	}
	r.MaxBytes = max(r.MaxBytes, firstBatchBytes)
	if slices.ContainsFunc(reads, func(read broker.QueueRead) bool { return read.MaxBytes < firstBatchBytes }) {
		r.Reads = slices.Clone(reads)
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
	setBounds(out, got)
	switch f.limited = f.limited || got.Held; {
	case len(got.Records) == 0 && (got.Next < got.Min || got.Next > got.End):
		return code.OffsetOutOfRange
	case got.Next == read.Offset || f.size >= f.maxBytes:
		return nil
	case f.size > 0 && read.MaxBytes <= 0:
		f.full = true
		return nil
	}
	first := got.Next - 1 // a batch without records takes its consumer past a gap
	if len(got.Records) > 0 {
		first = message.QueueOffset(binary.BigEndian.Uint64(got.Records[0][message.RecordQueueOffsetAt:]))
	}
	e := batch.NewEncoder(f.spaceFor(got.Bytes), first)
	next, err := f.convert(ctx, e, got, min(read.MaxBytes, f.maxBytes-f.size))
	if err != nil {
		return err
	}
	var encoded []byte
	if f.markers {
		encoded = e.FinishWithMarker(next)
	} else {
		encoded = e.Finish(next)
	}
	size := len(encoded)
	f.batches[out], f.space = append(f.batches[out], encoded), encoded[size:]
	f.memory.Add(int64(size))
	f.advance(read, next, size)
	return nil
}

func setBounds(out *kmsg.FetchResponseTopicPartition, got *broker.Fetched) {
	out.HighWatermark, out.LastStableOffset, out.LogStartOffset = int64(got.End), int64(got.StableEnd()), int64(got.Min)
}

// advance counts the bytes that a partition has got, and moves its read to the next offset.
func (f *fetching) advance(read *broker.QueueRead, next message.QueueOffset, size int) {
	f.size, read.MaxBytes, read.Offset = f.size+size, read.MaxBytes-size, next
	f.full = f.full || read.MaxBytes <= 0
}

// spaceFor returns an empty slice with the capacity for a batch of records, which are larger in the classic encoding.
func (f *fetching) spaceFor(classicBytes int) []byte {
	const maxSpare = 1 << 20
	if size := classicBytes + batch.HeadBytes + batch.MarkerBytes; size > cap(f.space) {
		f.space = f.buffers.Take(max(size, min(2*f.size, maxSpare)))[:0]
	}
	return f.space
}

// convert adds records until the batch has so many bytes, and returns the offset at which to go on.
func (f *fetching) convert(ctx context.Context, e *batch.Encoder, got *broker.Fetched, maxBytes int) (message.QueueOffset, error) {
	var scratch buffers.Set
	defer scratch.Release()
	empty, firstStored := e.Total(), int64(0)
	for _, stored := range got.Records {
		hasBaseLabels := false // f.record has the key and the headers of the stream's base
		for records := packed.NewStream(stored, scratch.Take(min(got.Bytes, pieceBytes))[:0]); records.More(); {
			r, err := records.Next()
			if err != nil {
				return 0, err
			}
			if e.Total() == empty {
				firstStored = r.StoreTime
			}
			inFirstBatch := f.size == 0 && r.StoreTime == firstStored && e.Total() < firstBatchBytes
			if e.Total() > empty && (e.Total() >= maxBytes && !inFirstBatch || !e.Reaches(r.QueueOffset)) { // unpacked bodies are larger
				return r.QueueOffset, nil
			}
			sharesLabels := records.Patch != packed.KeyPatch{} && r.SysFlag&message.FlagCompressed == 0 && len(r.Body) > 0
			if sharesLabels && hasBaseLabels {
				f.record.Value = r.Body
			} else if err := f.setRecord(ctx, overflow.Whole(r)); err != nil {
				return 0, err
			}
			hasBaseLabels = sharesLabels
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
		return f.session.AwaitMessages(ctx, f.shards[0].shard, f.shards[0].reads, f.uncommitted, wait) == nil && ctx.Err() == nil && f.leadsAll()
	}
	anyShard, stop := context.WithCancel(ctx)
	defer stop()
	var waits panics.Group
	for _, s := range f.shards {
		waits.Go(func() {
			defer stop()
			_ = f.session.AwaitMessages(anyShard, s.shard, s.reads, f.uncommitted, wait) // the next read finds the error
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
