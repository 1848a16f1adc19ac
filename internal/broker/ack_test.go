package broker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// leased is a broker whose group G has popped the only message of T for an hour.
type leased struct {
	*Broker
	t       *testing.T
	receipt popping.Receipt
}

func newLeased(t *testing.T) *leased {
	b, send := benchBroker(t), benchSend()
	b.mustSend(t, &send)
	p := b.testPass()
	p.Begin(passBatch())
	got, err := p.pop.Pop(p.b.admittedRead(), &popping.Request{Group: []byte("G"), Topic: []byte("T"), Max: 1, Invisible: hour})
	batch := p.finish()
	require.NoError(t, err)
	require.NoError(t, b.store.Shard.Do(t.Context(), batch))
	return &leased{b, t, popping.Receipt{Group: []byte("G"), Topic: []byte("T"), Time: got.Time, Invisible: hour, Bits: 1}}
}

func (l *leased) ack(p *testPass) (popping.Acked, error) {
	a, _, err := p.pop.Ack(&l.receipt)
	return a, err
}

func (l *leased) extend(p *testPass) (popping.Acked, error) {
	return p.pop.Hide(&l.receipt, 3*hour)
}

// check serves requests in one pass. submit stores it, and says which of them are late.
func (l *leased) check(requests ...func(*leased, *testPass) (popping.Acked, error)) (submit func() (late []bool)) {
	p := l.testPass()
	p.Begin(&shard.Batch{})
	var receipts []popping.Acked
	for _, request := range requests {
		a, err := request(l, p)
		a.Void = err != nil && refusal.Of(err).Reason == refusal.BadReceipt
		receipts = append(receipts, a)
	}
	batch := p.finish()
	return func() (late []bool) {
		batch.Done = func(*shard.Batch) { l.popping.CompleteBatch(batch, nil, receipts) }
		if !batch.Empty() {
			require.NoError(l.t, l.store.Shard.Do(l.t.Context(), batch))
		}
		for _, a := range receipts {
			late = append(late, a.Void)
		}
		return late
	}
}

// A request is checked (c) and stored (s); the time ends (e) and the message is returned (r). These are all their orders.
func TestWhatComesAsTheTimeEndsCountsOrIsLate(t *testing.T) {
	for name, request := range map[string]func(*leased, *testPass) (popping.Acked, error){"ack": (*leased).ack, "extend": (*leased).extend} {
		for _, order := range []string{"cser", "cesr", "cers", "ecsr", "ecrs", "ercs"} {
			t.Run(name+" "+order, func(t *testing.T) {
				l := newLeased(t)
				var submit func() []bool
				var late bool
				for _, step := range order {
					switch step {
					case 'c':
						submit = l.check(request)
					case 's':
						late = submit()[0]
					case 'e':
						require.NoError(t, l.store.Do(t.Context(), &entry.EndPops{Before: l.receipt.Time + hour + 1}))
					case 'r':
						require.NoError(t, l.popping.Tend(t.Context()))
					}
				}
				_, again := l.store.Topic(message.PopRetryTopicV2("G", "T"))
				require.Equal(t, order != "cser", again)
				require.Equal(t, again, late)
				require.Equal(t, name == "ack" && !late, l.Stats.PopAcks.Load() == 1)
			})
		}
	}
}

func TestAnAckCountsThoughAChangeBehindItIsLate(t *testing.T) {
	l := newLeased(t)
	require.Equal(t, []bool{false, true}, l.check((*leased).ack, (*leased).extend)())
	require.Zero(t, l.pops.Len())
	require.Equal(t, []bool{false}, l.check((*leased).ack)(), "a repeat")
}

func TestAReceiptIsGoodThoughTheClockWasSetBack(t *testing.T) {
	l := newLeased(t)
	earlier := l.receipt.Time - 1000
	require.NoError(t, l.store.Do(t.Context(), &entry.HidePop{Group: "G", Topic: "T", Was: l.receipt.Time, Time: earlier, Invisible: hour}))
	l.receipt.Time = earlier
	require.Equal(t, []bool{false}, l.check((*leased).ack)())
	require.Zero(t, l.pops.Len())
}
