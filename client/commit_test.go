package client_test

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/metaqtest"
)

func seekBack(t *testing.T, addr string) {
	c, topic, group := quiet(t, addr), fresh("tape"), fresh("players")
	sent := send(t, producer(t, c, client.Pick(func(*client.Message, []client.Queue) int { return 0 })), topic, "a", "b", "c")
	l := puller(t, c, group, client.Subscribe(topic, ""), client.FromFirst())
	polled(t, l, 3)
	require.NoError(t, l.Commit(within(t)))
	require.NoError(t, l.Seek(sent[1].Queue, sent[1].Offset))
	require.NoError(t, l.Close())
	require.Equal(t, []string{"b", "c"}, polled(t, puller(t, c, group, client.Subscribe(topic, "")), 2))
}

func TestASeekIsCommittedAtOnce(t *testing.T) {
	srv := serverWith(t, 1, "a", "b", "c")
	k, s := consume(t, quiet(t, srv.Addr()), "G", client.Subscribe("T", ""), client.CommitEvery(time.Hour))
	q := s.next(t).Queue
	k.Pause()
	for _, to := range []int{3, 1} {
		require.NoError(t, k.Seek(q, int64(to)))
		srv.WaitLag("G", "T", 3-to)
	}
	for _, to := range []int64{-1, 4} {
		require.ErrorIs(t, k.Seek(q, to), client.ErrInvalid)
	}
}

func TestACommitThatTheServerHasIgnoredIsRepeated(t *testing.T) {
	srv := serverWith(t, 1, "a", "b")
	l := puller(t, quiet(t, srv.Addr()), "G", client.Subscribe("T", ""), client.FromFirst(), client.ManualCommit())
	polled(t, l, 2)
	srv.Inject(metaqtest.Fault{Request: protocol.ReqUpdateConsumerOffset, Times: 1, Remark: "the offset was not stored"})
	require.ErrorIs(t, l.Commit(within(t)), client.ErrLost)
	srv.WaitLag("G", "T", 2)
	require.NoError(t, l.Commit(within(t)))
	srv.WaitLag("G", "T", 0)
}

func TestCommitsDoNotOvertakeEachOther(t *testing.T) {
	const n = 200
	srv := serverWith(t, 1, slices.Repeat([]string{"x"}, n)...)
	watch, commits := fieldOf(protocol.ReqUpdateConsumerOffset, "commitOffset")
	l := puller(t, quiet(t, srv.Addr(), watch), "G", client.Subscribe("T", ""), client.CommitEvery(time.Millisecond))
	var committing sync.WaitGroup
	for range n {
		polled(t, l, 1)
		committing.Go(func() { _ = l.Commit(t.Context()) })
	}
	committing.Wait()
	for last := -1; last < n; {
		before := last
		fmt.Sscan(await(t, commits), &last)
		require.Greater(t, last, before)
	}
}

func TestNoStaleCommitOfAQueueThatWasGivenUp(t *testing.T) {
	srv := serverWith(t, 1, "a", "b", "c")
	watch, commits := fieldOf(protocol.ReqUpdateConsumerOffset, "topic")
	began, finish := make(chan bool), make(chan bool)
	c := quiet(t, srv.Addr(), watch, client.WithName("2"))
	slow, err := c.Consumer("G", func(context.Context, *client.Delivery) error { close(began); <-finish; return nil },
		client.Subscribe("T", ""), client.Workers(1), client.CommitEvery(time.Hour))
	require.NoError(t, err)
	await(t, began)
	consume(t, quiet(t, srv.Addr(), client.WithName("1")), "G", client.Subscribe("T", ""), client.CommitEvery(5*time.Millisecond))
	owns(t, slow, 0)
	srv.WaitLag("G", "T", 0)
	close(finish)
	require.NoError(t, c.Close())
	for range len(commits) {
		require.NotEqual(t, "T", <-commits)
	}
}

func TestCommitTellsOfALostQueue(t *testing.T) {
	l := puller(t, quiet(t, serverWith(t, 2, "a", "b").Addr()), "G", client.ManualCommit())
	queues, err := l.Queues(within(t), "T")
	require.NoError(t, err)
	require.NoError(t, l.Assign(within(t), queues...))
	polled(t, l, 2)
	require.NoError(t, l.Assign(within(t), queues[0]))
	err = l.Commit(within(t))
	require.ErrorIs(t, err, client.ErrLost)
	require.ErrorContains(t, err, queues[1].String())
	require.NoError(t, l.Assign(within(t)))
	require.NoError(t, l.Assign(within(t), queues...))
	lag, err := l.Lag(within(t))
	require.NoError(t, err)
	require.Equal(t, map[client.Queue]int64{queues[0]: 0, queues[1]: 1}, lag)
}

func TestCommitWritesTheProgressFile(t *testing.T) {
	srv := serverWith(t, 1, "a", "b")
	file := client.ProgressFile(filepath.Join(t.TempDir(), "progress"))
	for _, want := range []string{"a", "b"} { // the first is not closed, as if it had died
		l := puller(t, quiet(t, srv.Addr()), "G", client.Subscribe("T", ""), client.Broadcast(), client.FromFirst(), client.ManualCommit(), file)
		require.Equal(t, []string{want}, polled(t, l, 1))
		require.NoError(t, l.Commit(within(t)))
	}
}

// What was polled before a reset is not done by that when it has been fetched again.
func TestAResetOutlastsWhatWasPolled(t *testing.T) {
	srv := serverWith(t, 1, "a", "b")
	c := quiet(t, srv.Addr())
	l := puller(t, c, "G", client.Subscribe("T", ""), client.ManualCommit())
	polled(t, l, 2)
	a, err := c.Admin(within(t))
	require.NoError(t, err)
	offsets, err := a.Offsets(within(t), "G", "T")
	require.NoError(t, err)
	require.NoError(t, a.ApplyReset(within(t), "G", []admin.Reset{{Queue: offsets[0].Queue, To: 0}}))
	deal(srv, 1, "c")
	require.Eventually(t, func() bool { return c.Stats().Received >= 5 }, limit, time.Millisecond)
	require.NoError(t, l.Commit(within(t)))
	srv.WaitLag("G", "T", 3)
}
