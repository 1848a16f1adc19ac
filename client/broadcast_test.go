package client_test

import (
	"context"
	"errors"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/metaqtest"
)

// groupWith creates the group G with attributes and one retry for each message.
func groupWith(t *testing.T, srv *metaqtest.Server, attributes map[string]string) {
	config := admin.DefaultGroup()
	config.Attributes, config.RetryMaxTimes = attributes, 1
	require.NoError(t, must(quiet(t, srv.Addr()).Admin(within(t))).PutGroup(within(t), "G", config))
}

// reportAndFail is a handler that reports each delivery and fails.
func reportAndFail(got chan<- *client.Delivery) client.Handler {
	return func(_ context.Context, d *client.Delivery) error {
		got <- d
		return errors.New("no")
	}
}

func TestBroadcastRetriesGoToTheMemberThatFailed(t *testing.T) {
	for name, progress := range map[string][]client.ConsumerOption{
		"none": nil, "server": {client.ProgressOnServer()}, "file": {client.ProgressFile(filepath.Join(t.TempDir(), "progress"))},
	} {
		t.Run(name, func(t *testing.T) {
			srv := serverWith(t, 1, "a")
			groupWith(t, srv, map[string]string{"broadcast.retry": "member", "broadcast.progress": "server"})
			opts := []client.ConsumerOption{client.Subscribe("T", ""), client.Broadcast(), client.FromFirst()}
			healthy, seen := consume(t, quiet(t, srv.Addr()), "G", opts...)
			require.Equal(t, "a", string(seen.next(t).Body))
			got := make(chan *client.Delivery, 8)
			must(quiet(t, srv.Addr()).Consumer("G", reportAndFail(got), append(opts, progress...)...))
			require.Eventually(t, func() bool {
				srv.Advance(time.Second)
				return len(srv.Messages("%DLQ%G")) == 1
			}, limit, time.Millisecond)
			require.Len(t, got, 2)
			for attempt := 1; attempt <= 2; attempt++ {
				d := <-got
				require.Equal(t, []any{"a", "T", attempt}, []any{string(d.Body), d.Topic, d.Attempt})
			}
			deal(srv, 1, "b")
			require.Equal(t, "b", string(seen.next(t).Body), "the other member gets no retry")
			require.NoError(t, healthy.Close())
		})
	}
}

func TestBroadcastRetriesSurviveARestartOfTheMember(t *testing.T) {
	srv := serverWith(t, 1, "a")
	groupWith(t, srv, map[string]string{"broadcast.retry": "member", "broadcast.progress": "server"})
	opts := []client.ConsumerOption{client.Subscribe("T", ""), client.Broadcast(), client.FromFirst(), client.ProgressOnServer()}
	first, got := quiet(t, srv.Addr(), client.WithName("cache")), make(chan *client.Delivery, 8)
	must(first.Consumer("G", func(_ context.Context, d *client.Delivery) error { got <- d; return client.Later(time.Hour) }, opts...))
	await(t, got)
	require.NoError(t, first.Close())
	srv.Advance(2 * time.Hour)
	_, seen := consume(t, quiet(t, srv.Addr(), client.WithName("cache")), "G", opts...)
	require.Equal(t, 2, seen.next(t).Attempt)
}

func TestBroadcastFailuresAreDroppedWithoutTheAttribute(t *testing.T) {
	srv := serverWith(t, 1, "a")
	var sentBack atomic.Bool
	c := quiet(t, srv.Addr(), tapped(func(cmd *protocol.Command) {
		sentBack.CompareAndSwap(false, cmd.Code == protocol.ReqConsumerSendMsgBack)
	}))
	got := make(chan *client.Delivery, 8)
	k := must(c.Consumer("G", reportAndFail(got), client.Subscribe("T", ""), client.Broadcast(), client.FromFirst()))
	await(t, got)
	require.NoError(t, k.Ready(within(t)))
	require.Len(t, k.Queues(), 1)
	require.NoError(t, k.Close())
	require.False(t, sentBack.Load())
}

// A server that has just started must not take the pulls of a member that has not committed yet for its progress.
func TestFetchedMessagesAreNoProgressAfterARestartOfTheServer(t *testing.T) {
	srv := serverWith(t, 1, "a")
	groupWith(t, srv, map[string]string{"broadcast.progress": "server"})
	option, pulls := fieldOf(protocol.ReqPullMessage, "queueOffset")
	c := quiet(t, srv.Addr(), option)
	p := puller(t, c, "G", client.Subscribe("T", ""), client.Broadcast(), client.FromFirst(), client.ProgressOnServer(), client.ManualCommit())
	polled(t, p, 1)
	srv.Restart()
	for i, body := range []string{"b", "c"} { // the pull for c shows that the server has served the pull behind b
		deal(srv, 1, body)
		for await(t, pulls) != []string{"2", "3"}[i] {
		}
	}
	srv.Restart() // stores the noted pulls
	offsets := must(must(quiet(t, srv.Addr()).Admin(within(t))).Offsets(within(t), admin.MemberOf("G", c.ID()), "T"))
	require.Zero(t, offsets[0].Committed)
}
