package broker

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/timers"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// An entry stays in flight when its writer stops waiting. Until its outcome is known, nobody may decide the same message again.

// stallingBroker has the topic T, and a disk whose writes hang from stall until resume. It is for a synctest bubble.
func stallingBroker(t *testing.T) (b *Broker, stall, resume func()) {
	var stalled atomic.Bool
	resumed := make(chan struct{})
	disk := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if stalled.Load() && (op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileWriteAt) {
			<-resumed
		}
		return nil
	}))
	b, _, err := Open(Options{Shard: shard.Options{FS: disk, Dir: "shard", SegmentBytes: 1 << 20, RingBytes: 1 << 20}, Config: Defaults()})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, b.Close()) })
	require.NoError(t, b.Admin(tester).PutTopic(t.Context(), entry.Topic{Name: "T", ReadQueues: 1, WriteQueues: 1, Perm: 6}))
	return b, func() { stalled.Store(true) }, func() { close(resumed); synctest.Wait() }
}

func TestAStopDuringARecallDeliversNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, stall, resume := stallingBroker(t)
		r := benchSend()
		r.Properties = []byte("TIMER_DELAY_MS\x01100\x02UNIQ_KEY\x01K\x02")
		handle := string(b.mustSend(t, &r).Handle)
		<-time.After(time.Second)
		recalled := make(chan error)
		go func() {
			_, err := b.delays.Recall(t.Context(), &timers.RecallRequest{Topic: "T", Handle: handle}, "")
			recalled <- err
		}()
		synctest.Wait()

		stall()
		ctx, stop := context.WithTimeout(t.Context(), time.Second)
		defer stop()
		require.NoError(t, b.delays.Run(ctx))
		resume()
		require.ErrorIs(t, <-recalled, context.DeadlineExceeded)
		require.Zero(t, b.Gauges().Timers)
		require.Zero(t, b.end("T", 0))
	})
}

func TestADeadLetterThatOutlastsItsRequestIsStoredOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, stall, resume := stallingBroker(t)
		b.mustSend(t, new(benchSend()))
		b.mustSend(t, new(benchSend()))
		got, err := b.Receive(t.Context(), tester, &popping.Request{Group: []byte("G"), Topic: []byte("T"), Max: 2, Invisible: hour})
		require.NoError(t, err)
		require.NoError(t, b.popping.DeadLetter(t.Context(), got.Messages[0].Receipt)) // creates the topic

		stall()
		first := b.popping.DeadLetter(t.Context(), got.Messages[1].Receipt)
		time.AfterFunc(time.Second, resume)
		require.NoError(t, b.popping.DeadLetter(t.Context(), got.Messages[1].Receipt))
		require.ErrorIs(t, first, context.DeadlineExceeded)
		require.EqualValues(t, 2, b.end(message.DLQTopic("G"), 0))
	})
}

func TestARecallThatOutlastsItsTimeHasAnUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, stall, resume := stallingBroker(t)
		r := benchSend()
		r.Properties = []byte("TIMER_DELAY_SEC\x013600\x02UNIQ_KEY\x01K\x02")
		request := &timers.RecallRequest{Topic: "T", Handle: string(b.mustSend(t, &r).Handle)}
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go func() { _ = b.delays.Run(ctx) }()
		synctest.Wait()
		stall()
		_, err := b.Recall(t.Context(), tester, request)
		resume()
		require.True(t, refusal.OutcomeUnknown(err), "%v", err)
		synctest.Wait()
		_, err = b.Recall(t.Context(), tester, request)
		require.ErrorContains(t, err, "recalled before")
	})
}
