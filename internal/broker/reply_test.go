package broker

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/replies"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// asker is a client that takes replies, or does with them what do says.
type asker struct {
	quiet
	got []*clients.PushedReply
	do  func(ctx context.Context) error
}

func (a *asker) PushReply(ctx context.Context, r *clients.PushedReply) error {
	a.got = append(a.got, r)
	if a.do != nil {
		return a.do(ctx)
	}
	return nil
}

func replyTo(id string) *replies.Request {
	p := message.AppendProperty(nil, message.PropertyRegion, "of somebody else")
	return &replies.Request{Request: sending.Request{
		Topic: []byte(message.ReplyTopic("DefaultCluster")), Body: []byte("x"), MaxReconsume: -1,
		Properties: message.AppendProperty(p, message.PropertyReplyToClient, id),
	}}
}

func openForReplies(t *testing.T) (*Broker, *asker) {
	b, _, err := Open(Options{Shard: shard.Options{FS: vfs.NewMem(), Dir: "a", SegmentBytes: 1 << 20, RingBytes: 1 << 20}, Config: Defaults()})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, b.Close()) })
	a := &asker{}
	b.produce(a, "c", "P")
	return b, a
}

func TestAReplyIsGivenAndStored(t *testing.T) {
	b, a := openForReplies(t)
	done, err := b.replies.Reply(t.Context(), admittedSend, replyTo("c"))
	require.NoError(t, err)
	require.Len(t, done.Positions, 1)
	require.Len(t, a.got, 1)
	region, _ := message.Property(a.got[0].Properties, message.PropertyRegion)
	require.Equal(t, "DefaultRegion", string(region), "the broker's own")
	_, pushed := message.Property(a.got[0].Properties, message.PropertyPushReplyTime)
	require.True(t, pushed)
	_, err = b.Admin(tester).Record(done.Positions[0])
	require.NoError(t, err)
}

// A full disk takes no messages; a reply does not need it.
func TestAReplyIsGivenWhenTheDiskIsFull(t *testing.T) {
	b, a := openForReplies(t)
	b.store.Refusing.Store(&refusal.Error{Reason: refusal.Unavailable, Text: "no room"})
	done, err := b.replies.Reply(t.Context(), admittedSend, replyTo("c"))
	require.NoError(t, err)
	require.Empty(t, done.Positions)
	require.Len(t, a.got, 1)
	r := replyTo("c")
	r.QueueID = 1
	_, err = b.replies.Reply(t.Context(), admittedSend, r)
	require.Equal(t, refusal.InvalidQueue, refusal.Of(err).Reason)
	require.Len(t, a.got, 1)
}

// A reply that is given and cannot be stored is no failure; one that is not given is.
func TestAReplyThatCannotBeStored(t *testing.T) {
	b, a := openForReplies(t)
	require.NoError(t, b.store.Shard.Close())
	done, err := b.replies.Reply(t.Context(), admittedSend, replyTo("c"))
	require.NoError(t, err)
	require.Empty(t, done.Positions)
	a.do = func(context.Context) error { return errors.New("gone") }
	_, err = b.replies.Reply(t.Context(), admittedSend, replyTo("c"))
	require.Equal(t, refusal.ReplyFailed, refusal.Of(err).Reason)
	require.EqualError(t, err, "push reply message to c fail: gone")
}

func TestASilentRequesterIsGivenUp(t *testing.T) {
	b, a := openForReplies(t)
	a.do = func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	_, err := b.replies.Reply(ctx, admittedSend, replyTo("c"))
	require.Equal(t, refusal.ReplyFailed, refusal.Of(err).Reason)
	require.EqualError(t, err, "push reply message to c fail: it has not answered in time")
}

func TestReplyLimits(t *testing.T) {
	b, _ := openForReplies(t)
	conf := *b.Config()
	conf.MaxReplies, conf.MaxMessageBytes = 2, 10
	b.Configure(conf)
	var running sync.WaitGroup
	hold := make(chan struct{})
	begin := func(size int) error {
		running.Add(1)
		err := b.callbacks.Go(b.Config(), size, func() {
			<-hold
			running.Done()
		})
		if err != nil {
			running.Done()
		}
		return err
	}
	require.NoError(t, begin(1000), "one is taken whatever its size")
	require.ErrorContains(t, begin(1), "max-message-bytes")
	close(hold)
	running.Wait()
	require.Eventually(t, func() bool { return b.Gauges().Replies == 0 }, time.Minute, time.Millisecond)
	hold = make(chan struct{})
	require.NoError(t, begin(80))
	require.NoError(t, begin(80))
	err := begin(0)
	require.Equal(t, refusal.Busy, refusal.Of(err).Reason)
	require.ErrorContains(t, err, "max-replies")
	close(hold)
	b.callbacks.Close()
	require.Equal(t, refusal.Unavailable, refusal.Of(begin(1)).Reason)
}
