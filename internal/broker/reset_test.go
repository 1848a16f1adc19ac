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

	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// The member has not heard of the reset, although its seek names the same offset and follows it in the log.
func TestASeekDoesNotEndAResetThatWaitsForTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, stall := openOnStallingDisk(t)
		defer func() { require.NoError(t, b.Close()) }()
		member := &Caller{Identity: tester.Identity, Host: tester.Host, Peer: quiet{}}
		c := &clients.Consumer{Group: "G", Type: "CONSUME_PASSIVELY", Model: clients.Clustering, Subscriptions: []clients.Subscription{{Topic: "T"}}}
		require.NoError(t, b.Heartbeat(t.Context(), member, &clients.Heartbeat{ClientID: "member", Consumers: []*clients.Consumer{c}}))
		send := benchSend()
		send.QueueID = 0
		b.mustSend(t, &send)
		commit := func(offset message.QueueOffset) {
			_, err := b.Commit(t.Context(), member, &pulling.CommitRequest{Group: []byte("G"), Topic: []byte("T"), Offset: offset})
			require.NoError(t, err)
		}
		commit(1)

		resume := stall()
		var calls sync.WaitGroup
		calls.Go(func() {
			require.NoError(t, b.pulling.Reset(t.Context(), &entry.ResetOffsets{Group: "G", Topic: "T", Items: []entry.QueueAt{{}}, Pending: true}))
		})
		synctest.Wait()
		calls.Go(func() { commit(0) })
		synctest.Wait()
		resume()
		calls.Wait()
		b.mustSend(t, &send) // all before it is applied then
		b.Shard().RLock()
		defer b.Shard().RUnlock()
		require.True(t, b.store.Offsets.Of([]byte("G"), []byte("T")).Pending(0))
	})
}

func TestAnOrderedRedeliveryDoesNotUndoAResetThatWaitsForTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, stall := openOnStallingDisk(t)
		defer func() { require.NoError(t, b.Close()) }()
		send := benchSend()
		send.QueueID = 0
		b.mustSend(t, &send)
		b.mustSend(t, &send)
		receive := func() []Delivery {
			got, err := b.Receive(t.Context(), tester, &popping.Request{
				Group: []byte("G"), Topic: []byte("T"), Max: 32, Invisible: 60_000, Order: true, Attempt: []byte("repeated"),
			})
			require.NoError(t, err)
			return got.Messages
		}
		require.NoError(t, b.Ack(t.Context(), tester, receive()[0].Receipt))

		resume := stall()
		var calls sync.WaitGroup
		calls.Go(func() {
			require.NoError(t, b.pulling.Reset(t.Context(), &entry.ResetOffsets{Group: "G", Topic: "T", Items: []entry.QueueAt{{}}, Pending: true}))
		})
		synctest.Wait()
		calls.Go(func() { receive() })
		synctest.Wait()
		resume()
		calls.Wait()
		require.Len(t, receive(), 2)
	})
}

func TestAResetWaitsForTheHoldsOnItsOwnOffsets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _ := openOnStallingDisk(t)
		defer func() { require.NoError(t, b.Close()) }()
		reset := func(group string) error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			return b.pulling.Reset(ctx, &entry.ResetOffsets{Group: group, Topic: "T", Items: []entry.QueueAt{{}}, Pending: true})
		}
		tx := b.store.Begin()
		release := tx.BlockResets("G", "T")
		tx.Unlock()
		require.NoError(t, reset("other"))
		require.ErrorIs(t, reset("G"), context.DeadlineExceeded)
		require.False(t, b.store.Resetting("G", "T"))
		time.AfterFunc(time.Millisecond, release)
		require.NoError(t, reset("G"))
	})
}

// openOnStallingDisk opens a broker with the topic T. Writes to its log wait from stall until resume.
func openOnStallingDisk(t *testing.T) (_ *Broker, stall func() (resume func())) {
	var stalled atomic.Bool
	disk := make(chan struct{})
	b := openOn(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && strings.HasSuffix(op.Path, ".log") && stalled.Load() {
			<-disk
		}
		return nil
	})))
	require.NoError(t, b.Admin(tester).PutTopic(t.Context(), entry.Topic{Name: "T", ReadQueues: 4, WriteQueues: 4, Perm: 6}))
	return b, func() func() {
		stalled.Store(true)
		return func() { close(disk) }
	}
}
