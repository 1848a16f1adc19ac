package outbox_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/outbox"
	"github.com/metaqio/metaq/client/outbox/outboxfile"
	"github.com/metaqio/metaq/client/outbox/outboxsql"
	"github.com/metaqio/metaq/client/sqldb"
	"github.com/metaqio/metaq/metaqtest"
	"github.com/metaqio/metaq/test/testdb"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// limit bounds what a test waits for.
const limit = time.Minute

// each runs a test with each kind of store that has room for a number of messages.
func each(t *testing.T, room int, test func(t *testing.T, s outbox.Store)) {
	t.Helper()
	t.Run("file", func(t *testing.T) {
		s, err := outboxfile.Open(filepath.Join(t.TempDir(), "outbox"), outboxfile.Max(room, 1<<20))
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, s.Close()) })
		test(t, s)
	})
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		s, err := outboxsql.New(db, d, outboxsql.MaxMessages(room))
		require.NoError(t, err)
		require.NoError(t, s.Migrate(t.Context()))
		test(t, s)
	})
}

func within(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	t.Cleanup(cancel)
	return ctx
}

// quiet is for what is expected to fail.
var quiet = slog.New(slog.DiscardHandler)

func producer(t *testing.T, addr string) *client.Producer {
	t.Helper()
	c, err := client.New(addr, client.WithLogger(quiet), client.WithTimeout(limit))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	p, err := c.Producer(client.Retries(0), client.SendLimit(limit))
	require.NoError(t, err)
	return p
}

// run runs an outbox until the test, or stop, ends it.
func run(t *testing.T, p *client.Producer, s outbox.Store, opts ...outbox.Option) (b *outbox.Outbox, stop func()) {
	t.Helper()
	b, err := outbox.New(p, s, append([]outbox.Option{outbox.WithLogger(quiet), outbox.Every(10 * time.Millisecond), outbox.Rest(50 * time.Millisecond)}, opts...)...)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- b.Run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		require.NoError(t, <-ended)
	})
	t.Cleanup(stop)
	return b, stop
}

// until waits until a store has so many messages that wait, and so many that were refused.
func until(t *testing.T, s outbox.Store, waiting, refused int) {
	t.Helper()
	ctx := within(t)
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for {
		stats, err := s.Stats(ctx)
		require.NoError(t, err)
		if stats.Waiting == waiting && stats.Refused == refused {
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			require.FailNow(t, "not in time", "there are %d that wait and %d refused, not %d and %d", stats.Waiting, stats.Refused, waiting, refused)
		}
	}
}

func bodies(srv *metaqtest.Server, topic, key string) (all []string) {
	for _, m := range srv.Messages(topic) {
		if m.Properties["__SHARDINGKEY"] == key {
			all = append(all, string(m.Body))
		}
	}
	return all
}

func TestEverythingArrivesInOrderWhenTheServiceIsBack(t *testing.T) {
	each(t, 1000, func(t *testing.T, s outbox.Store) {
		srv := metaqtest.Start(t)
		srv.CreateTopic("orders", 4)
		srv.RefuseConnections(true)
		b, _ := run(t, producer(t, srv.Addr()), s, outbox.Batch(7), outbox.Parallel(4))
		want := map[string][]string{}
		for i := range 60 {
			key, body := fmt.Sprint("k", i%3), fmt.Sprint(i)
			want[key] = append(want[key], body)
			sent, kept, err := b.Send(within(t), &client.Message{Topic: "orders", OrderKey: key, Body: []byte(body), Tag: "new", Keys: []string{"a", "b"}, Flag: 5})
			require.NoError(t, err)
			require.True(t, kept)
			require.NotEmpty(t, sent.ID)
		}
		stats, err := b.Stats(t.Context())
		require.NoError(t, err)
		require.Equal(t, 60, stats.Waiting)
		require.Positive(t, stats.Age())
		srv.RefuseConnections(false)
		until(t, s, 0, 0)
		for key := range want {
			require.Equal(t, want[key], bodies(srv, "orders", key), key)
		}
		m := srv.Messages("orders")[0]
		require.Equal(t, "new", m.Tag)
		require.Equal(t, "a b", m.Keys)
		sent, _ := b.Sent()
		require.EqualValues(t, 60, sent)

		// It is used again directly as soon as the outbox knows that the service is back.
		for ctx := within(t); ; require.NoError(t, ctx.Err()) {
			if _, kept, err := b.Send(ctx, &client.Message{Topic: "orders"}); !kept {
				require.NoError(t, err)
				break
			}
		}
	})
}

