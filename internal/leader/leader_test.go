package leader

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// control is the broker of all tests. It is opened outside their bubbles.
var control *broker.Broker

func TestMain(m *testing.M) {
	var err error
	control, _, err = broker.Open(broker.Options{
		Shard: shard.Options{FS: vfs.NewMem(), Dir: "shard", RingBytes: 4 << 20, SegmentBytes: 4 << 20, Durability: shard.Async}, Config: broker.Defaults(),
	})
	if err != nil {
		panic(err)
	}
	goleak.VerifyTestMain(m, goleak.IgnoreCurrent())
}

// pair is a node that calls, and the node that it takes for the leader.
type pair struct {
	near, far *Router
	dials     atomic.Int32
	frozen    atomic.Bool // new streams lead to a node that reads and never answers
	resets    atomic.Int32
	streams   chan net.Conn

	mu      sync.Mutex
	leader  broker.Leader
	changed chan struct{}
}

// resettable counts the connections that are told to discard unsent data.
type resettable struct {
	net.Conn
	resets *atomic.Int32
}

func (c resettable) SetLinger(int) error {
	c.resets.Add(1)
	return nil
}

var onShard = Target{Shard: "broker-a"}

func newPair(t testing.TB) *pair {
	p := &pair{streams: make(chan net.Conn, 1024), changed: make(chan struct{})}
	p.elect(2, control.Leader().Term)
	p.far = New(Options{Control: control, Cluster: &Cluster{Borrow: func(string) (*broker.Broker, func()) { return control, func() {} }}})
	p.near = New(Options{Control: control, Cluster: &Cluster{
		Leader: func(string) broker.Leader { p.mu.Lock(); defer p.mu.Unlock(); return p.leader },
		Dial: func(context.Context, uint64) (net.Conn, error) {
			p.dials.Add(1)
			near, far := net.Pipe()
			p.streams <- far
			if p.frozen.Load() {
				go io.Copy(io.Discard, far)
			} else {
				go p.far.Accept(far)
			}
			return resettable{near, &p.resets}, nil
		},
	}})
	t.Cleanup(func() { p.near.Close(); p.far.Close() })
	return p
}

func (p *pair) elect(id, term uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.changed)
	p.changed = make(chan struct{})
	p.leader = broker.Leader{ID: id, Term: term, Changed: p.changed}
}

func bubble(t *testing.T, f func(*testing.T, *pair)) {
	synctest.Test(t, func(t *testing.T) { f(t, newPair(t)) })
}

type values struct {
	Text    string
	Bytes   []byte
	Zero    *int32
	Empty   []string
	Missing []string
	At      time.Time
	Who     broker.Identity
}

var echo = Op[values, values]{Name: "echo"}

func serveEcho(_ context.Context, s Shard, v values) (values, error) {
	v.Who = s.Caller.Identity
	return v, nil
}

func TestValuesAndTheIdentityArriveWholeOverOneConnection(t *testing.T) {
	bubble(t, func(t *testing.T, p *pair) {
		Handle(p.far, echo, serveEcho)
		who := broker.Identity{Protocol: "http", User: "u", Role: "operator", Token: "t", Addr: netip.MustParseAddrPort("[::1]:7")}
		in := values{Text: "\xff", Bytes: bytes.Repeat([]byte{0}, 1<<20), Zero: new(int32), Empty: []string{}, At: time.Unix(1, 2).UTC(), Who: who}
		outs, errs := Each(make([]int, 20), func(int) (values, error) {
			return echo.Call(t.Context(), p.near, Target{Shard: "broker-a", Identity: who}, in)
		})
		require.NoError(t, errors.Join(errs...))
		require.Equal(t, in, outs[19])
		require.EqualValues(t, 1, p.dials.Load())
	})
}

