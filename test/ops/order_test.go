package ops_test

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/message"
)

const (
	orderKeys    = 100
	orderMembers = 8
	orderLease   = time.Second
)

// spell is how long a test goes on that looks for what happens seldom: a few seconds, or what METAQ_OPS_DURATION says.
func spell(t *testing.T) time.Duration {
	t.Helper()
	text := os.Getenv("METAQ_OPS_DURATION")
	if text == "" {
		return 6 * time.Second
	}
	d, err := time.ParseDuration(text)
	require.NoError(t, err)
	return d
}

// seed is the seed of what a test does at random: a new one each time, or what METAQ_OPS_SEED says.
func seed(t *testing.T) *rand.Rand {
	t.Helper()
	s := rand.Uint64()
	if text := os.Getenv("METAQ_OPS_SEED"); text != "" {
		_, err := fmt.Sscan(text, &s)
		require.NoError(t, err)
	}
	t.Logf("METAQ_OPS_SEED=%d", s)
	return rand.New(rand.NewPCG(s, 0))
}

// sink is where members do their work: it takes what is told in time, as a store does that fences its writers, and checks the order.
type sink struct {
	mu       sync.Mutex // guards the following
	server   int        // pid; what was done for another one comes too late
	queues   [orderQueues]sunk
	last     [orderKeys]int // number of the last message of each key that was done
	sent     [orderKeys]int // of the last one that was acknowledged
	arrived  chan struct{}  // has a message when something was done
	faults   []string
	done     int
	again    int // done before: its owner had no time to commit
	twice    int // stored twice: the sender was not told of the first
	late     int
	trespass int
	tenures  int
}

// sunk is what was done of a queue.
type sunk struct {
	tenure string
	over   map[string]bool // tenures that were followed by another one
	at     int64           // offset that is done next in this tenure
	end    int64           // offset that was never done
}

func (s *sink) fault(format string, args ...any) {
	if len(s.faults) < 20 {
		s.faults = append(s.faults, fmt.Sprintf(format, args...))
	}
}

// take takes what a member says, and answers whether that is in time.
func (s *sink) take(gone bool, line string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if line == "trespass" {
		s.trespass++
		return true
	}
	var tenure string
	var server, queue, key, n int
	var deadline, offset int64
	if _, err := fmt.Sscanf(line, "did %s %d %d %d %d %d %d", &tenure, &server, &deadline, &queue, &offset, &key, &n); err != nil {
		s.fault("%s", line)
		return true
	}
	if gone || server != s.server || time.Now().UnixNano() >= deadline {
		s.late++
		return false
	}
	q := &s.queues[queue]
	if tenure != q.tenure {
		if q.over[tenure] {
			s.fault("queue %d had two owners: %s came back after %s", queue, tenure, q.tenure)
		}
		q.over[q.tenure] = true
		q.tenure, q.at = tenure, min(offset, q.end)
		s.tenures++
	}
	if offset != q.at {
		s.fault("queue %d: %s did offset %d when %d was next", queue, tenure, offset, q.at)
	}
	q.at = offset + 1
	switch {
	case offset < q.end:
		s.again++
	case n == s.last[key]+1:
		s.last[key] = n
		s.done++
	case n == s.last[key]:
		s.twice++
	default:
		s.fault("key %d: message %d came after %d", key, n, s.last[key])
	}
	q.end = max(q.end, q.at)
	select {
	case s.arrived <- struct{}{}:
	default:
	}
	return true
}

// caughtUp says whether all acknowledged messages are done.
func (s *sink) caughtUp() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, n := range s.sent {
		if s.last[key] < n {
			return false
		}
	}
	return true
}

// hasSentPoison reports whether some key has had a message that always fails. On a busy machine that takes longer than the spell.
func (s *sink) hasSentPoison() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Max(s.sent[:]) >= firstPoison
}

// memberProcess is a running member.
type memberProcess struct {
	*child
	mu   sync.Mutex // guards gone
	gone bool       // what it says from now on does not count
}

func (s *sink) startMember(t *testing.T, ready, id string) *memberProcess {
	t.Helper()
	p := &memberProcess{}
	p.child = again(t, func(c *child, line string) {
		p.mu.Lock()
		defer p.mu.Unlock()
		answer := "late\n"
		if s.take(p.gone, line) {
			answer = "ok\n"
		}
		_, _ = io.WriteString(c.in, answer) // it may be gone
	}, "member", id, ready, orderLease.String())
	return p
}

// kill ends a member without a chance to do anything.
func (p *memberProcess) kill() {
	p.mu.Lock()
	p.gone = true
	p.mu.Unlock()
	p.child.kill()
}

// produce sends the messages of a key one after the other, each until it is acknowledged.
func (s *sink) produce(ctx context.Context, ready string, key int) {
	var conn *remoting.Client
	for n := 1; ctx.Err() == nil; {
		if conn == nil || conn.Err() != nil {
			addrs, _, err := readReady(ready)
			if err == nil {
				conn, err = remoting.Dial(ctx, addrs["broker"], remoting.ClientOptions{Timeout: limit})
			}
			if err != nil {
				conn = nil
				pause(ctx, 20*time.Millisecond)
				continue
			}
			defer conn.Close()
		}
		a, err := conn.Call(ctx, sendCommand(orderTopic, int32(key%orderQueues), fmt.Append(nil, key, " ", n)))
		if err == nil && a.Code == protocol.RespSuccess {
			s.mu.Lock()
			s.sent[key] = n
			s.mu.Unlock()
			n++
		}
		pause(ctx, 200*time.Millisecond)
	}
}

