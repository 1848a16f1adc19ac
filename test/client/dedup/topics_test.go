package dedup_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/dedup"
)

// deliver gives a message to the handler of a new process.
func deliver(t *testing.T, s dedup.Store, topic, key string, work func() error) error {
	t.Helper()
	d, err := dedup.New("G", s, dedup.By(func(*client.Delivery) string { return key }))
	require.NoError(t, err)
	return d.Handler(func(context.Context, *client.Delivery) error { return work() })(t.Context(), &client.Delivery{Queue: client.Queue{Topic: topic}})
}

func handled(t *testing.T, s dedup.Store, topic, key string) (called bool) {
	t.Helper()
	require.NoError(t, deliver(t, s, topic, key, func() error { called = true; return nil }))
	return called
}

func TestKeysAreScopedByTopic(t *testing.T) {
	each(t, time.Hour, func(t *testing.T, s dedup.Store, pass func(time.Duration)) {
		for _, key := range []string{"1001", "0123456789abcdef0123456789abcdef"} {
			require.True(t, handled(t, s, "orders", key))
			claims(t, s, dedup.Done, "G/"+key, "an earlier version")
			pass(40 * time.Minute)
			require.True(t, handled(t, s, "refunds", key))
			require.False(t, handled(t, s, "orders", key))
			pass(40 * time.Minute)
			require.False(t, handled(t, s, "refunds", key), "each topic has its own time")
			require.True(t, handled(t, s, "orders", key))
		}
	})
}

func TestRecordsOfEarlierVersionsCountForAllTopics(t *testing.T) {
	each(t, time.Hour, func(t *testing.T, s dedup.Store, _ func(time.Duration)) {
		broken := errors.New("broken")
		require.ErrorIs(t, deliver(t, s, "orders", "1001", func() error {
			claims(t, s, dedup.Taken, "G/1001", "old")
			return broken
		}), broken)
		claims(t, s, dedup.Mine, "G/1001", "old")
		require.Error(t, deliver(t, s, "orders", "1001", func() error { return nil }))
		require.NoError(t, s.Finish(t.Context(), "G/1001", "old"))
		require.False(t, handled(t, s, "orders", "1001"))
		require.False(t, handled(t, s, "refunds", "1001"))
	})
}

// hooked calls a function before each claim.
type hooked struct {
	dedup.Store
	before func(work string)
}

func (s hooked) Claim(ctx context.Context, work, holder string, lease time.Duration) (dedup.State, error) {
	s.before(work)
	return s.Store.Claim(ctx, work, holder, lease)
}

func TestRecordsExpireBetweenTwoClaims(t *testing.T) {
	each(t, time.Hour, func(t *testing.T, s dedup.Store, pass func(time.Duration)) {
		require.True(t, handled(t, s, "orders", "1001"))
		require.True(t, handled(t, hooked{s, func(work string) {
			if work == "G@/1001" {
				pass(2 * time.Hour)
			}
		}}, "refunds", "1001"))
	})
}
