package broker

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// sink is a connection that takes answers as an event loop's does: into memory that it has.
type sink struct {
	call    // for answers that are not expected
	tb      testing.TB
	loop    *Loop
	out     []byte
	answers int
	receipt popping.Receipt
}

func newSink(tb testing.TB, b *Broker) *sink {
	return &sink{tb: tb, loop: b.NewLoop(tb.Context(), Driver{Wake: func() {}, Stuck: func() {}}), receipt: popping.Receipt{Group: []byte("G"), Topic: []byte("T")}}
}

func (s *sink) Refused(_ Reply, why *refusal.Error) { s.tb.Error(why) }
func (s *sink) Done(Reply)                          { s.answers++ }
func (s *sink) Sent(Reply, *sending.Sent)           { s.answers++ }

func (s *sink) Pulled(_ Reply, got *pulling.Pulled) (err error) {
	s.answers++
	s.out, err = got.AppendRecords(s.out[:0])
	return err
}

func (s *sink) Received(_ Reply, got *popping.Popped) (err error) {
	s.answers++
	s.receipt.Time, s.receipt.Invisible, s.receipt.Base, s.receipt.Bits = got.Time, got.Invisible, got.Offsets(0)[0], 1<<got.Count()-1
	s.out, err = got.AppendRecords(s.out[:0], 0)
	return err
}

// pass serves a request n times in one pass.
func (s *sink) pass(n int, serve func(*Loop, Reply)) {
	s.loop.Begin()
	for range n {
		serve(s.loop, Reply{Conn: s})
	}
	s.loop.Submit()
	s.loop.Flush()
}

func anyPull() *pulling.Request {
	return &pulling.Request{Group: []byte("G"), Topic: []byte("T"), Max: 32, Commit: -1, HasExpression: true, Expression: []byte("*")}
}

func TestALoopAnswersInTheSamePassAndAllocatesNothingForARequest(t *testing.T) {
	s, send, pull := newSink(t, benchBroker(t)), benchSend(), anyPull()
	const requests, runs = 256, 4
	sends := func(l *Loop, to Reply) { own := send; l.Send(tester, &own, to) }
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	for s.pass(1, sends); s.loop.inFlight > 0; s.pass(1, sends) { // the goroutine that has stored the group may still hold the tail
		runtime.Gosched()
	}
	for _, serve := range []func(*Loop, Reply){
		sends,
		func(l *Loop, to Reply) { own := *pull; l.Pull(tester, &own, to) },
	} {
		measure := func() float64 {
			s.answers = 0
			defer func() { require.Equal(t, (runs+1)*requests, s.answers) }()
			return testing.AllocsPerRun(runs, func() { s.pass(requests, serve) })
		}
		perPass := min(measure(), measure(), measure()) // other goroutines count too
		require.Less(t, perPass, requests/2.0, "only the entry and the index take some")
	}
}

// BenchmarkLoopSend64 is BenchmarkSend64 with the answers.
func BenchmarkLoopSend64(b *testing.B) {
	s, r := newSink(b, benchBroker(b)), benchSend()
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		if i%64 == 0 {
			s.pass(64, func(l *Loop, to Reply) { l.Send(tester, &r, to) })
		}
	}
}

// BenchmarkPop32 is 32 messages that are sent, received and acknowledged, in a pass each.
func BenchmarkPop32(b *testing.B) {
	s, r := newSink(b, benchBroker(b)), benchSend()
	pop := popping.Request{Group: []byte("G"), Topic: []byte("T"), Max: 32, Invisible: hour}
	b.ReportAllocs()
	for b.Loop() {
		s.pass(32, func(l *Loop, _ Reply) { l.Send(tester, &r, Reply{OneWay: true}) })
		s.pass(1, func(l *Loop, to Reply) { l.Receive(tester, &pop, to) })
		s.pass(1, func(l *Loop, to Reply) { l.Ack(tester, &s.receipt, to) })
	}
}

// BenchmarkBlockingSend is a send of one of 64 goroutines for each processor.
func BenchmarkBlockingSend(b *testing.B) {
	br, r := benchBroker(b), benchSend()
	b.ReportAllocs()
	b.SetParallelism(64)
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if _, err := br.Send(b.Context(), tester, &r); err != nil {
				b.Error(err)
			}
		}
	})
}
