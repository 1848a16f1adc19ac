package ops_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// mix is what clients of all sorts have asked for and been told while the server was killed again and again.
type mix struct {
	t *testing.T

	mu     sync.Mutex // guards the following
	fates  map[string]*fate
	faults []string
	counts map[string]int
}

// fate is what has to become of a message.
type fate struct {
	want      int   // copies that there have to be, as far as somebody was told
	asked     int   // how often it was sent: the sender repeats what was not answered, and then there may be so many copies
	notBefore int64 // ms
}

// unsure is the number of copies of what nobody was told: none or one.
const unsure = -1

func (m *mix) fault(format string, args ...any) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.faults) < 20 {
		m.faults = append(m.faults, fmt.Sprintf(format, args...))
	}
}

func (m *mix) count(what string, n int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.counts[what] += n
}

// change changes the fate of a message under the lock; a new one is unsure.
func (m *mix) change(name string, f func(*fate)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.fates[name] == nil {
		m.fates[name] = &fate{want: unsure}
	}
	f(m.fates[name])
}

func (m *mix) set(name string, want int) { m.change(name, func(f *fate) { f.want = want }) }

// worker does errands of one kind, one after the other.
type worker struct {
	*mix
	id    int
	rng   *rand.Rand
	do    func(*worker, *client) error
	n     int // errands so far
	deals []*deal
}

// ask sends a request; an error says that the server is gone.
func (w *mix) ask(c *client, cmd *protocol.Command) (*protocol.Command, error) {
	ctx, cancel := context.WithTimeout(w.t.Context(), limit)
	defer cancel()
	return c.Call(ctx, cmd)
}

// send sends a message that has to be accepted.
func (w *worker) send(c *client, topic string, queue int32, name, properties string, flag int32) (r protocol.SendMessageResponse, err error) {
	w.change(name, func(f *fate) { f.asked++ })
	a, err := w.ask(c, sendCommand(topic, queue, []byte(name), func(h *protocol.SendMessageRequest) {
		h.Properties, h.SysFlag = &protocol.Field{Value: []byte("UNIQ_KEY\x01" + name + "\x02" + properties)}, flag
	}))
	if err != nil {
		return r, err
	}
	if a.Code != protocol.RespSuccess {
		w.fault("%s: %d %s", name, a.Code, a.Remark)
	}
	return r, r.Decode(&a.Ext)
}

// ordered sends the next message of a key when the one before is safe.
func ordered(w *worker, c *client) error {
	name := fmt.Sprintf("ordered-%d-%d", w.id, w.n+1)
	if _, err := w.send(c, "ordered", int32(w.id%4), name, "", 0); err != nil {
		return err
	}
	w.n++
	w.set(name, 1)
	return nil
}

// delayed sends a message for later, and recalls some.
func delayed(w *worker, c *client) error {
	w.n++
	name, delay := fmt.Sprintf("delayed-%d-%d", w.id, w.n), int64(w.rng.IntN(1500))
	property := fmt.Sprintf("%s\x01%d\x02", message.PropertyTimerDelayMs, delay)
	due := time.Now().UnixMilli() + delay
	switch w.rng.IntN(3) {
	case 0:
		property = fmt.Sprintf("%s\x01%d\x02", message.PropertyTimerDeliverMs, due)
	case 1:
		due += 1000 - delay
		property = message.PropertyDelayLevel + "\x011\x02"
	}
	w.change(name, func(f *fate) { f.notBefore = due })
	r, err := w.send(c, "delayed", int32(w.rng.IntN(4)), name, property, 0)
	if err != nil {
		return err
	}
	w.set(name, 1)
	if len(r.RecallHandle) == 0 || w.rng.IntN(3) > 0 {
		return nil
	}
	w.set(name, unsure)
	recall := request(protocol.ReqRecallMessage, nil)
	(&protocol.RecallMessageRequest{ProducerGroup: "ops", Topic: "delayed", RecallHandle: string(r.RecallHandle)}).Encode(&recall.Ext)
	a, err := w.ask(c, recall)
	switch {
	case err != nil:
		return err
	case a.Code == protocol.RespSuccess:
		w.set(name, 0)
		w.count("recalled", 1)
	case a.Code == protocol.RespIllegalOperation && time.Now().UnixMilli() >= due: // too late
		w.set(name, 1)
	default:
		w.fault("recall %s: %d %s", name, a.Code, a.Remark)
	}
	return nil
}

// deal is a transaction whose half message is stored.
type deal struct {
	name   string
	at     message.Position
	offset int64
	want   int32 // commit or rollback
}

// transact begins a transaction, or decides one that was begun, perhaps before the server was killed. Then it tries to change its mind.
func transact(w *worker, c *client) error {
	if len(w.deals) < 8 {
		return w.half(c)
	}
	i := w.rng.IntN(len(w.deals))
	d := w.deals[i]
	w.set(d.name, unsure)
	a, err := w.ask(c, d.end(d.want))
	if err != nil {
		return err // it is decided again
	}
	w.deals[i] = w.deals[0]
	w.deals = w.deals[1:]
	copies, other := 1, int32(message.FlagTransactionRollback)
	if d.want == other {
		copies, other = 0, message.FlagTransactionCommit
	}
	if a.Code != protocol.RespSuccess {
		w.fault("decide %s: %d %s", d.name, a.Code, a.Remark)
	}
	w.set(d.name, copies)
	w.count("decided", 1)
	if w.rng.IntN(4) == 0 {
		if a, err = w.ask(c, d.end(other)); err == nil && a.Code != protocol.RespIllegalOperation {
			w.fault("%s was decided, and then differently: %d %s", d.name, a.Code, a.Remark)
		}
	}
	return err
}

