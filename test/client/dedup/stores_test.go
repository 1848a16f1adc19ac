package dedup_test

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/dedup"
	"github.com/metaqio/metaq/client/dedup/dedupredis"
	"github.com/metaqio/metaq/client/dedup/dedupsql"
	"github.com/metaqio/metaq/client/sqldb"
	"github.com/metaqio/metaq/test/testdb"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// eachRedis runs a test with an imitation of Redis, and with the server that METAQ_TEST_REDIS names. Keys with the prefix are the test's.
func eachRedis(t *testing.T, test func(t *testing.T, c *redis.Client, prefix string)) {
	t.Helper()
	run := func(t *testing.T, url string) {
		options, err := redis.ParseURL(url)
		require.NoError(t, err)
		c := redis.NewClient(options)
		t.Cleanup(func() { require.NoError(t, c.Close()) })
		test(t, c, "metaq-test:"+rand.Text()+":")
	}
	t.Run("miniredis", func(t *testing.T) { run(t, "redis://"+miniredis.RunT(t).Addr()) })
	if url := os.Getenv("METAQ_TEST_REDIS"); url != "" {
		t.Run("Redis", func(t *testing.T) { run(t, url) })
	}
}

// each runs a test with each kind of store, which keeps what is done for so long. pass lets time pass for it.
func each(t *testing.T, keep time.Duration, test func(t *testing.T, s dedup.Store, pass func(time.Duration))) {
	t.Helper()
	eachRedis(t, func(t *testing.T, c *redis.Client, prefix string) {
		s, err := dedupredis.New(c, dedupredis.Keep(keep), dedupredis.Prefix(prefix))
		require.NoError(t, err)
		test(t, s, func(by time.Duration) {
			const shift = "for _, key in ipairs(redis.call('KEYS', ARGV[1])) do redis.call('PEXPIRE', key, redis.call('PTTL', key) - ARGV[2]) end return 0"
			require.NoError(t, c.Eval(t.Context(), shift, nil, prefix+"*", by.Milliseconds()).Err())
		})
	})
	testdb.EachIsolation(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		s, err := dedupsql.New(db, d, dedupsql.Keep(keep))
		require.NoError(t, err)
		require.NoError(t, s.Migrate(t.Context()))
		test(t, s, func(by time.Duration) {
			_, err := d.Exec(t.Context(), db, "UPDATE metaq_dedup SET until = until - ?", by.Milliseconds())
			require.NoError(t, err)
		})
	})
}

func TestStores(t *testing.T) {
	each(t, time.Hour, func(t *testing.T, s dedup.Store, pass func(time.Duration)) {
		ctx := t.Context()
		claim := func(want dedup.State, work, holder string) {
			t.Helper()
			state, err := s.Claim(ctx, work, holder, time.Minute)
			require.NoError(t, err)
			require.Equal(t, want, state)
		}
		long := strings.Repeat("ü\x00", 300)
		for _, work := range []string{"w", "W", long, long + "x"} {
			claim(dedup.Mine, work, "a")
			claim(dedup.Mine, work, "a")
			claim(dedup.Taken, work, "b")
			require.NoError(t, s.Release(ctx, work, "b"), "who has it not cannot give it back")
			claim(dedup.Taken, work, "b")
			require.NoError(t, s.Release(ctx, work, "a"))
			claim(dedup.Mine, work, "b")
			pass(time.Minute + time.Second)
			claim(dedup.Mine, work, "c")
			require.NoError(t, s.Finish(ctx, work, "b"), "late, and still done")
			require.NoError(t, s.Release(ctx, work, "c"))
			claim(dedup.Done, work, "c")
			pass(time.Hour + time.Second)
			claim(dedup.Mine, work, "d")
			pass(time.Hour)
			claim(dedup.Mine, "other", "d")
			require.NoError(t, s.Finish(ctx, work, "d"), "its row may be gone")
			claim(dedup.Done, work, "e")
			require.NoError(t, s.Release(ctx, "other", "d"))
		}
	})
}

// claims asks for work for a minute, and expects an answer.
func claims(t *testing.T, s dedup.Store, want dedup.State, work, holder string) {
	t.Helper()
	state, err := s.Claim(t.Context(), work, holder, time.Minute)
	require.NoError(t, err)
	require.Equal(t, want, state, "%q by %q", work, holder)
}

