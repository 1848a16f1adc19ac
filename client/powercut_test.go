package client_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/metaqtest"
)

// The power of a server with durability async is cut, again and again, while consumers stay up: they get every message that is there afterwards, however
// many have come in the place of those that were lost.
func TestConsumersMissNothingAfterAPowerCut(t *testing.T) {
	for name, mode := range map[string][]client.ConsumerOption{
		"group": nil, "in order": {client.Ordered()}, "broadcast": {client.Broadcast()},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			srv := metaqtest.Start(t, metaqtest.Setting("sync-interval", "1m")) // so that something is lost
			srv.CreateTopic("T", 1)
			srv.Restart()
			var mu sync.Mutex
			got := map[string]bool{}
			c := connect(t, srv.Addr(), client.WithLogger(nil))
			k, err := c.Consumer("G", func(_ context.Context, d *client.Delivery) error {
				mu.Lock()
				defer mu.Unlock()
				got[string(d.Body)] = true
				return nil
			}, append(mode, client.Subscribe("T", ""), client.FromFirst(), client.CommitEvery(10*time.Millisecond))...)
			require.NoError(t, err)
			require.NoError(t, k.Ready(within(t)))
			for round, n := range []int{10, 3, 15, 40} {
				for i := range n {
					srv.Send(metaqtest.Message{Topic: "T", Body: fmt.Append(nil, round, ".", i)})
				}
				require.Eventually(t, func() bool {
					mu.Lock()
					defer mu.Unlock()
					for i := range n {
						if !got[fmt.Sprint(round, ".", i)] {
							return false
						}
					}
					return true
				}, limit, 5*time.Millisecond, "round %d", round)
				srv.CutPower()
			}
		})
	}
}

func TestACommitThatAPowerCutHasTakenIsRepeated(t *testing.T) {
	srv := metaqtest.Start(t, metaqtest.Setting("sync-interval", "1m"))
	srv.CreateTopic("T", 1)
	srv.Send(metaqtest.Message{Topic: "T", Body: []byte("x")})
	require.NoError(t, must(quiet(t, srv.Addr()).Admin(within(t))).PutGroup(t.Context(), "G", admin.DefaultGroup()))
	srv.Restart() // syncs
	consume(t, quiet(t, srv.Addr()), "G", client.Subscribe("T", ""), client.FromFirst(), client.CommitEvery(10*time.Millisecond))
	srv.WaitLag("G", "T", 0)
	srv.CutPower()
	srv.WaitLag("G", "T", 0)
}

func TestAConsumerWithoutAnOffsetSkipsNothingThatItHadFetchedBeforeAPowerCut(t *testing.T) {
	srv := metaqtest.Start(t, metaqtest.Setting("sync-interval", "1m"))
	srv.CreateTopic("T", 1)
	send := func(bodies ...string) {
		for _, body := range bodies {
			srv.Send(metaqtest.Message{Topic: "T", Body: []byte(body)})
		}
	}
	send("a", "b", "c")
	require.NoError(t, must(quiet(t, srv.Addr()).Admin(within(t))).PutGroup(t.Context(), "G", admin.DefaultGroup()))
	srv.Restart() // syncs
	send("lost", "lost")
	moved := awaitedLine{"another offset", make(chan struct{}, 1)}
	puller := must(connect(t, srv.Addr(), client.WithLogger(slog.New(slog.NewTextHandler(moved, nil)))).Puller("G", client.FromFirst(), client.ManualCommit()))
	require.NoError(t, puller.Assign(within(t), must(puller.Queues(within(t), "T"))...))
	require.Equal(t, "a", string(must(puller.Poll(within(t), 1))[0].Body)) // all five are fetched
	srv.CutPower()
	send("d", "e", "f")
	select {
	case <-moved.written:
	case <-within(t).Done():
		t.Fatal("the consumer was not moved")
	}
	got := ""
	for !strings.HasSuffix(got, "f") {
		got += string(must(puller.Poll(within(t), 1))[0].Body)
	}
	require.Equal(t, "abcdef", got)
}

// awaitedLine is a log that signals a line with some text.
type awaitedLine struct {
	text    string
	written chan struct{}
}

func (a awaitedLine) Write(line []byte) (int, error) {
	if strings.Contains(string(line), a.text) && len(a.written) == 0 {
		a.written <- struct{}{}
	}
	return len(line), nil
}