func TestRefusalsPanicsAndUnknownOperationsAreAnswered(t *testing.T) {
	bubble(t, func(t *testing.T, p *pair) {
		why := &refusal.Error{Reason: refusal.Busy, Text: "text", Limit: "1", Setting: "max-x", Next: "next"}
		op := Op[bool, bool]{Name: "fail"}
		Handle(p.far, op, func(_ context.Context, _ Shard, crash bool) (bool, error) {
			if crash {
				panic("test")
			}
			return false, why
		})
		_, err := op.Call(t.Context(), p.near, onShard, true)
		require.EqualError(t, err, errPanic.Error())
		_, err = op.Call(t.Context(), p.near, onShard, false)
		require.Equal(t, why, err)
		_, err = echo.Call(t.Context(), p.near, onShard, values{})
		require.Equal(t, refusal.Unsupported, refusal.Of(err).Reason)
	})
}

func TestACallWaitsOutAnElectionButNotAnOutage(t *testing.T) {
	bubble(t, func(t *testing.T, p *pair) {
		Handle(p.far, echo, serveEcho)
		call := func() (time.Duration, error) {
			began := time.Now()
			_, err := echo.Call(t.Context(), p.near, onShard, values{})
			return time.Since(began).Round(time.Second), err
		}
		p.elect(0, 0)
		time.AfterFunc(3*time.Second, func() { p.elect(2, control.Leader().Term) })
		took, err := call()
		require.NoError(t, err)
		require.Equal(t, 3*time.Second, took)
		p.elect(0, 0)
		for _, want := range []time.Duration{electionTime, 0} {
			took, err = call()
			require.True(t, refusal.NotExecuted(err), err)
			require.Equal(t, want, took)
		}
		p.elect(2, control.Leader().Term)
		_, err = call()
		require.NoError(t, err)
	})
}

func TestARequestOfAnotherTermIsNotExecuted(t *testing.T) {
	bubble(t, func(t *testing.T, p *pair) {
		Handle(p.far, echo, func(context.Context, Shard, values) (values, error) { panic("executed") })
		p.elect(2, control.Leader().Term+1)
		_, err := echo.Call(t.Context(), p.near, onShard, values{})
		require.True(t, refusal.NotExecuted(err), err)
	})
}

func TestOnlyARepeatableOperationRunsAgainAfterABrokenConnection(t *testing.T) {
	for _, repeatable := range []bool{false, true} {
		bubble(t, func(t *testing.T, p *pair) {
			var runs atomic.Int32
			op := Op[int, int32]{Name: "count", Repeatable: repeatable}
			Handle(p.far, op, func(context.Context, Shard, int) (int32, error) {
				if runs.Add(1) == 1 {
					(<-p.streams).Close()
				}
				return runs.Load(), nil
			})
			out, err := op.Call(t.Context(), p.near, onShard, 0)
			require.Equal(t, !repeatable, refusal.OutcomeUnknown(err), err)
			require.Equal(t, map[bool]int32{true: 2}[repeatable], out)
		})
	}
}

func TestAnOperationCanTellALostCallerFromOneThatCancels(t *testing.T) {
	for _, lost := range []bool{false, true} {
		bubble(t, func(t *testing.T, p *pair) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			op, causes := Op[int, int]{Name: "wait"}, make(chan error, 1)
			Handle(p.far, op, func(ctx context.Context, _ Shard, _ int) (int, error) {
				if lost {
					(<-p.streams).Close()
				} else {
					cancel()
				}
				<-ctx.Done()
				causes <- context.Cause(ctx)
				return 0, nil
			})
			_, _ = op.Call(ctx, p.near, onShard, 0)
			require.Equal(t, lost, errors.Is(<-causes, broker.ErrCallerLost))
		})
	}
}

func TestAFrozenLeaderIsGivenUpWithItsConnection(t *testing.T) {
	bubble(t, func(t *testing.T, p *pair) {
		Handle(p.far, echo, serveEcho)
		p.frozen.Store(true)
		time.AfterFunc(time.Second, func() { p.elect(0, 0) })
		began := time.Now()
		_, err := Op[values, values]{Name: echo.Name, Repeatable: true}.Call(t.Context(), p.near, onShard, values{})
		require.True(t, refusal.OutcomeUnknown(err), "a later attempt that is not sent does not make it certain: %v", err)
		require.Equal(t, time.Second+deposedTime+electionTime, time.Since(began).Round(time.Second))
		<-time.After(silenceTime)
		p.frozen.Store(false)
		p.elect(2, control.Leader().Term)
		_, err = echo.Call(t.Context(), p.near, onShard, values{})
		require.NoError(t, err)
		require.EqualValues(t, 1, p.resets.Load(), "the abandoned call must not arrive later")
	})
}