// What was sent, and not noted as sent because the process died, is sent again by the next one, and stored once.
func TestOnceThoughTheAnswerIsLost(t *testing.T) {
	each(t, 100, func(t *testing.T, s outbox.Store) {
		srv := metaqtest.Start(t)
		srv.CreateTopic("orders", 1, "dedup=unique-key")
		require.NoError(t, s.Add(t.Context(), &client.Message{Topic: "orders", Body: []byte("a")}, &client.Message{Topic: "orders", Body: []byte("b")}))
		srv.Inject(metaqtest.Fault{Request: metaqtest.Send, Times: 4, Reset: true})
		run(t, producer(t, srv.Addr()), s)
		until(t, s, 0, 0)
		var got []string
		for _, m := range srv.Messages("orders") {
			got = append(got, string(m.Body))
		}
		require.ElementsMatch(t, []string{"a", "b"}, got)
	})
}

func TestOneThatFailsHoldsUpItsKeyOnly(t *testing.T) {
	each(t, 1000, func(t *testing.T, s outbox.Store) {
		srv := metaqtest.Start(t, metaqtest.Setting("auto-create-topics", "false"))
		srv.CreateTopic("orders", 1)
		for i := range 20 { // more than a batch
			require.NoError(t, s.Add(t.Context(), &client.Message{Topic: "nowhere", OrderKey: "k", Body: []byte(fmt.Sprint(i))}))
		}
		require.NoError(t, s.Add(t.Context(), &client.Message{Topic: "orders", Body: []byte("x")}))
		run(t, producer(t, srv.Addr()), s, outbox.Batch(5))
		until(t, s, 20, 0)
		list, err := s.List(t.Context(), 0, 1)
		require.NoError(t, err)
		require.Positive(t, list[0].Attempts)
		require.NotEmpty(t, list[0].Problem)
		srv.CreateTopic("nowhere", 1)
		until(t, s, 0, 0)
		require.Len(t, bodies(srv, "nowhere", "k"), 20)
	})
}

func TestARefusedMessageHoldsItsKey(t *testing.T) {
	each(t, 1000, func(t *testing.T, s outbox.Store) {
		srv := metaqtest.Start(t, metaqtest.Setting("max-message-bytes", "64KiB"))
		srv.CreateTopic("orders", 1)
		large := &client.Message{Topic: "orders", OrderKey: "k", Body: []byte(randomText(200 << 10))}
		require.NoError(t, s.Add(t.Context(), large, &client.Message{Topic: "orders", OrderKey: "k", Body: []byte("behind it")}))
		b, stop := run(t, producer(t, srv.Addr()), s)
		until(t, s, 1, 1)
		require.NoError(t, s.Add(t.Context(), &client.Message{Topic: "orders", OrderKey: "other", Body: []byte("beside it")}))
		until(t, s, 1, 1)
		_, kept, err := b.Send(within(t), &client.Message{Topic: "orders", OrderKey: "k", Body: []byte("last")})
		require.NoError(t, err)
		require.True(t, kept)
		require.Empty(t, bodies(srv, "orders", "k"))
		_, kept, err = b.Send(within(t), &client.Message{Topic: "orders", Body: large.Body})
		require.False(t, kept, "it would never be sent")
		_, answered := errors.AsType[*client.ServerError](err)
		require.True(t, answered)

		list, err := s.List(t.Context(), 0, 10)
		require.NoError(t, err)
		require.Len(t, list, 3)
		require.True(t, list[0].Refused)
		require.Equal(t, large.ID, list[0].Message.ID)
		stop()
		n, err := s.Retry(t.Context(), list[0].Seq)
		require.NoError(t, err)
		require.Equal(t, 1, n)
		until(t, s, 3, 0)
		run(t, producer(t, srv.Addr()), s)
		until(t, s, 2, 1)
		n, err = s.Drop(t.Context(), list[0].Seq, 12345)
		require.NoError(t, err)
		require.Equal(t, 1, n)
		until(t, s, 0, 0)
		require.Equal(t, []string{"behind it", "last"}, bodies(srv, "orders", "k"))
	})
}

// randomText is made half as small by compression, and not smaller.
func randomText(n int) string {
	var b strings.Builder
	for x := uint64(1); b.Len() < n; x = x*6364136223846793005 + 1442695040888963407 {
		fmt.Fprintf(&b, "%016x", x)
	}
	return b.String()[:n]
}

