package broker

import (
	"time"

	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/flow/ratelimiter"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/producer"
)

// pendingBatch is the batch of one pass, together with the requests that wait for it to be stored.
type pendingBatch struct {
	loop  *Loop
	batch shard.Batch

	began         time.Time              // when the first of the sends came
	stored        int                    // number of sends, including one-way ones
	importance    ratelimiter.Importance // the highest of their topics
	sends         []pendingSend
	keys          []byte // the sends' unique keys, concatenated, because the records have left the CPU cache by the time of the answer
	copies, bytes int    // of committed transactions, whose messages were counted when they were sent
	commits, ends []Reply
	pops          []Reply
	popped        []*popping.Popped // the results of pops
	acks          []pendingAcks
	receipts      []popping.Acked // the receipts of acks
	producers     []producer.Key  // see Loop.reserveSequence
}

// pendingSend is a send that waits to be told where its messages were stored.
type pendingSend struct {
	to         Reply
	ticket     sending.Ticket
	key, keyTo int32 // in keys
}

// pendingAcks is an acknowledgement request that waits for its receipts to be stored.
type pendingAcks struct {
	to         Reply
	first, end int // in receipts
}

func (l *Loop) newPendingBatch() *pendingBatch {
	if f := l.spare.get(); f != nil {
		return f
	}
	f := &pendingBatch{loop: l}
	f.batch.Done, f.batch.Stuck = f.done, l.driver.Stuck
	return f
}

// done is the batch's Done callback. It runs on the goroutine that is appending to the log.
func (f *pendingBatch) done(batch *shard.Batch) {
	l := f.loop
	l.b.store.BatchCompleted(batch)
	l.b.pulling.CompleteBatch(batch)
	for _, key := range f.producers {
		l.b.appending.Delete(key)
	}
	if len(f.popped)+len(f.receipts) > 0 {
		l.b.popping.CompleteBatch(batch, f.popped, f.receipts)
	}
	if batch.Err == nil && len(batch.Msgs) > f.copies {
		l.b.Stats.Sends.Add(int64(len(batch.Msgs) - f.copies))
		l.b.Stats.SendBytes.Add(int64(len(batch.Records) - f.bytes))
	}
	l.mu.Lock()
	l.completed = append(l.completed, f)
	wake := !l.flushing && !batch.Late // else nobody is to be told
	l.mu.Unlock()
	if wake {
		l.driver.Wake()
	}
}

// answer answers all requests that wait for the completed batch.
func (f *pendingBatch) answer() {
	l, failed := f.loop, f.batch.Err
	if f.stored > 0 && failed == nil {
		wait := time.Since(f.began)
		l.b.node.Observe(f.began, wait, f.stored, f.importance)
		if len(f.sends) > 0 {
			l.b.Stats.Timings.Observe(metrics.SendRequest, wait, int64(len(f.sends)))
		}
	}
	for i := range f.sends {
		s := &f.sends[i]
		err := l.b.sending.Result(&l.sent, &f.batch, &s.ticket)
		if s.keyTo > s.key {
			l.sent.Key = f.keys[s.key:s.keyTo]
		}
		l.b.answerSend(s.to, &l.sent, err)
	}
	l.sent.Key = nil // it would keep the batch's memory
	for _, to := range f.commits {
		l.b.answerCommit(to, pulling.CommitPending, failed)
	}
	for _, to := range f.ends {
		l.b.finish(to, failed)
	}
	for i, to := range f.pops {
		if failed == nil {
			l.deliver(to, f.popped[i])
			continue
		}
		l.b.finish(to, failed)
		l.pass.pop.Recycle(f.popped[i])
	}
	for _, a := range f.acks {
		l.b.answerAcks(a.to, f.receipts[a.first:a.end], failed)
	}
}

func (f *pendingBatch) reset() {
	f.batch.Reset()
	f.sends, f.commits, f.ends, f.pops, f.popped, f.acks = emptied(f.sends), emptied(f.commits), emptied(f.ends), emptied(f.pops), emptied(f.popped), emptied(f.acks)
	f.receipts, f.keys, f.copies, f.bytes = f.receipts[:0], f.keys[:0], 0, 0
	f.stored, f.importance, f.producers = 0, ratelimiter.Low, emptied(f.producers)
}

// emptied clears a slice and returns it with length 0, so that it can be reused and keeps nothing alive.
func emptied[T any](s []T) []T {
	clear(s)
	return s[:0]
}

// memory returns about how many bytes the batch retains for its next use.
func (f *pendingBatch) memory() int {
	const aMsg, aKey = 64, 16
	b := &f.batch
	return cap(b.Records) + cap(b.Commands) + cap(b.Msgs)*aMsg + cap(b.Keys)*aKey + cap(f.keys)
}

// maxSpare is the number of bytes that a Loop retains in pending batches for reuse.
const maxSpare = 8 << 20

// spares keeps completed pending batches for reuse by later passes, up to maxSpare bytes.
type spares struct {
	batches []*pendingBatch
	bytes   int
}

func (s *spares) put(f *pendingBatch) {
	f.reset()
	if size := f.memory(); s.bytes+size <= maxSpare {
		s.batches = append(s.batches, f)
		s.bytes += size
	}
}

// get returns a spare batch, or nil.
func (s *spares) get() *pendingBatch {
	n := len(s.batches) - 1
	if n < 0 {
		return nil
	}
	f := s.batches[n]
	s.batches[n] = nil
	s.batches = s.batches[:n]
	s.bytes -= f.memory()
	return f
}
