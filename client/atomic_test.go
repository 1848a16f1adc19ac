package client_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/metaqtest"
)

func TestAckAndSendStoresItsMessagesOnce(t *testing.T) {
	t.Parallel()
	srv := serverWith(t, 1, "a", "b")
	c := quiet(t, srv.Addr())
	p, r := must(c.Producer()), receiver(t, c, "G", "T", client.Invisible(time.Minute))
	ds, out := receive(t, r, 2), &client.Message{Topic: "Out", Body: []byte("result")}
	require.ErrorIs(t, r.AckAndSend(t.Context(), p, nil, out), client.ErrInvalid)
	require.ErrorIs(t, r.AckAndSend(t.Context(), p, ds[:1], out, &client.Message{Topic: "no topic"}), client.ErrInvalid)

	srv.Inject(metaqtest.Fault{Request: protocol.ReqXaCommit, Times: 1, Reset: true})
	require.NoError(t, r.AckAndSend(t.Context(), p, ds[:1], out), "the answer is lost, and the repeat succeeds")
	require.ErrorIs(t, r.AckAndSend(t.Context(), p, ds, out), client.ErrExpired, "one of the two is acknowledged")
	srv.Advance(time.Hour)
	require.ErrorIs(t, r.AckAndSend(t.Context(), p, ds[1:], out), client.ErrExpired)
	require.Equal(t, []string{"result"}, bodiesIn(srv, "Out"))

	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		ended <- r.Transform(ctx, p, func(_ context.Context, d *client.Delivery) ([]*client.Message, error) {
			if d.Attempt < 3 {
				return nil, client.Later(time.Millisecond)
			}
			return []*client.Message{{Topic: "Out", Body: d.Body}}, nil
		})
	}()
	require.Eventually(t, func() bool { return len(bodiesIn(srv, "Out")) == 2 }, time.Minute, 10*time.Millisecond)
	cancel()
	require.ErrorIs(t, await(t, ended), context.Canceled)
	require.ElementsMatch(t, []string{"result", "b"}, bodiesIn(srv, "Out"))
}

func TestTransformEndsOnAServerWithoutTransactions(t *testing.T) {
	t.Parallel()
	srv := serverWith(t, 1, "a")
	srv.Inject(metaqtest.Fault{Request: protocol.ReqXaCommit, Code: protocol.RespRequestCodeNotSupported})
	c := quiet(t, srv.Addr())
	err := receiver(t, c, "G", "T").Transform(within(t), must(c.Producer()), func(context.Context, *client.Delivery) ([]*client.Message, error) { return nil, nil })
	require.ErrorIs(t, err, errors.ErrUnsupported)
}
