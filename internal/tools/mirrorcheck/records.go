package mirrorcheck

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A record is what a comparison keeps of one.
type record struct {
	offset    int64
	hash      uint64 // of all that a copy has in common with its original
	key       uint64 // a hash too; for a record without a key, that of the record
	size      int    // of key, value and headers
	keyless   bool
	tombstone bool
}

var (
	seed         = maphash.MakeSeed()
	decompressor = kgo.DefaultDecompressor()
)

func digest(r *kgo.Record, timed bool) record {
	d := record{offset: r.Offset, keyless: r.Key == nil, tombstone: r.Value == nil}
	var h maphash.Hash
	h.SetSeed(seed)
	field := func(b []byte) {
		length := len(b)
		d.size += length
		if b == nil {
			length = -1
		}
		maphash.WriteComparable(&h, length)
		_, _ = h.Write(b) // it never fails
	}
	field(r.Key)
	d.key = h.Sum64()
	field(r.Value)
	for _, header := range r.Headers {
		field([]byte(header.Key))
		field(header.Value)
	}
	if timed {
		maphash.WriteComparable(&h, r.Timestamp.UnixMilli())
	}
	d.hash = h.Sum64()
	if d.keyless {
		d.key = d.hash
	}
	return d
}

// A reader opens cursors on a partition.
type reader struct {
	*partition
	timed bool          // whether timestamps count
	read  *atomic.Int64 // counts the records, for the progress
}

// A cursor reads the committed records of a range of offsets. After an error it has no more records.
type cursor struct {
	reader
	broker     int32
	at, before int64 // the offsets that are still to be fetched
	fetched    []record
	err        error
}

func (r reader) between(from, before int64) *cursor {
	return &cursor{reader: r, broker: r.leader, at: max(from, r.start), before: min(before, r.end)}
}

func (r reader) all() *cursor { return r.between(r.start, r.end) }

// newest returns a cursor on the last n records, and whether those are all of the partition.
func (r reader) newest(ctx context.Context, n int) (_ *cursor, whole bool) {
	var found []record
	whole = true
	// Compaction and transactions leave offsets without records, so the range grows until it has enough.
	for before, span := r.end, int64(n); before > r.start; before, span = before-span, span*4 {
		if len(found) == n {
			whole = false
			break
		}
		var older []record
		c := r.between(before-span, before)
		for d, ok := c.next(ctx); ok; d, ok = c.next(ctx) {
			if older = append(older, d); len(older)+len(found) > n {
				older, whole = older[1:], false
			}
		}
		if c.err != nil {
			return c, false
		}
		found = append(older, found...)
	}
	return &cursor{fetched: found}, whole
}

func (c *cursor) next(ctx context.Context) (_ record, ok bool) {
	for len(c.fetched) == 0 {
		if c.err != nil || c.at >= c.before {
			return record{}, false
		}
		c.err = c.topic.cluster.retry(ctx, "read "+c.String(), c.fetch)
	}
	r := c.fetched[0]
	c.fetched = c.fetched[1:]
	return r, true
}

// count uses up the cursor.
func (c *cursor) count(ctx context.Context) (n int64) {
	for _, ok := c.next(ctx); ok; _, ok = c.next(ctx) {
		n++
	}
	return n
}

const (
	fetchBytes      = 1 << 20
	fetchWaitMillis = 500
)

// fetch moves the cursor's offset forward, or fails.
func (c *cursor) fetch(ctx context.Context) error {
	if c.broker < 0 {
		if err := c.findLeader(ctx); err != nil {
			return err
		}
	}
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = c.number, c.at, fetchBytes
	request := kmsg.NewPtrFetchRequest()
	request.MinBytes, request.MaxBytes, request.MaxWaitMillis, request.IsolationLevel = 1, fetchBytes, fetchWaitMillis, readCommitted
	request.Topics = []kmsg.FetchRequestTopic{{Topic: c.topic.name, TopicID: c.topic.id, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	response, err := request.RequestWith(ctx, c.topic.cluster.client.Broker(int(c.broker)))
	if err == nil {
		err = c.take(response)
	}
	if errors.Is(err, kerr.OffsetOutOfRange) {
		return c.passDeleted(ctx)
	}
	if err != nil {
		c.broker = -1
	}
	return err
}

func (c *cursor) take(response *kmsg.FetchResponse) error {
	if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
		return err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return errors.New("the answer lacks the partition") // as while a quota throttles the user
	}
	options := kgo.ProcessFetchPartitionOpts{Offset: c.at, IsolationLevel: kgo.ReadCommitted(), Topic: c.topic.name, Partition: c.number}
	got, next := kgo.ProcessFetchPartition(options, &response.Topics[0].Partitions[0], decompressor, nil)
	if got.Err != nil {
		return got.Err
	}
	if next <= c.at {
		return fmt.Errorf("there is no record at offset %d, although the end was %d", c.at, c.end)
	}
	for _, r := range got.Records {
		if r.Offset < c.before {
			c.fetched = append(c.fetched, digest(r, c.timed))
		}
	}
	c.at = next
	c.read.Add(int64(len(c.fetched)))
	return nil
}

// passDeleted goes on after the records that retention has deleted since the comparison began.
func (c *cursor) passDeleted(ctx context.Context) error {
	was := c.at
	err := c.topic.cluster.listOffsets(ctx, []*topic{c.topic}, earliest, readUncommitted, func(p *partition, start int64) {
		if p == c.partition {
			c.at = max(c.at, start)
		}
	})
	if err == nil && c.at == was {
		return kerr.OffsetOutOfRange
	}
	return err
}

func (c *cursor) findLeader(ctx context.Context) error {
	request := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &c.topic.name}}}
	response, err := request.RequestWith(ctx, c.topic.cluster.client)
	if err != nil {
		return err
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if p.Partition == c.number && p.Leader >= 0 {
				c.broker = p.Leader
				return nil
			}
		}
	}
	return kerr.LeaderNotAvailable
}
