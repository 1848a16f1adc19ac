package outbox_test

import (
	"context"
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/outbox"
	"github.com/metaqio/metaq/client/outbox/outboxfile"
	"github.com/metaqio/metaq/client/outbox/outboxsql"
	"github.com/metaqio/metaq/client/sqldb"
	"github.com/metaqio/metaq/metaqtest"
	"github.com/metaqio/metaq/test/testdb"
)

// backlog is more than one search reads. METAQ_TEST_OUTBOX_ROWS=1000000 asks for more.
func backlog() int {
	n, _ := strconv.Atoi(os.Getenv("METAQ_TEST_OUTBOX_ROWS"))
	return max(n, 6500)
}

// scene is a store, and a server with the topic orders. As the producer's observer it sees each send.
type scene struct {
	client.Observer
	t       *testing.T
	srv     *metaqtest.Server
	store   outbox.Scanner
	before  func(ctx context.Context, m *client.Message) // each send without a tag
	written int
	healthy atomic.Int64 // sent messages with a tag
	last    sync.Map     // the number that was last sent, by lane
}

func eachScene(t *testing.T, test func(t *testing.T, s *scene)) {
	t.Helper()
	play := func(t *testing.T, store outbox.Scanner) {
		srv := metaqtest.Start(t, metaqtest.Setting("auto-create-topics", "false"))
		srv.CreateTopic("orders", 1)
		test(t, &scene{t: t, srv: srv, store: store})
	}
	t.Run("file", func(t *testing.T) {
		s, err := outboxfile.Open(filepath.Join(t.TempDir(), "outbox"), outboxfile.Max(2*backlog(), 1<<32))
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, s.Close()) })
		play(t, s)
	})
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		s, err := outboxsql.New(db, d, outboxsql.MaxMessages(2*backlog()))
		require.NoError(t, err)
		require.NoError(t, s.Migrate(t.Context()))
		play(t, s)
	})
}

func (s *scene) Sending(ctx context.Context, _ string, m *client.Message, _ func(name, value string)) func(client.Sent, error) {
	if m.Tag == "" && s.before != nil {
		s.before(ctx, m)
	}
	return func(_ client.Sent, err error) {
		if err == nil && m.Tag != "" {
			s.healthy.Add(1)
		}
		if err == nil && m.OrderKey != "" {
			last, _ := s.last.Swap(outbox.Lane(m), m.Flag)
			if before, ok := last.(int32); ok && before >= m.Flag {
				s.t.Errorf("key %s: %d after %d", m.OrderKey, m.Flag, before)
			}
		}
	}
}

func (s *scene) write(n int, message func(i int) client.Message) {
	var ms []*client.Message
	for i := range n {
		m := message(i)
		m.Flag = int32(s.written)
		s.written++
		if ms = append(ms, &m); len(ms) == 10_000 || i == n-1 {
			require.NoError(s.t, s.store.Add(s.t.Context(), ms...))
			ms = nil
		}
	}
}

func (s *scene) start() *outbox.Outbox {
	c, err := client.New(s.srv.Addr(), client.WithLogger(quiet), client.WithTimeout(limit), client.WithObserver(s))
	require.NoError(s.t, err)
	s.t.Cleanup(func() { require.NoError(s.t, c.Close()) })
	p, err := c.Producer(client.Retries(0), client.SendLimit(time.Hour))
	require.NoError(s.t, err)
	b, _ := run(s.t, p, s.store, outbox.Lease(time.Hour))
	return b
}

func (s *scene) await(what string, condition func() bool) {
	start := time.Now()
	require.Eventually(s.t, condition, limit+time.Duration(s.written)*20*time.Millisecond, 10*time.Millisecond, what)
	s.t.Log(what, "after", time.Since(start))
}

func (s *scene) healthyLeave() {
	for range 2 {
		want := s.healthy.Load() + 10
		s.write(10, func(int) client.Message { return client.Message{Topic: "orders", Tag: "with blank"} }) // as Java writes them
		s.await("healthy messages leave", func() bool { return s.healthy.Load() == want })
	}
}