func TestFullAndInvalid(t *testing.T) {
	each(t, 3, func(t *testing.T, s outbox.Store) {
		require.ErrorIs(t, s.Add(t.Context(), &client.Message{Topic: "a/b"}), client.ErrInvalid)
		require.ErrorIs(t, s.Add(t.Context(), nil), client.ErrInvalid)
		m := func() *client.Message { return &client.Message{Topic: "t", Delay: time.Hour} }
		require.NoError(t, s.Add(t.Context(), m(), m()))
		require.ErrorIs(t, s.Add(t.Context(), m(), m()), outbox.ErrFull)
		require.NoError(t, s.Add(t.Context(), m()))
		require.ErrorIs(t, s.Add(t.Context(), m()), outbox.ErrFull)
		list, err := s.List(t.Context(), 0, 10)
		require.NoError(t, err)
		require.Len(t, list, 3)
		require.WithinDuration(t, time.Now().Add(time.Hour), list[0].Message.DeliverAt, time.Minute, "a delay counts from when it was put there")
		rest, err := s.List(t.Context(), list[0].Seq, 1)
		require.NoError(t, err)
		require.Equal(t, list[1:2], rest)
	})
}

// Nobody gets what another has, nor anything else of its lane, until it is settled or the lease is over.
func TestLeases(t *testing.T) {
	each(t, 100, func(t *testing.T, s outbox.Store) {
		ctx := within(t)
		for i := range 4 {
			require.NoError(t, s.Add(ctx, &client.Message{Topic: "t", OrderKey: "k", Body: []byte(fmt.Sprint(i))}))
		}
		first, err := s.Take(ctx, "one", 2, time.Hour)
		require.NoError(t, err)
		require.Len(t, first, 2)
		other, err := s.Take(ctx, "two", 2, time.Hour)
		require.NoError(t, err)
		require.Empty(t, other)
		waiting, err := s.Waiting(ctx, outbox.Lane(&first[0].Message))
		require.NoError(t, err)
		require.True(t, waiting)
		require.NoError(t, s.Settle(ctx, "one", []outbox.Outcome{{Seq: first[0].Seq, Sent: true}}))
		for other = nil; len(other) == 0; { // a store that is slow looks less often
			other, err = s.Take(ctx, "two", 4, time.Millisecond)
			require.NoError(t, err)
		}
		require.Len(t, other, 3, "the second was not named, so it comes again")
		for { // its holder has died
			again, err := s.Take(ctx, "three", 4, time.Hour)
			require.NoError(t, err)
			if len(again) > 0 {
				require.Equal(t, other, again)
				break
			}
		}
		require.NoError(t, s.Settle(ctx, "two", nil), "who is late changes nothing")
		other, err = s.Take(ctx, "four", 4, time.Hour)
		require.NoError(t, err)
		require.Empty(t, other)
		waiting, err = s.Waiting(ctx, 12345)
		require.NoError(t, err)
		require.False(t, waiting)
	})
}

// A lane waits for its next attempt, with all that is behind, and others go past it.
// busy is a store in which others write so much that it takes longer than the lease to get to it.
type busy struct {
	outbox.Store
	wait time.Duration
}

