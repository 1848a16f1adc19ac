package broker

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

func work(r *popping.Request) { r.ByMessageGroup, r.WorkQueue = false, true }

func (f *fifoRig) receipts(bodies string) (list []popping.Receipt) {
	for body := range strings.FieldsSeq(bodies) {
		list = append(list, f.last[body].Receipt)
	}
	return list
}

func (f *fifoRig) requeue(bodies string) {
	f.t.Helper()
	require.NoError(f.t, f.b.Requeue(f.t.Context(), tester, f.receipts(bodies)...))
}

func (f *fifoRig) expectDepth(ready, leased int) {
	f.t.Helper()
	got, err := f.b.Depth(tester, "G", "T")
	require.NoError(f.t, err)
	require.Equal(f.t, popping.Depth{Ready: int64(ready), Leased: int64(leased)}, got)
}

func (f *fifoRig) purge(want int) {
	f.t.Helper()
	got, err := f.b.PurgeReady(f.t.Context(), tester, "G", "T")
	require.NoError(f.t, err)
	require.EqualValues(f.t, want, got)
}

func (f *fifoRig) retryOften() {
	g := entry.DefaultGroup("G")
	g.RetryMaxTimes = 1000
	require.NoError(f.t, f.b.Admin(tester).PutGroup(f.t.Context(), g))
}

func TestARequeuedMessageKeepsItsPlaceAndBlocksNoOther(t *testing.T) {
	f := newFIFO(t)
	f.produce("a1 a2 a3 a4 a5 a6")
	f.expect("a1 a2", work, push, atMost(2))
	f.expect("a3 a4", work, atMost(2))
	f.expectDepth(2, 4)
	f.requeue("a4 a1")
	f.requeue("a1") // a repeated request counts no further attempt
	require.NoError(t, f.b.Release(t.Context(), tester, f.receipts("a2")...))
	f.expectDepth(5, 1)
	f.expect("a1'", work)
	f.expect("a2", work)
	f.expect("a4'", work)
	f.expect("a5 a6", work)
	f.ack("a2 a3 a4 a5 a6")
	f.expire()
	f.expect("a1''", work)
	f.requeue("a1")
	f.expectDepth(0, 0)
	dead, _, _ := f.b.store.Lag("nobody", message.DLQTopic("G"))
	require.EqualValues(t, 1, dead, "the group retries twice")
}

func TestTheMessagesOfALostReceiveAreNoFirstDeliveriesAnyMore(t *testing.T) {
	for cause, again := range map[error]string{context.Canceled: "a1", ErrCallerLost: "a1'"} {
		f := newFIFO(t)
		f.produce("a1")
		r := fifoRequest(work)
		got, err := f.b.Receive(t.Context(), tester, r)
		require.NoError(t, err)
		ctx, cancel := context.WithCancelCause(t.Context())
		cancel(cause)
		f.b.releaseCancelled(ctx, r, &got)
		f.expect(again, work)
	}
}

func TestAPurgeSparesLeasedMessages(t *testing.T) {
	f := newFIFO(t)
	f.purge(0)
	f.produce("a1 a2 a3 a4 a5")
	f.expect("a1 a2 a3", work, atMost(3))
	f.requeue("a2")
	f.purge(3)
	f.crash(rand.New(rand.NewPCG(1, 1)))
	f.expectDepth(0, 2)
	f.produce("a6")
	f.requeue("a3")
	f.expect("a3'", work)
	f.expect("a6", work)

	require.NoError(t, f.b.store.Do(t.Context(), &entry.ResetOffsets{Group: "G", Topic: "T", Items: []entry.QueueAt{{}}, Pending: true}))
	f.purge(6)
	f.expect("", work)
}

func TestAWorkQueueNeedsItsNamesAndTakesNoFilter(t *testing.T) {
	f := newFIFO(t)
	_, err := f.b.PurgeReady(t.Context(), tester, "G", "missing")
	require.Equal(t, refusal.TopicNotFound, refusal.Of(err).Reason)
	_, err = f.b.Depth(tester, "missing", "T")
	require.Equal(t, refusal.GroupNotFound, refusal.Of(err).Reason)
	for _, wrong := range []fifoOption{tags("1"), attemptID("x"), atMost(popping.MaxWorkQueuePop + 1), func(r *popping.Request) { r.Order = true }} {
		_, err = f.b.Receive(t.Context(), tester, fifoRequest(work, wrong))
		require.Equal(t, refusal.InvalidParameter, refusal.Of(err).Reason)
	}
}

