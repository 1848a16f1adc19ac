package client_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/metaqtest"
)

func TestEveryFailedSendTellsItsCauseAndWhetherItMayHaveArrived(t *testing.T) {
	t.Parallel()
	srv := serverWith(t, 1)
	c := quiet(t, srv.Addr())
	p := producer(t, c, client.Retries(0), always(client.Commit))
	lingering := producer(t, c, client.Retries(0), client.ProducerGroup("L"), client.Linger(time.Millisecond, 1<<10))
	errOf := func(_ any, err error) error { return err }
	for _, tc := range []struct {
		fault     metaqtest.Fault
		cause     error
		uncertain bool
	}{
		{metaqtest.Fault{Code: protocol.RespSystemBusy}, client.ErrBusy, false},
		{metaqtest.Fault{Code: protocol.RespNoPermission}, client.ErrDenied, false},
		{metaqtest.Fault{Code: protocol.RespTopicNotExist}, client.ErrNoTopic, false},
		{metaqtest.Fault{Code: protocol.RespSubscriptionGroupNotExist}, client.ErrNoGroup, false},
		{metaqtest.Fault{Code: protocol.RespInvalidParameter}, client.ErrNoQueue, false},
		{metaqtest.Fault{Code: protocol.RespMessageIllegal}, client.ErrInvalid, false},
		{metaqtest.Fault{Code: protocol.RespRequestCodeNotSupported}, errors.ErrUnsupported, false},
		{metaqtest.Fault{Code: protocol.RespServiceNotAvailable, Remark: "the disk is full"}, client.ErrUnavailable, false},
		{metaqtest.Fault{Code: protocol.RespServiceNotAvailable, Remark: "shutting down"}, client.ErrUnavailable, true},
		{metaqtest.Fault{Code: protocol.RespSystemError}, client.ErrRefused, true},
		{metaqtest.Fault{Reset: true}, client.ErrUnavailable, true},
	} {
		tc.fault.Request = metaqtest.Send
		remove, ctx := srv.Inject(tc.fault), within(t)
		for i, err := range []error{
			errOf(p.Send(ctx, toT("x"))), await(t, sending(p, toT("x"))), errOf(lingering.Send(ctx, toT("x"))), errOf(p.Request(ctx, toT("x"))),
			errOf(p.SendBatch(ctx, []*client.Message{toT("x"), toT("y")})),
			errOf(p.SendInTransaction(ctx, toT("x"), func(context.Context, string) error { return nil })),
		} {
			require.ErrorIs(t, err, tc.cause, "way %d", i)
			require.Equal(t, tc.uncertain, errors.Is(err, client.ErrUncertain), "way %d: %v", i, err)
			require.NotErrorIs(t, err, client.ErrClosed)
			require.NotErrorIs(t, err, client.ErrTooLarge)
		}
		remove()
	}
}

func TestAnEarlierAttemptMayHaveArrived(t *testing.T) {
	srv := serverWith(t, 1)
	srv.Inject(metaqtest.Fault{Request: metaqtest.Send, Times: 1, Reset: true})
	srv.Inject(metaqtest.Fault{Request: metaqtest.Send, Code: protocol.RespNoPermission})
	p := producer(t, quiet(t, srv.Addr()))
	_, err := p.Send(within(t), toT("x"))
	require.ErrorIs(t, err, client.ErrDenied)
	require.ErrorIs(t, err, client.ErrUncertain)
	_, err = p.Send(within(t), toT("y"))
	require.NotErrorIs(t, err, client.ErrUncertain)
}

func TestWhatIsTooLargeIsNotRetriedAndCostsNoOtherMessage(t *testing.T) {
	srv := serverWith(t, 1)
	c := quiet(t, srv.Addr())
	p := producer(t, c, client.Linger(time.Hour, 1<<20))
	for limit, m := range map[string]*client.Message{ // the server refuses the first, for it has to add properties for the delay
		"32767":   {Topic: "T", Delay: time.Hour, Tag: strings.Repeat("x", 32_680)},
		"4194304": {Topic: "T", Properties: map[string]string{"p": strings.Repeat("x", 5<<20)}},
	} {
		good, bad := sending(p, toT("good")), sending(p, m)
		require.NoError(t, p.Flush(within(t)))
		require.NoError(t, <-good)
		err := <-bad
		require.ErrorIs(t, err, client.ErrTooLarge)
		require.ErrorIs(t, err, client.ErrInvalid)
		require.ErrorContains(t, err, limit)
	}
	require.Equal(t, client.Stats{Sent: 2, Unsent: 1}, c.Stats())
	require.Equal(t, []string{"good", "good"}, bodiesIn(srv, "T"))
}

func TestARecallIsTooLate(t *testing.T) {
	srv := serverWith(t, 1)
	p := producer(t, quiet(t, srv.Addr()))
	sent := must(p.Send(within(t), &client.Message{Topic: "T", Delay: time.Hour}))
	srv.Advance(2 * time.Hour)
	require.ErrorIs(t, p.Recall(within(t), sent.Handle), client.ErrTooLate)
}

func TestARecallWithoutAnAnswerIsUncertain(t *testing.T) {
	srv := serverWith(t, 1)
	p := producer(t, quiet(t, srv.Addr()))
	sent := must(p.Send(within(t), &client.Message{Topic: "T", Delay: time.Hour}))
	srv.Inject(metaqtest.Fault{Request: protocol.ReqRecallMessage, Reset: true})
	require.ErrorIs(t, p.Recall(within(t), sent.Handle), client.ErrUncertain)
}

func TestABrokerThatStopsUsesUpNoRetries(t *testing.T) {
	srv := serverWith(t, 1)
	srv.Inject(metaqtest.Fault{Request: metaqtest.Send, Times: 4, Code: protocol.RespServiceNotAvailable, Remark: "the broker is shutting down"})
	send(t, producer(t, quiet(t, srv.Addr())), "T", "x")
}

func TestPing(t *testing.T) {
	srv := serverWith(t, 1)
	t.Setenv("NAMESRV_ADDR", srv.Addr())
	c := quiet(t, "")
	require.NoError(t, c.Ping(within(t)))
	require.NoError(t, must(admin.Connect(within(t), "", admin.Options{})).Close())
	srv.Inject(metaqtest.Fault{Request: protocol.ReqGetMaxOffset, Reset: true})
	err := c.Ping(within(t))
	require.ErrorIs(t, err, client.ErrUnavailable)
	require.NotErrorIs(t, err, client.ErrNoServer, "it is the broker that does not answer")
	srv.RefuseConnections(true)
	require.ErrorIs(t, c.Ping(within(t)), client.ErrNoServer)
	require.NoError(t, c.Close())
	require.ErrorIs(t, c.Ping(within(t)), client.ErrClosed)
}