// disorder is what happens to the members and to the server.
type disorder struct {
	t       *testing.T
	rng     *rand.Rand
	sink    *sink
	dir     string
	server  *server
	members []*memberProcess
	started int
	did     map[string]int
	resume  sync.WaitGroup
}

func (d *disorder) begin(i int) {
	d.started++
	d.members[i] = d.sink.startMember(d.t, d.server.readyFile(), fmt.Sprint("m", d.started))
}

func (d *disorder) serve() {
	d.server = start(d.t, d.dir, "--set", "lock-lease="+orderLease.String(), "--set", "default-topic-queues="+fmt.Sprint(orderQueues))
	d.sink.mu.Lock()
	d.sink.server = d.server.pid
	d.sink.mu.Unlock()
}

// step does one thing.
func (d *disorder) step() {
	i := d.rng.IntN(len(d.members))
	m := d.members[i]
	what := "pause"
	switch n := d.rng.IntN(20); {
	case n < 6:
		what = "kill"
		m.kill()
		d.begin(i)
	case n < 9:
		what = "leave"
		require.NoError(d.t, m.cmd.Process.Signal(syscall.SIGCONT))
		require.NoError(d.t, m.cmd.Process.Signal(syscall.SIGTERM))
		d.begin(i)
	case n < 11:
		d.sink.mu.Lock()
		d.sink.server = 0 // it takes nothing that is done for a server on its way out
		d.sink.mu.Unlock()
		what = "restart"
		if n == 9 {
			what = "crash"
			d.server.kill()
		} else {
			d.server.stop()
		}
		d.serve()
	default:
		require.NoError(d.t, m.cmd.Process.Signal(syscall.SIGSTOP))
		long := orderLease/2 + time.Duration(d.rng.Int64N(int64(2*orderLease)))
		d.resume.Go(func() {
			<-time.After(long)
			_ = m.cmd.Process.Signal(syscall.SIGCONT) // it may have been killed
		})
	}
	d.did[what]++
}

// The messages of a hundred keys are consumed in order by eight processes that are killed, paused for longer than their locks last, leave and
// join at random, while the server is killed and restarted. Nothing is lost, no key's order is broken, and no queue has two owners.
func TestOrderHoldsWhateverHappensToConsumers(t *testing.T) {
	t.Parallel()
	duration := spell(t)
	d := &disorder{t: t, rng: seed(t), dir: t.TempDir(), members: make([]*memberProcess, orderMembers), did: map[string]int{}}
	s := &sink{arrived: make(chan struct{}, 1)}
	for q := range s.queues {
		s.queues[q].over = map[string]bool{}
	}
	d.sink = s
	d.serve()
	ready := d.server.readyFile()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var producers sync.WaitGroup
	for key := range orderKeys {
		producers.Go(func() { s.produce(ctx, ready, key) })
	}
	for i := range d.members {
		d.begin(i)
	}
	for end := time.Now().Add(duration); time.Now().Before(end) || !s.hasSentPoison(); {
		pause(ctx, 100*time.Millisecond+time.Duration(d.rng.IntN(700))*time.Millisecond)
		d.step()
	}
	d.resume.Wait()
	stop()
	producers.Wait()
	for late := time.After(limit); !s.caughtUp(); {
		select {
		case <-s.arrived:
		case <-late:
			s.fault("not all messages were consumed: sent %v, done %v", s.sent, s.last)
			clear(s.sent[:])
		}
	}
	for _, m := range d.members {
		m.kill()
	}
	t.Logf("%v: %d messages done, %d again after a change of owner, %d stored twice; %d tenures, %d times too late, %d trespasses; %v",
		duration, s.done, s.again, s.twice, s.tenures, s.late, s.trespass, d.did)
	for _, fault := range s.faults {
		t.Error(fault)
	}
	d.checkDead()
	d.server.stop()
}

// checkDead checks that what always fails is among the dead letters, and nothing else is, or waits for a retry.
func (d *disorder) checkDead() {
	t := d.t
	c := d.server.dial()
	dead := map[string]int{}
	for _, b := range c.read(message.DLQTopic(orderGroup), 0) {
		dead[b]++
	}
	t.Logf("%d dead letters", len(dead))
	for key, last := range d.sink.last {
		for n := 1; n <= last; n++ {
			body := fmt.Sprint(key, " ", n)
			require.Equal(t, failsAlways(n), dead[body] > 0, body)
			delete(dead, body)
		}
	}
	for body := range dead { // buried, but its consumer was killed before it could say so
		var key, n int
		_, err := fmt.Sscan(body, &key, &n)
		require.NoError(t, err)
		require.True(t, failsAlways(n), body)
	}
	a := c.call(pullCommand(message.RetryTopic(orderGroup), 0, 0, 0))
	require.EqualValues(t, protocol.RespPullNotFound, a.Code, "the retry topic of a group that consumes in order is empty: %s", a.Remark)
}