func TestAWaitingPopOfAWorkQueueGetsARequeuedMessage(t *testing.T) {
	f := newFIFO(t)
	f.produce("a1")
	f.expect("a1", work)
	answer := f.wait(work)
	f.requeue("a1")
	require.Equal(t, "a1'", f.note(answer()))
}

func TestAWorkQueueDeliversByPriority(t *testing.T) {
	f := newFIFO(t)
	require.NoError(t, f.b.Admin(tester).PutTopic(t.Context(), entry.Topic{
		Name: "P", ReadQueues: 3, WriteQueues: 3, Perm: 6, Attributes: map[string]string{"+" + sending.AttributeMessageType: sending.TypePriority},
	}))
	produce := func(bodies string) {
		for body := range strings.FieldsSeq(bodies) {
			r := benchSend()
			r.Topic, r.Body, r.Properties = []byte("P"), []byte(body), message.AppendProperty(nil, message.PropertyPriority, body[1:])
			f.b.mustSend(t, &r)
		}
	}
	ofP := func(r *popping.Request) { r.Topic = []byte("P") }
	produce("a0 b2 c1 d2 e0")
	f.expect("b2 d2 c1", work, ofP, atMost(3))
	f.requeue("b2 c1")
	produce("f2 g1")
	f.expect("b2'", work, ofP)
	f.expect("f2 c1'", work, ofP)
	f.expect("g1 a0 e0", work, ofP)
}

// workModel is a work queue in memory. It has the attempts of each message by its number.
type workModel struct {
	ready, leased map[int]int32
	receipts      map[int]popping.Receipt
}

// settle removes some leased messages, and returns their receipts.
func (m *workModel) settle(rng *rand.Rand, then func(number int, attempts int32)) (receipts []popping.Receipt) {
	for _, number := range slices.Sorted(maps.Keys(m.leased)) {
		if rng.IntN(2) == 0 {
			receipts = append(receipts, m.receipts[number])
			then(number, m.leased[number])
			delete(m.leased, number)
		}
	}
	return receipts
}

func (m *workModel) receive(f *fifoRig, limit int32) {
	got := Received{More: true}
	for len(got.Messages) == 0 && got.More {
		var err error
		got, err = f.b.Receive(f.t.Context(), tester, fifoRequest(work, atMost(limit)))
		require.NoError(f.t, err)
	}
	want := slices.Sorted(maps.Keys(m.ready))
	require.Equal(f.t, len(want) > 0, len(got.Messages) > 0)
	require.LessOrEqual(f.t, len(got.Messages), int(limit))
	for i, d := range got.Messages {
		number := want[i]
		require.Equal(f.t, strconv.Itoa(number), strings.TrimSpace(string(d.Record.Body)))
		require.Equal(f.t, m.ready[number], d.Attempts)
		m.leased[number], m.receipts[number] = d.Attempts, d.Receipt
		delete(m.ready, number)
	}
}

func TestAWorkQueueFollowsItsModel(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			f, rng := newFIFO(t), rand.New(rand.NewPCG(seed, 0))
			f.retryOften()
			m, sent := workModel{map[int]int32{}, map[int]int32{}, map[int]popping.Receipt{}}, 0
			for range 300 {
				switch step := rng.IntN(40); {
				case step < 10:
					for range rng.IntN(30) {
						r := benchSend()
						r.Body = fmt.Appendf(nil, "%-*d", []int{1, 1, 1, 40_000}[rng.IntN(4)], sent) // large ones fill answers, and leave the memory
						f.b.mustSend(t, &r)
						m.ready[sent], sent = 0, sent+1
					}
				case step < 26:
					m.receive(f, 1+rng.Int32N(1<<rng.IntN(9)))
				case step < 31:
					require.NoError(t, f.b.Ack(t.Context(), tester, m.settle(rng, func(int, int32) {})...))
				case step < 35:
					require.NoError(t, f.b.Requeue(t.Context(), tester, m.settle(rng, func(n int, attempts int32) { m.ready[n] = attempts + 1 })...))
				case step < 37:
					require.NoError(t, f.b.Release(t.Context(), tester, m.settle(rng, func(n int, attempts int32) { m.ready[n] = attempts })...))
				case step < 38:
					f.purge(len(m.ready))
					clear(m.ready)
				case step < 39:
					f.expire()
					for n, attempts := range m.leased {
						m.ready[n] = attempts + 1
					}
					clear(m.leased)
				default:
					f.b.store.Shard.CheckpointNow()
					f.restart(rng)
				}
				f.expectDepth(len(m.ready), len(m.leased))
			}
		})
	}
}