func (s *scene) allLeaveBut(b *outbox.Outbox, left int) {
	s.await("the others leave", func() bool { sent, _ := b.Sent(); return int(sent) == s.written-left })
	until(s.t, s.store, left, 0)
}

func TestFailingTopicsHoldUpOnlyThemselves(t *testing.T) {
	eachScene(t, func(t *testing.T, s *scene) {
		s.write(backlog(), func(i int) client.Message { return client.Message{Topic: fmt.Sprint("missing", i%20)} })
		s.write(1200, func(i int) client.Message { return client.Message{Topic: "Orders", OrderKey: fmt.Sprint(i % 100)} }) // not "orders" on MySQL either
		b := s.start()
		s.healthyLeave()
		s.srv.CreateTopic("Orders", 2)
		s.allLeaveBut(b, backlog())
	})
}

func TestALongFailingKeyHoldsUpOnlyItself(t *testing.T) {
	eachScene(t, func(t *testing.T, s *scene) {
		s.before = func(_ context.Context, m *client.Message) {
			if m.Flag == 0 {
				panic("of an observer")
			}
		}
		s.write(backlog(), func(int) client.Message { return client.Message{Topic: "orders", OrderKey: "k"} })
		b := s.start()
		s.healthyLeave()
		s.allLeaveBut(b, backlog())
	})
}

func TestEachOfManyFailingKeysHasItsTurn(t *testing.T) {
	eachScene(t, func(t *testing.T, s *scene) {
		var mended atomic.Bool
		s.before = func(_ context.Context, m *client.Message) {
			if m.Flag%2 == 0 && (m.OrderKey != "1798" || !mended.Load()) {
				panic("its shard is down")
			}
		}
		s.write(1800, func(i int) client.Message { return client.Message{Topic: "orders", OrderKey: fmt.Sprint(i)} })
		b := s.start()
		s.healthyLeave()
		s.allLeaveBut(b, 900)
		mended.Store(true)
		s.allLeaveBut(b, 899)
	})
}

func TestABlockingTopicHoldsUpOnlyItself(t *testing.T) {
	eachScene(t, func(t *testing.T, s *scene) {
		s.srv.CreateTopic("stuck", 1)
		back := make(chan struct{})
		s.before = func(ctx context.Context, _ *client.Message) {
			select {
			case <-back:
			case <-ctx.Done():
			}
		}
		s.write(300, func(i int) client.Message { return client.Message{Topic: "stuck", OrderKey: fmt.Sprint(i % 64)} })
		b := s.start()
		s.healthyLeave()
		close(back)
		s.allLeaveBut(b, 0)
	})
}

type panicking struct {
	outbox.Scanner
	once sync.Once
}

func (p *panicking) Bounds(ctx context.Context) (oldest, newest int64, err error) {
	p.once.Do(func() { panic("of a driver") })
	return p.Scanner.Bounds(ctx)
}

func TestRunSurvivesAPanicOfTheStore(t *testing.T) {
	eachScene(t, func(t *testing.T, s *scene) {
		s.store = &panicking{Scanner: s.store}
		s.start()
		s.healthyLeave()
	})
}

func TestTopicsShareNeitherAnOutageNorTheLaneOfAnID(t *testing.T) {
	require.NotEqual(t, outbox.Lane(&client.Message{Topic: "a", ID: "7"}), outbox.Lane(&client.Message{Topic: "b", ID: "7"}))
	each(t, 10, func(t *testing.T, s outbox.Store) {
		b, err := outbox.New(producer(t, metaqtest.Start(t).Addr()), s)
		require.NoError(t, err)
		kept := func(ctx context.Context, topic string) bool {
			_, kept, err := b.Send(ctx, &client.Message{Topic: topic})
			require.NoError(t, err)
			return kept
		}
		timedOut, cancel := context.WithTimeout(t.Context(), 0)
		defer cancel()
		require.True(t, kept(timedOut, "slow"))
		require.True(t, kept(within(t), "slow"))
		require.False(t, kept(within(t), "orders"))
	})
}