func (b busy) Settle(ctx context.Context, token string, outcomes []outbox.Outcome) error {
	select {
	case <-time.After(b.wait):
		return b.Store.Settle(ctx, token, outcomes)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// What was sent is noted even when that takes longer than the lease. Else it would be sent again for as long as the store is busy.
func TestSentIsNotedThoughTheStoreIsBusy(t *testing.T) {
	each(t, 100, func(t *testing.T, s outbox.Store) {
		p := producer(t, metaqtest.Start(t).Addr())
		require.NoError(t, s.Add(within(t), &client.Message{Topic: "orders"}))
		const lease = 200 * time.Millisecond
		run(t, p, busy{s, 2 * lease}, outbox.Lease(lease))
		until(t, s, 0, 0)
	})
}

func TestALaneWaits(t *testing.T) {
	each(t, 1000, func(t *testing.T, s outbox.Store) {
		ctx := within(t)
		add := func(key, body string) {
			require.NoError(t, s.Add(ctx, &client.Message{Topic: "t", OrderKey: key, Body: []byte(body)}))
		}
		take := func(n int) (got []string, all []outbox.Entry) {
			all, err := s.Take(ctx, "token", n, time.Hour)
			require.NoError(t, err)
			for _, e := range all {
				got = append(got, string(e.Message.Body))
			}
			return got, all
		}
		for i := range 30 {
			add("slow", fmt.Sprint(i))
		}
		got, all := take(3)
		require.Equal(t, []string{"0", "1", "2"}, got)
		slow := all[0].Seq
		require.NoError(t, s.Settle(ctx, "token", []outbox.Outcome{{Seq: slow, Problem: "away", Wait: time.Hour}}))
		for range 2 {
			got, _ = take(3)
			require.Empty(t, got)
		}
		add("quick", "a")
		add("slow", "30")
		add("quick", "b")
		got, all = take(9)
		require.Equal(t, []string{"a", "b"}, got)
		require.NoError(t, s.Settle(ctx, "token", []outbox.Outcome{{Seq: all[0].Seq, Sent: true}}))
		got, all = take(9)
		require.Equal(t, []string{"b"}, got, "it was not settled")
		require.NoError(t, s.Settle(ctx, "token", []outbox.Outcome{{Seq: all[0].Seq, Sent: true}}))
		n, err := s.Retry(ctx, slow)
		require.NoError(t, err)
		require.Equal(t, 1, n)
		got, _ = take(100)
		require.Len(t, got, 31)
		require.Equal(t, []string{"0", "1"}, got[:2])
	})
}

// Several processes share the tables: each message is sent once, and those with a key in order.
func TestManyRelays(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		srv := metaqtest.Start(t)
		srv.CreateTopic("orders", 4)
		const keys, each = 20, 20
		var adding sync.WaitGroup
		for relay := range 4 {
			s, err := outboxsql.New(db, d)
			require.NoError(t, err)
			require.NoError(t, s.Migrate(t.Context()))
			run(t, producer(t, srv.Addr()), s, outbox.Batch(16))
			adding.Go(func() {
				for i := range each {
					for k := relay; k < keys; k += 4 {
						require.NoError(t, s.Add(t.Context(), &client.Message{Topic: "orders", OrderKey: fmt.Sprint(k), Body: []byte(fmt.Sprint(i))}))
					}
				}
			})
		}
		adding.Wait()
		s, err := outboxsql.New(db, d)
		require.NoError(t, err)
		until(t, s, 0, 0)
		for k := range keys {
			got := bodies(srv, "orders", fmt.Sprint(k))
			require.Len(t, got, each, "key %d", k)
			for i := range each {
				require.Equal(t, fmt.Sprint(i), got[i], "key %d", k)
			}
		}
	})
}

func TestWrongOptions(t *testing.T) {
	_, err := outbox.New(nil, nil)
	require.ErrorContains(t, err, "a producer and a store")
	_, err = outbox.New(nil, nil, outbox.Batch(0), outbox.Lease(-1))
	require.ErrorContains(t, err, "Batch")
	require.ErrorContains(t, err, "Lease")
	_, err = outbox.New(nil, nil, outbox.Lease(30)) // seconds were meant
	require.ErrorIs(t, err, client.ErrInvalid)
	require.ErrorContains(t, err, "option Lease")
}

// A producer waits for a server that is away; who sends through an outbox does not.
func TestSendDoesNotWaitForTheServer(t *testing.T) {
	srv := metaqtest.Start(t)
	c, err := client.New(srv.Addr(), client.WithLogger(quiet))
	require.NoError(t, err)
	defer c.Close()
	p, err := c.Producer()
	require.NoError(t, err)
	s, err := outboxfile.Open(filepath.Join(t.TempDir(), "outbox"))
	require.NoError(t, err)
	defer s.Close()
	b, err := outbox.New(p, s)
	require.NoError(t, err)
	ctx := within(t)
	for _, away := range []bool{false, true} {
		srv.RefuseConnections(away)
		srv.DropConnections()
		_, kept, err := b.Send(ctx, &client.Message{Topic: "T"})
		require.NoError(t, err)
		require.Equal(t, away, kept)
	}
	require.NoError(t, ctx.Err())
}

// Each shard deduplicates by itself, so a repeat has to go where the first copy went.
func TestARepeatIsStoredOnceInACluster(t *testing.T) {
	cluster := metaqtest.StartCluster(t)
	cluster.CreateTopic("orders", 2, "dedup=unique-key")
	s, err := outboxfile.Open(filepath.Join(t.TempDir(), "outbox"))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	for i := range 60 {
		require.NoError(t, s.Add(t.Context(), &client.Message{Topic: "orders", ID: fmt.Sprint("order-", i/6), Body: []byte("x")}))
	}
	b, _ := run(t, producer(t, cluster.Addr()), s)
	require.Eventually(t, func() bool { sent, _ := b.Sent(); return sent == 60 }, limit, 10*time.Millisecond)
	require.Len(t, cluster.Messages("orders"), 10)
}