func TestCompetingConsumersOfAWorkQueueFinishEachMessageOnce(t *testing.T) {
	const total = 2000
	f := newFIFO(t)
	f.retryOften()
	for i := range total {
		f.produce(fmt.Sprint("a", i))
	}
	finished, failures := make([][]string, 4), make([]error, 4)
	var consumers sync.WaitGroup
	for i := range finished {
		consumers.Go(func() { finished[i], failures[i] = f.drainWorkQueue() })
	}
	consumers.Wait()
	require.Equal(t, make([]error, 4), failures)
	all := slices.Sorted(slices.Values(slices.Concat(finished...)))
	require.Len(t, all, total)
	require.Len(t, slices.Compact(all), total)
}

// The clock stands still, so each new lease has the time of the old receipt.
func TestARequeueInSeveralEntriesEndsNoLaterLease(t *testing.T) {
	const total = 100
	f := newFIFO(t)
	for range total {
		r := benchSend()
		r.Body = make([]byte, 100_000)
		f.b.mustSend(t, &r)
	}
	receiveAll := func() (receipts []popping.Receipt, attempts int32) {
		for len(receipts) < total {
			got, err := f.b.Receive(t.Context(), tester, fifoRequest(work))
			require.NoError(t, err)
			for _, d := range got.Messages {
				receipts, attempts = append(receipts, d.Receipt), max(attempts, d.Attempts)
			}
		}
		return receipts, attempts
	}
	first, _ := receiveAll()
	requeued := make(chan error, 1)
	go func() { requeued <- f.b.Requeue(t.Context(), tester, first...) }()
	_, attempts := receiveAll()
	require.NoError(t, <-requeued)
	require.EqualValues(t, 1, attempts)
	f.expectDepth(0, total)
}

// drainWorkQueue requeues some first deliveries, and acknowledges the others. It returns their bodies.
func (f *fifoRig) drainWorkQueue() (bodies []string, err error) {
	for depth := (popping.Depth{Ready: 1}); depth.Ready > 0 && err == nil; depth, err = f.b.Depth(tester, "G", "T") {
		got, err := f.b.Receive(f.t.Context(), tester, fifoRequest(work, atMost(7)))
		for i := 0; i < len(got.Messages) && err == nil; i++ {
			if d := &got.Messages[i]; d.Attempts == 0 && d.Record.QueueOffset%5 == 0 {
				err = f.b.Requeue(f.t.Context(), tester, d.Receipt)
			} else {
				bodies, err = append(bodies, string(d.Record.Body)), f.b.Ack(f.t.Context(), tester, d.Receipt)
			}
		}
		if err != nil {
			return nil, err
		}
	}
	return bodies, err
}

func TestAPeekOfAWorkQueueLooksBehindAbortedRecords(t *testing.T) {
	f := newFIFO(t)
	topic, _ := f.b.store.Topic("T")
	for producer := range int64(2) {
		txn := entry.ProducerTransaction{Producer: producer + 1, Serial: 1, ID: fmt.Sprint("job-", producer)}
		_, err := f.b.Append(t.Context(), tester, &AppendRequest{
			QueueRef: QueueRef{Topic: "T", TopicID: topic.ID}, Members: message.AppendBatchMember(nil, 0, []byte("aborted"), nil), BornTimes: []int64{1},
			Sequence: &Sequence{Producer: txn.Producer}, Transaction: &txn,
		})
		require.NoError(t, err)
		_, err = f.b.EndProducerTransaction(t.Context(), &EndRequest{EndProducerTransaction: entry.EndProducerTransaction{Producer: txn.Producer, Serial: txn.Serial}})
		require.NoError(t, err)
	}
	peek := func() Received {
		got, err := f.b.Receive(t.Context(), tester, fifoRequest(work, atMost(1), func(r *popping.Request) { r.Only = popping.Peek }))
		require.NoError(t, err)
		return got
	}
	require.Equal(t, Received{}, peek())
	f.produce("a1 a2")
	require.Equal(t, "a1", f.note(peek()))
}