func (w *worker) half(c *client) error {
	w.n++
	d := &deal{name: fmt.Sprintf("transaction-%d-%d", w.id, w.n), want: message.FlagTransactionCommit}
	if w.rng.IntN(3) == 0 {
		d.want = message.FlagTransactionRollback
	}
	w.set(d.name, 0) // as long as nobody decides
	r, err := w.send(c, "transactions", int32(w.rng.IntN(4)), d.name, "TRAN_MSG\x01true\x02PGROUP\x01ops\x02", message.FlagTransactionPrepared)
	if err != nil {
		return err
	}
	d.offset = r.QueueOffset
	_, d.at, err = message.ParseOffsetID(string(r.MsgId))
	w.deals = append(w.deals, d)
	return err
}

func (d *deal) end(how int32) *protocol.Command {
	c := request(protocol.ReqEndTransaction, nil)
	(&protocol.EndTransactionRequest{
		ProducerGroup: "ops", TranStateTableOffset: d.offset, CommitLogOffset: int64(d.at), CommitOrRollback: how, FromTransactionCheck: true, MsgId: []byte(d.name), TransactionId: []byte(d.name),
	}).Encode(&c.Ext)
	return c
}

// tried sends a message that its consumers have trouble with.
func tried(w *worker, c *client) error {
	w.n++
	name := fmt.Sprintf("tried-%d-%d", w.id, w.n)
	_, err := w.send(c, "tried", 0, name, "", 0)
	if err == nil {
		w.set(name, 1)
	}
	return err
}

// rounds is how often the server is killed.
func rounds(t *testing.T) (n int) {
	t.Helper()
	n = 4
	if text := os.Getenv("METAQ_OPS_ROUNDS"); text != "" {
		_, err := fmt.Sscan(text, &n)
		require.NoError(t, err)
	}
	return n
}

// The server is killed again and again under ordered, delayed, recalled, transactional, retried and popped messages. What somebody was told is so:
// nothing is lost, no decision is reversed, nothing comes before its time, and there are no duplicates but for what was not answered.
func TestNothingThatWasToldIsUndoneByKill(t *testing.T) {
	t.Parallel()
	rng, dir := seed(t), t.TempDir()
	m := &mix{t: t, fates: map[string]*fate{}, counts: map[string]int{}}
	var workers []*worker
	for id := range 20 {
		do := []func(*worker, *client) error{ordered, delayed, transact, tried, popped}[id%5]
		workers = append(workers, &worker{mix: m, id: id, rng: rand.New(rand.NewPCG(rng.Uint64(), 0)), do: do})
	}
	group, poppers := newTries(m), &pops{mix: m, told: map[string]*poppedMessage{}}
	for range 3 {
		poppers.workers = append(poppers.workers, &worker{mix: m, rng: rand.New(rand.NewPCG(rng.Uint64(), 0))})
	}
	serve := func() *server {
		durability := []string{"sync", "async"}[rng.IntN(2)]
		return start(t, dir, "--durability", durability, "--set", "checkpoint-bytes=1MiB", "--set", "segment-bytes=1MiB", "--set", "max-message-bytes=256KiB",
			"--set", "message-delay-levels=1s 1s 1s 1s 1s")
	}
	for range rounds(t) {
		s := serve()
		var busy sync.WaitGroup
		for _, w := range workers {
			c := s.dial()
			busy.Go(func() {
				for w.do(w, c) == nil {
				}
			})
		}
		c := s.dial()
		busy.Go(func() { group.consume(c) })
		poppers.begin(c)
		poppers.consume(s, &busy)
		pause(t.Context(), time.Duration(50+rng.IntN(400))*time.Millisecond)
		s.kill()
		busy.Wait()
	}
	s := serve()
	group.finish(s)
	poppers.finish(s)
	c := s.dial()
	m.check(c)
	group.check(c)
	poppers.check(c)
	t.Logf("%d rounds: %v", rounds(t), m.counts)
	for _, fault := range m.faults {
		t.Error(fault)
	}
	s.stop()
}

// check holds what is there against what was told.
func (m *mix) check(c *client) {
	copies := map[string]int{}
	last := map[int]int{} // by key: number of the ordered message that came last
	for _, topic := range []string{"ordered", "delayed", "transactions", "tried", "popped"} {
		for queue := range int32(4) {
			for _, r := range c.records(topic, queue) {
				name := string(r.Body)
				f := m.fates[name]
				if f == nil || !strings.HasPrefix(name, strings.TrimSuffix(topic, "s")) {
					m.fault("%q in %s: nobody sent that", name, topic)
					continue
				}
				copies[name]++
				if r.StoreTime < f.notBefore {
					m.fault("%s came %d ms before its time", name, f.notBefore-r.StoreTime)
				}
				if topic == "ordered" {
					var key, n int
					_, err := fmt.Sscanf(name, "ordered-%d-%d", &key, &n)
					require.NoError(m.t, err)
					if n != last[key]+1 && n != last[key] {
						m.fault("key %d: message %d came after %d", key, n, last[key])
					}
					last[key] = n
				}
			}
		}
	}
	for name, f := range m.fates {
		n := copies[name]
		if f.want == unsure && n > 1 || f.want == 0 && n > 0 || f.want == 1 && (n < 1 || n > f.asked) {
			m.fault("%s: %d copies, its client was told %d", name, n, f.want)
		}
		kind, _, _ := strings.Cut(name, "-")
		m.counts[kind]++
		if n > 1 {
			m.counts[kind+" stored again by a sender that had no answer"] += n - 1
		}
		if f.want == unsure {
			m.counts[kind+" without an answer"]++
		}
	}
}