func TestSimilarKeysAndHoldersDiffer(t *testing.T) {
	each(t, time.Hour, func(t *testing.T, s dedup.Store, _ func(time.Duration)) {
		long := strings.Repeat("x", 255)
		for _, work := range []string{"e ", "e", "e  ", "E", "é", "e\t", "😀", "😁", "\xff", "\xfe", long, long + " ", long + "y"} {
			claims(t, s, dedup.Mine, work, "a")
			require.NoError(t, s.Finish(t.Context(), work, "a"))
			claims(t, s, dedup.Done, work, "b")
		}
		for one, other := range map[string]string{"a": "A", "b": "b ", long + "1": long + "2", "done": "c", "d@1": "d"} {
			claims(t, s, dedup.Mine, one, one)
			require.NoError(t, s.Release(t.Context(), one, other))
			claims(t, s, dedup.Taken, one, other)
			claims(t, s, dedup.Mine, one, one)
		}
	})
}

func TestClockIsSetBack(t *testing.T) {
	each(t, time.Hour, func(t *testing.T, s dedup.Store, pass func(time.Duration)) {
		_, err := s.Claim(t.Context(), "w", "dead", time.Hour)
		require.NoError(t, err)
		pass(-24 * time.Hour)
		claims(t, s, dedup.Taken, "w", "b")
		pass(30 * time.Minute)
		claims(t, s, dedup.Taken, "w", "b") // its own lease counts, not ours
		pass(31 * time.Minute)
		claims(t, s, dedup.Mine, "w", "b")
	})
}

func TestRedisKeysOfTheFirstRelease(t *testing.T) {
	eachRedis(t, func(t *testing.T, c *redis.Client, prefix string) {
		s, err := dedupredis.New(c, dedupredis.Prefix(prefix))
		require.NoError(t, err)
		require.NoError(t, c.Set(t.Context(), prefix+"G/1", "done", time.Hour).Err())
		require.NoError(t, c.Set(t.Context(), prefix+"G/2", "a", time.Hour).Err())
		claims(t, s, dedup.Done, "G/1", "b")
		claims(t, s, dedup.Taken, "G/2", "b")
		require.NoError(t, s.Release(t.Context(), "G/2", "a"))
		claims(t, s, dedup.Mine, "G/2", "b")
	})
}

// Many want to do the same work at the same time.
func TestOneGetsIt(t *testing.T) {
	each(t, time.Hour, func(t *testing.T, s dedup.Store, _ func(time.Duration)) {
		var got [20]atomic.Int32
		var running sync.WaitGroup
		for holder := range 8 {
			running.Go(func() {
				for i := range got {
					state, err := s.Claim(t.Context(), fmt.Sprint(i), fmt.Sprint(holder), time.Minute)
					require.NoError(t, err)
					if state == dedup.Mine {
						got[i].Add(1)
					}
				}
			})
		}
		running.Wait()
		for i := range got {
			require.EqualValues(t, 1, got[i].Load())
		}
	})
}

func TestOnceInATransaction(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		s, err := dedupsql.New(db, d)
		require.NoError(t, err)
		require.NoError(t, s.Migrate(t.Context()))
		once := func(commit bool) bool {
			tx, err := db.BeginTx(t.Context(), nil)
			require.NoError(t, err)
			first, err := s.Once(t.Context(), tx, "billing", "m1")
			require.NoError(t, err)
			if commit {
				require.NoError(t, tx.Commit())
			} else {
				require.NoError(t, tx.Rollback())
			}
			return first
		}
		require.True(t, once(false))
		require.True(t, once(true))
		require.False(t, once(true))
		state, err := s.Claim(t.Context(), "billing/m1", "x", time.Minute)
		require.NoError(t, err)
		require.Equal(t, dedup.Done, state, "handlers see it as well")
	})
}

// A handler that notes its work in a transaction may be called by a Dedup of the same name: the claim is no work that was done.
func TestOnceWithinAHandler(t *testing.T) {
	testdb.Each(t, func(t *testing.T, db *sql.DB, d sqldb.Dialect) {
		s, err := dedupsql.New(db, d)
		require.NoError(t, err)
		require.NoError(t, s.Migrate(t.Context()))
		did := 0
		broken := errors.New("broken")
		bill := func(fails error) client.Handler {
			return func(ctx context.Context, _ *client.Delivery) error {
				return sqldb.Within(ctx, db, func(tx *sql.Tx) error {
					first, err := s.Once(ctx, tx, "billing", "m1")
					if err != nil || !first {
						return err
					}
					if fails == nil {
						did++
					}
					return fails
				})
			}
		}
		for i, fails := range []error{broken, nil, nil} { // each in a process of its own
			once, err := dedup.New("billing", s, dedup.By(func(*client.Delivery) string { return "m1" }), dedup.WithLogger(nil))
			require.NoError(t, err)
			require.ErrorIs(t, once.Handler(bill(fails))(t.Context(), &client.Delivery{}), fails)
			require.Equal(t, min(i, 1), did)
		}
		require.NoError(t, bill(nil)(t.Context(), nil), "it may come without a Dedup as well")
		require.Equal(t, 1, did)
	})
}
