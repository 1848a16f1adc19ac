package client_test

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/metaqtest"
)

// fromNow are the ways to get what is sent from now on.
var fromNow = map[string]client.ConsumerOption{"last": client.FromLast(), "broadcast": client.Broadcast()}

func laterTopics(t *testing.T, addr string) {
	c, topic := quiet(t, addr), fresh("unborn")
	var all []*seen
	for _, opts := range [][]client.ConsumerOption{nil, {client.FromLast()}, {client.Broadcast()}, {client.FromLast(), client.Ordered()}} {
		_, s := consume(t, c, fresh("early"), append(opts, client.Subscribe(topic, ""))...)
		all = append(all, s)
	}
	l := puller(t, c, fresh("early"), client.Subscribe(topic, ""), client.FromLast())
	want := []string{"a", "b", "c", "d", "e"}
	send(t, producer(t, quiet(t, addr)), topic, want...)
	for _, s := range all {
		require.Equal(t, want, s.take(t, len(want)))
	}
	require.ElementsMatch(t, want, polled(t, l, len(want)))
}

func TestFromNowOnWhateverTheBrokersClockSays(t *testing.T) {
	for name, from := range fromNow {
		for _, ahead := range []time.Duration{0, time.Hour} {
			t.Run(fmt.Sprint(name, " ", ahead), func(t *testing.T) {
				srv := metaqtest.Start(t, metaqtest.StoppedClock())
				srv.Advance(ahead)
				srv.CreateTopic("T", 2)
				srv.Send(metaqtest.Message{Topic: "T", Queue: 1, Body: []byte("old")})
				c := quiet(t, srv.Addr(), client.WithIntervals(time.Minute, 20*time.Millisecond))
				_, s := consume(t, c, "G", client.Subscribe("T", ""), from, client.Workers(1))
				deal(srv, 2, "a", "b")
				require.Equal(t, []string{"a", "b"}, s.take(t, 2))

				_, usual := consume(t, c, "usual", client.Subscribe("T", ""))
				usual.take(t, 3)
				show := srv.Inject(metaqtest.Fault{Request: metaqtest.Route, Code: int(protocol.RespSystemBusy)})
				srv.CreateTopic("T", 4)
				deal(srv, 4, "c", "d", "e", "f")
				show()
				require.Equal(t, []string{"c", "d", "e", "f"}, s.take(t, 4))
				require.Equal(t, []string{"c", "d", "e", "f"}, usual.take(t, 4))
			})
		}
	}
}

func TestFromNowOnWhileTheServerIsAway(t *testing.T) {
	for name, from := range fromNow {
		t.Run(name, func(t *testing.T) {
			srv := serverWith(t, 1, "old")
			srv.RefuseConnections(true)
			l := puller(t, quiet(t, srv.Addr()), "G", client.Subscribe("T", ""), from)
			deal(srv, 1, "new")
			srv.RefuseConnections(false)
			require.Equal(t, []string{"new"}, polled(t, l, 1))
		})
	}
}

// The first member commits nothing, and the topic grows before the second one comes.
func TestAGroupIsNewOnce(t *testing.T) {
	for _, opts := range [][]client.ConsumerOption{{client.FromLast()}, {client.Broadcast(), client.ProgressFile(filepath.Join(t.TempDir(), "progress"))}} {
		srv := serverWith(t, 2, "old", "old")
		opts = append(opts, client.Subscribe("T", ""), client.ManualCommit())
		require.NoError(t, puller(t, quiet(t, srv.Addr()), "G", opts...).Close())
		srv.CreateTopic("T", 3)
		deal(srv, 3, "a", "b", "c")
		require.ElementsMatch(t, []string{"a", "b", "c"}, polled(t, puller(t, quiet(t, srv.Addr()), "G", opts...), 3))
	}
}

func TestAYoungerMemberSkipsNothingOfALaterTopic(t *testing.T) {
	srv, s := metaqtest.Start(t), newSeen()
	join := func() {
		_, err := quiet(t, srv.Addr()).Consumer("G", s.handle, client.Subscribe("T", ""), client.FromLast())
		require.NoError(t, err)
	}
	join()
	show := srv.Inject(metaqtest.Fault{Request: metaqtest.Route, Code: int(protocol.RespSystemBusy)})
	srv.CreateTopic("T", 4)
	deal(srv, 4, "a", "b", "c", "d")
	show()
	join()
	for got := map[string]bool{}; len(got) < 4; { // some may come twice while the queues are shared
		got[string(s.next(t).Body)] = true
	}
}
