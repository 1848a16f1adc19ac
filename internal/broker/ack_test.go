package broker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/entry"
	"github.com/metaqio/metaq/internal/shard"
	"github.com/metaqio/metaq/message"
)

// leased is a broker whose group G has popped the only message of T for an hour.
type leased struct {
	*Broker
	t       *testing.T
	receipt AckRequest
}

func newLeased(t *testing.T) *leased {
	b, send := benchBroker(t), benchSend()
	require.NoError(t, b.sendInternal(t.Context(), &send))
	p := b.coldPass()
	p.Begin(passBatch())
	got, err := p.Pop(&PopRequest{Group: []byte("G"), Topic: []byte("T"), Max: 1, Invisible: hour})
	batch, _ := p.Finish()
	require.NoError(t, err)
	require.NoError(t, b.shard.Do(t.Context(), batch))
	return &leased{b, t, AckRequest{Group: []byte("G"), Topic: []byte("T"), Time: got.Time, Invisible: hour, Bits: 1}}
}

func (l *leased) ack(p *Pass) (Receipts, error) {
	a, _, err := p.Ack(&l.receipt)
	return a, err
}

func (l *leased) extend(p *Pass) (Receipts, error) {
	a, _, err := p.Hide(&HideRequest{AckRequest: l.receipt, For: 3 * hour})
	return a, err
}

// check serves requests in one pass. store stores it, and says which of them are late.
func (l *leased) check(requests ...func(*leased, *Pass) (Receipts, error)) (store func() (late []bool)) {
	p := l.coldPass()
	p.Begin(&shard.Batch{})
	var receipts []Receipts
	for _, request := range requests {
		a, err := request(l, p)
		a.Void = err != nil && AsError(err).Reason == BadReceipt
		receipts = append(receipts, a)
	}
	batch, full := p.Finish()
	return func() (late []bool) {
		if batch.Done = func(*shard.Batch) { l.Landed(batch, nil, receipts) }; full {
			require.NoError(l.t, l.shard.Do(l.t.Context(), batch))
		}
		for _, a := range receipts {
			late = append(late, a.Void)
		}
		return late
	}
}

// A request is checked (c) and stored (s); the time ends (e) and the message is returned (r). These are all their orders.
func TestWhatComesAsTheTimeEndsCountsOrIsLate(t *testing.T) {
	for name, request := range map[string]func(*leased, *Pass) (Receipts, error){"ack": (*leased).ack, "extend": (*leased).extend} {
		for _, order := range []string{"cser", "cesr", "cers", "ecsr", "ecrs", "ercs"} {
			t.Run(name+" "+order, func(t *testing.T) {
				l := newLeased(t)
				var store func() []bool
				var late bool
				for _, step := range order {
					switch step {
					case 'c':
						store = l.check(request)
					case 's':
						late = store()[0]
					case 'e':
						require.NoError(t, l.do(t.Context(), &entry.EndPops{Before: l.receipt.Time + hour + 1}))
					case 'r':
						require.NoError(t, l.returnPops(t.Context()))
					}
				}
				_, again := l.Topic(message.PopRetryTopicV2("G", "T"))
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
	require.NoError(t, l.do(t.Context(), &entry.HidePop{Group: "G", Topic: "T", Was: l.receipt.Time, Time: earlier, Invisible: hour}))
	l.receipt.Time = earlier
	require.Equal(t, []bool{false}, l.check((*leased).ack)())
	require.Zero(t, l.pops.Len())
}