func TestAnOperationThatOutlastsItsCallHasAnUnknownOutcome(t *testing.T) {
	bubble(t, func(t *testing.T, p *pair) {
		single := New(Options{Control: control})
		defer single.Close()
		stall := func(ctx context.Context, _ Shard, v values) (values, error) {
			<-ctx.Done()
			return v, ctx.Err()
		}
		Handle(single, echo, stall)
		Handle(p.far, echo, stall)
		for _, caller := range []*Router{single, p.near} {
			_, err := echo.Call(t.Context(), caller, Target{Shard: single.Control()}, values{})
			require.True(t, refusal.OutcomeUnknown(err), "%v", err)
			require.ErrorIs(t, err, context.DeadlineExceeded)
			require.Equal(t, refusal.Of(err).Text, err.Error())
		}
	})
}

func TestAnInterruptEndsTheCallsThatWait(t *testing.T) {
	for name, hold := range map[string]func(*pair){"for a leader": func(p *pair) { p.elect(0, 0) }, "for an answer": func(p *pair) { p.frozen.Store(true) }} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, p *pair) {
				Handle(p.far, echo, serveEcho)
				hold(p)
				time.AfterFunc(time.Second, p.near.Interrupt)
				began := time.Now()
				_, err := Op[values, values]{Name: echo.Name, Repeatable: true}.Call(t.Context(), p.near, onShard, values{})
				require.Error(t, err)
				require.Equal(t, time.Second, time.Since(began).Round(time.Second))
			})
		})
	}
}

func TestAnOperationAsksItsCallerAndEndsWithTheCall(t *testing.T) {
	bubble(t, func(t *testing.T, p *pair) {
		op, heard := Op[int, int]{Name: "ask"}, make(chan int, 2)
		Handle(p.far, op, func(ctx context.Context, s Shard, n int) (int, error) {
			n, err := Ask[int](ctx, s.Callback, n)
			heard <- n
			<-ctx.Done()
			close(heard)
			return 0, err
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := op.Call(ctx, p.near, Target{Shard: "broker-a", Callback: NewCallback(func(_ context.Context, n int) (int, error) { return 2 * n, nil })}, 21)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Equal(t, 42, <-heard)
		require.Zero(t, <-heard)
		<-time.After(2 * silenceTime)
		_, err = echo.Call(t.Context(), p.near, onShard, values{})
		require.Equal(t, refusal.Unsupported, refusal.Of(err).Reason)
		require.EqualValues(t, 1, p.dials.Load(), "a node that answers keeps its connection")
	})
}

func FuzzFrames(f *testing.F) {
	call, _ := encodeFrame(kindCall, 1, &request{header: header{Op: echo.Name, Target: onShard}}, values{Text: "x"})
	question, _ := encodeFrame(kindCall, 2, &request{Parent: 1}, 0)
	refused, _ := encodeFrame(kindRefusal, 1, &refusal.Error{Reason: 200})
	for _, seed := range [][]byte{call, question, refused} {
		f.Add(seed[4], seed[headBytes:])
	}
	p := newPair(f)
	Handle(p.far, echo, serveEcho)
	f.Fuzz(func(t *testing.T, kind byte, payload []byte) {
		c, in := p.far.newConn(nil), frame{frameKind(kind), 1, payload}
		defer c.close(nil)
		_, err := c.execute(t.Context(), in)
		require.NotErrorIs(t, err, errPanic)
		if err = decodeAnswer(in, new(values)); err != nil {
			require.Less(t, int(refusal.Of(err).Reason), refusal.Reasons)
		}
	})
}

func BenchmarkCall(b *testing.B) {
	p, in := newPair(b), values{Bytes: make([]byte, 1024)}
	Handle(p.far, echo, serveEcho)
	b.ReportAllocs()
	b.SetParallelism(32)
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if _, err := echo.Call(b.Context(), p.near, onShard, in); err != nil {
				b.Error(err)
			}
		}
	})
}
