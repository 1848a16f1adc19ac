package broker

import (
	"context"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// testContext is a context that ends with the test, or before.
func testContext(t *testing.T) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.Background())
	t.Cleanup(cancel)
	return ctx, cancel
}

// hour is one in ms.
const hour = int64(time.Hour / time.Millisecond)

var tester = &Caller{Identity: Identity{Protocol: admission.Classic, User: "test", Addr: netip.MustParseAddrPort("10.0.0.1:5000")}, Host: netip.MustParseAddrPort("10.0.0.2:10911")}

// admittedSend lets a test call the features below Loop.
var admittedSend, _ = admission.CheckSend(new(admission.State), nil, &tester.Identity, new(admission.Load))

// admittedRead is admittedSend for reads.
func (b *Broker) admittedRead() admission.AdmittedRead {
	admitted, _ := admission.CheckRead(&admission.State{Gates: &b.store.Gates}, &tester.Identity, nil, nil)
	return admitted
}

// testPass is a pass whose batches are the test's, so that it can store them when it likes.
type testPass struct {
	pass
	b *Broker
}

func (b *Broker) testPass() *testPass { return &testPass{b.newPass(), b} }

func (p *testPass) Begin(batch *shard.Batch) { p.begin(batch) }

// End submits the batch, and says whether there was anything in it.
func (p *testPass) End() bool {
	batch := p.finish()
	if batch.Empty() {
		return false
	}
	p.b.Shard().Submit(batch)
	return true
}

// store is End for a test that looks at the outcome: End does not wait for it if another goroutine still holds the tail.
func (p *testPass) store(t *testing.T) error {
	batch := p.finish()
	require.False(t, batch.Empty())
	return p.b.Shard().Do(t.Context(), batch)
}

func (b *Broker) mustSend(t testing.TB, r *sending.Request) sending.Sent {
	t.Helper()
	sent, err := b.Send(t.Context(), tester, r)
	require.NoError(t, err)
	return sent
}

// parkPull returns when a pull waits; answer waits for its end.
func (b *Broker) parkPull(t *testing.T, c *Caller, r *pulling.Request) (answer func() (pulling.Result, error)) {
	var res pulling.Result
	ended := make(chan error, 1)
	go func() {
		var err error
		res, _, err = b.Pull(t.Context(), c, r)
		ended <- err
	}()
	require.Eventually(t, func() bool { return b.polls.Len() == 1 }, time.Minute, time.Millisecond)
	return func() (pulling.Result, error) {
		err := <-ended
		return res, err
	}
}
