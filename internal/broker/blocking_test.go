package broker

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// withdrawals are the ways in which group G loses its right to read queue 1 of topic T.
var withdrawals = map[string]struct {
	do   func(context.Context, *Broker) error
	text string
}{
	"the topic is forbidden to the group": {
		func(ctx context.Context, b *Broker) error { return b.Admin(tester).ForbidTopic(ctx, "G", "T", true) }, "is forbidden for topic",
	},
	"the group is switched off": {
		func(ctx context.Context, b *Broker) error {
			return b.Admin(tester).PutGroup(ctx, entry.Group{Name: "G"})
		}, "no permission",
	},
	"the topic is write-only": {func(ctx context.Context, b *Broker) error {
		return b.Admin(tester).PutTopic(ctx, entry.Topic{Name: "T", ReadQueues: 4, WriteQueues: 4, Perm: config.PermWrite})
	}, "the topic[T] pulling message is forbidden"},
	"the queue is not read any more": {func(ctx context.Context, b *Broker) error {
		return b.Admin(tester).PutTopic(ctx, entry.Topic{Name: "T", ReadQueues: 1, WriteQueues: 4, Perm: config.PermReadWrite})
	}, "queueId[1] is illegal"},
	"the broker is write-only": {func(_ context.Context, b *Broker) error {
		c := *b.Config()
		c.Permission = config.PermWrite
		b.Configure(c)
		return nil
	}, "the broker[broker-a] pulling message is forbidden"},
}

func TestAPullThatWaitsForMessagesIsCheckedAgain(t *testing.T) {
	for name, w := range withdrawals {
		t.Run(name, func(t *testing.T) {
			b, send, pull := benchBroker(t), benchSend(), anyPull()
			send.QueueID, pull.QueueID, pull.Suspend = 1, 1, time.Hour
			answer := b.parkPull(t, tester, pull)
			require.NoError(t, w.do(t.Context(), b))
			b.mustSend(t, &send)
			_, err := answer()
			require.ErrorContains(t, err, w.text)
		})
	}
}

// pullSlowly has something happen when a pull from the disk has chosen its message, and waits for the disk.
func pullSlowly(t *testing.T, meanwhile func(*Broker)) (got *pulling.Pulled, err error) {
	var slow atomic.Bool
	disk := make(chan struct{})
	b := openOn(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt && strings.HasSuffix(op.Path, ".log") && slow.CompareAndSwap(true, false) {
			<-disk
		}
		return nil
	})))
	t.Cleanup(func() { require.NoError(t, b.Close()) })
	require.NoError(t, b.Admin(tester).PutTopic(t.Context(), entry.Topic{Name: "T", ReadQueues: 4, WriteQueues: 4, Perm: 6}))
	require.NoError(t, b.Admin(tester).PutGroup(t.Context(), entry.DefaultGroup("G")))
	send, pull := benchSend(), anyPull()
	send.QueueID, pull.QueueID, pull.Client = 1, 1, &clients.Client{ID: "slow"}
	b.mustSend(t, &send)
	for send.QueueID = 0; b.Shard().Log().Tail() < 2<<20; { // until the ring has lost the message
		b.mustSend(t, &send)
	}
	slow.Store(true)
	var reading sync.WaitGroup
	reading.Go(func() { got, err = b.pulling.Pull(t.Context(), b.admittedRead(), pull, nil) })
	synctest.Wait()
	require.False(t, slow.Load(), "it waits for the disk")
	meanwhile(b)
	close(disk)
	reading.Wait()
	return got, err
}

func TestAPullThatWaitsForTheDiskIsCheckedAgain(t *testing.T) {
	for name, w := range withdrawals {
		synctest.Test(t, func(t *testing.T) {
			_, err := pullSlowly(t, func(b *Broker) { require.NoError(t, w.do(t.Context(), b)) })
			require.ErrorContains(t, err, w.text, name)
		})
	}
	for holder, messages := range map[string]int{"slow": 1, "other": 0} {
		synctest.Test(t, func(t *testing.T) {
			got, err := pullSlowly(t, func(b *Broker) {
				_, err := b.Lock(t.Context(), tester, "G", holder, []clients.QueueID{{Topic: "T", Queue: 1}})
				require.NoError(t, err)
			})
			require.NoError(t, err)
			require.Equal(t, messages, got.Count, "%s has the lock", holder)
			require.EqualValues(t, messages, got.Next)
		})
	}
}

func TestACallThatWaitsEndsWithItsContextOrTheBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, pull := openOn(t, vfs.NewMem()), anyPull()
		require.NoError(t, sendTo(b, "T"))
		pull.Offset, pull.Suspend = 1, time.Hour
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, _, err := b.Pull(ctx, tester, pull)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Zero(t, b.Gauges().Waiting)

		send := benchSend()
		_, err = b.Send(ctx, tester, &send)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.EqualValues(t, 1, b.end("T", 0), "a call whose context has ended does nothing")

		answer := b.parkPull(t, tester, pull)
		require.NoError(t, b.Close())
		_, err = answer()
		require.Equal(t, refusal.Unavailable, refusal.Of(err).Reason)
		require.ErrorIs(t, b.Ack(t.Context(), tester), errClosed)
	})
}

func TestTheLogNamesTheCaller(t *testing.T) {
	b := benchBroker(t)
	c := &Caller{Identity: Identity{Protocol: admission.Classic, Addr: tester.Addr}, Peer: quiet{}}
	require.Equal(t, "10.0.0.1:5000", c.Actor())
	require.NoError(t, b.Heartbeat(t.Context(), c, &clients.Heartbeat{ClientID: "c"}))
	require.Equal(t, "c at 10.0.0.1:5000", c.Actor())
	require.Equal(t, "test (10.0.0.1:5000)", tester.Actor())
	require.Equal(t, "embedded", (&Caller{Identity: Identity{Protocol: "embedded"}}).Actor())
	require.ErrorContains(t, b.Heartbeat(t.Context(), tester, &clients.Heartbeat{ClientID: "c"}), "can speak first")
}
