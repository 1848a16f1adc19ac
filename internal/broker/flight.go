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

// flight is the batch of a pass with those who wait for it.
type flight struct {
	loop  *Loop
	batch shard.Batch

	began         time.Time              // when the first of the sends came
	stored        int                    // sends, with the one-way ones
	importance    ratelimiter.Importance // the highest of their topics
	sends         []pendingSend
	keys          []byte // unique ones of the sends, side by side: their records have left the processor's cache when they are answered
	copies, bytes int    // what transactions have committed: it was counted when it was sent
	commits, ends []Reply
	pops          []Reply
	popped        []*popping.Popped // for them
	acks          []pendingAcks
	receipts      []popping.Acked // theirs
	producers     []producer.Key  // see Loop.claim
}

// pendingSend is somebody to be told where messages were stored.
type pendingSend struct {
	to         Reply
	ticket     sending.Ticket
	key, keyTo int32 // in keys
}

// pendingAcks is somebody to be told that receipts are stored.
type pendingAcks struct {
	to         Reply
	first, end int // in receipts
}

func (l *Loop) newFlight() *flight {
	if f := l.spare.get(); f != nil {
		return f
	}
	f := &flight{loop: l}
	f.batch.Done, f.batch.Stuck = f.done, l.driver.Stuck
	return f
}

// done is the batch's Done: it runs where the tail is held.
func (f *flight) done(batch *shard.Batch) {
	l := f.loop
	l.b.store.Landed(batch)
	l.b.pulling.Landed(batch)
	for _, key := range f.producers {
		l.b.appending.Delete(key)
	}
	if len(f.popped)+len(f.receipts) > 0 {
		l.b.popping.Landed(batch, f.popped, f.receipts)
	}
	if batch.Err == nil && len(batch.Msgs) > f.copies {
		l.b.Stats.Sends.Add(int64(len(batch.Msgs) - f.copies))
		l.b.Stats.SendBytes.Add(int64(len(batch.Records) - f.bytes))
	}
	l.mu.Lock()
	l.landed = append(l.landed, f)
	wake := !l.flushing && !batch.Late // else nobody is to be told
	l.mu.Unlock()
	if wake {
		l.driver.Wake()
	}
}

// answer answers everybody who waits for the batch, which is done.
func (f *flight) answer() {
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
		l.pass.pop.Spare(f.popped[i])
	}
	for _, a := range f.acks {
		l.b.answerAcks(a.to, f.receipts[a.first:a.end], failed)
	}
}

func (f *flight) reset() {
	f.batch.Reset()
	f.sends, f.commits, f.ends, f.pops, f.popped, f.acks = emptied(f.sends), emptied(f.commits), emptied(f.ends), emptied(f.pops), emptied(f.popped), emptied(f.acks)
	f.receipts, f.keys, f.copies, f.bytes = f.receipts[:0], f.keys[:0], 0, 0
	f.stored, f.importance, f.producers = 0, ratelimiter.Low, emptied(f.producers)
}

// emptied is a slice for its next use, which keeps nothing alive.
func emptied[T any](s []T) []T {
	clear(s)
	return s[:0]
}

// memory is about how many bytes it keeps for its next use.
func (f *flight) memory() int {
	const aMsg, aKey = 64, 16
	b := &f.batch
	return cap(b.Records) + cap(b.Commands) + cap(b.Msgs)*aMsg + cap(b.Keys)*aKey + cap(f.keys)
}

// maxSpare is how much memory a Loop keeps for flights to come.
const maxSpare = 8 << 20

// spares are flights that have ended, for the next passes: as many as maxSpare allows.
type spares struct {
	flights []*flight
	bytes   int
}

func (s *spares) put(f *flight) {
	f.reset()
	if size := f.memory(); s.bytes+size <= maxSpare {
		s.flights = append(s.flights, f)
		s.bytes += size
	}
}

// get is nil when there is none.
func (s *spares) get() *flight {
	n := len(s.flights) - 1
	if n < 0 {
		return nil
	}
	f := s.flights[n]
	s.flights[n] = nil
	s.flights = s.flights[:n]
	s.bytes -= f.memory()
	return f
}
