package kafka

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/message"
)

// A client sends its next fetch only when it has parsed the last response. So while a consumer reads a backlog, its connection reads and
// converts the next records during that time. The next fetch uses them if it asks for the same offsets.
const (
	minReadAheadBytes = 256 << 10   // of the response before
	readAheadTTL      = time.Second // unused records are dropped after this time, which frees their memory
	// Reading ahead begins after fetchesBeforeReadAhead large responses in a row, and after fetchesAfterMiss more if records were dropped.
	fetchesBeforeReadAhead, fetchesAfterMiss = 2, 16
)

// backlog is what a connection knows about its consumer's progress.
type backlog struct {
	largeFetches int // in a row; negative after a miss
	pending      *prefetch
}

// prefetch is a fetch that has run without a request.
type prefetch struct {
	*fetching
	partitions map[broker.QueueRef]prefetchedPartition
	claim      func() bool // returns false if the records have expired; otherwise the caller owns them
	cancel     context.CancelFunc
	used       int // bytes
}

type prefetchedPartition struct {
	read       broker.QueueRead // as it began
	appendTime bool
	next       message.QueueOffset
	size       int
	batches    [][]byte
}

// shouldReadAhead counts a response, and reports whether the consumer is behind and has been reading in sequence.
func (f *fetching) shouldReadAhead() bool {
	state := &f.backlog
	if f.size < minReadAheadBytes || f.limited || f.failed || !slices.ContainsFunc(f.shards, (*shardFetch).hasMore) {
		state.largeFetches = min(state.largeFetches, 0)
		return false
	}
	state.largeFetches = min(state.largeFetches+1, fetchesBeforeReadAhead)
	return state.largeFetches == fetchesBeforeReadAhead && !f.server.gateway.Memory().Scarce()
}

// prefetch reads the records that follow those of the response.
func (f *fetching) prefetch() {
	ctx, cancel := context.WithTimeout(f.ContextUntilDisconnect(), readAheadTTL)
	memory := f.server.gateway.Memory().Begin(ctx, f.caller.Identity.Addr.Addr(), nil)
	next := &call{connection: f.connection, ctx: memory, memory: memory, caller: f.caller, session: f.session, clientID: f.clientID}
	next.batches = fetchedBatches{}
	ahead := &fetching{call: next, maxBytes: f.maxBytes, uncommitted: f.uncommitted, markers: f.markers}
	p := &prefetch{fetching: ahead, partitions: map[broker.QueueRef]prefetchedPartition{}, cancel: cancel}
	for _, s := range f.remaining() {
		p.readShard(memory, s)
	}
	p.claim = context.AfterFunc(ctx, p.release)
	f.backlog.pending = p
}

func (s *shardFetch) hasMoreAt(i int) bool {
	return int64(s.reads[i].Offset) < s.outs[i].LastStableOffset
}

func (s *shardFetch) hasMore() bool {
	for i := range s.reads {
		if s.hasMoreAt(i) {
			return true
		}
	}
	return false
}

// remaining returns the partitions that have further records. As in a client's next request, those come first that have got none.
func (f *fetching) remaining() (shards []*shardFetch) {
	for _, served := range []bool{false, true} {
		for _, s := range f.shards {
			rest := &shardFetch{shard: s.shard}
			for i, read := range s.reads {
				if batches := f.batches[s.outs[i]]; s.hasMoreAt(i) && served == (len(batches) > 0) {
					read.MaxBytes += totalBytes(batches)
					rest.append(read, new(kmsg.FetchResponseTopicPartition), s.appendTimes[i])
				}
			}
			shards = append(shards, rest)
		}
	}
	return shards
}

func (p *prefetch) readShard(ctx context.Context, s *shardFetch) {
	if p.size >= p.maxBytes {
		return
	}
	began := slices.Clone(s.reads)
	p.read(ctx, s)
	for i, read := range began {
		if batches := p.batches[s.outs[i]]; len(batches) > 0 {
			p.partitions[read.QueueRef] = prefetchedPartition{read, s.appendTimes[i], s.reads[i].Offset, totalBytes(batches), batches}
		}
	}
}

func (p *prefetch) release() {
	p.server.counts.prefetchUsed.Add(int64(p.used))
	p.server.counts.prefetchDropped.Add(int64(p.size - p.used))
	p.buffers.Release()
	p.memory.Release()
	p.cancel()
}

// usePrefetched adds the records that were read ahead, as far as this request asks for them, and drops the others.
func (f *fetching) usePrefetched(ctx context.Context) {
	state := &f.backlog
	p := state.pending
	if p == nil {
		return
	}
	state.pending = nil
	if p.claim() {
		for _, s := range f.shards {
			f.usePrefetchedOf(ctx, s, p)
		}
		f.buffers, p.buffers, p.used = append(f.buffers, p.buffers...), nil, f.size
		p.release()
		f.memory.Add(int64(p.size))
	}
	if f.size < p.size/2 {
		state.largeFetches = -fetchesAfterMiss
	}
}

func (f *fetching) usePrefetchedOf(ctx context.Context, s *shardFetch, p *prefetch) {
	if p.maxBytes > f.maxBytes || p.uncommitted != f.uncommitted || p.markers != f.markers {
		return
	}
	// A fetch of no bytes checks the caller's rights and the bounds of the queues, which may have changed.
	all, err := f.session.Fetch(ctx, s.shard, &broker.FetchRequest{Reads: s.reads})
	if err != nil {
		return
	}
	for i := range s.reads {
		read, now := &s.reads[i], &all[i]
		ahead, ok := p.partitions[read.QueueRef]
		if !ok || ahead.read != *read || ahead.appendTime != s.appendTimes[i] || now.Refusal != nil || read.Offset < now.Min || ahead.next > now.End {
			continue
		}
		delete(p.partitions, read.QueueRef) // a request may name a partition twice
		setBounds(s.outs[i], now)
		f.batches[s.outs[i]] = ahead.batches
		f.advance(read, ahead.next, ahead.size)
	}
}
