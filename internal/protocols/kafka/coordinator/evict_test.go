package coordinator

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

func TestMembersAreEvictedWhenATopicLeavesAShard(t *testing.T) {
	requests := map[string]func(*rig, *consumer) error{
		"heartbeat": func(r *rig, c *consumer) error { return r.Heartbeat(c.ref) },
		"commit":    func(r *rig, c *consumer) error { return r.commit(c.ref) },
		"join":      func(r *rig, c *consumer) error { return <-c.join(r.t.Context()).joins },
	}
	for change, shards := range map[string]TopicShards{"removed": {"t": {"a": 0}}, "added again": {"t": {"a": 0, "b": 1}}} {
		for name, request := range requests {
			t.Run(change+"/"+name, func(t *testing.T) {
				play(t, func(t *testing.T, r *rig) {
					r.shards = TopicShards{"t": {"a": 0}, "deleted": {"a": 0}}
					a, b := r.pair(r.consumer(""), r.consumer("static"))
					r.shards = TopicShards{"t": {"a": 0, "b": 0}}
					require.NoError(t, r.Heartbeat(b.ref), "an added shard and a deleted topic evict nobody")

					r.shards = shards
					r.restart()
					require.Equal(t, code.UnknownMemberID, request(r, a))
					require.Equal(t, code.UnknownMemberID, r.Heartbeat(b.ref))
					require.Zero(t, r.bytes.Load())

					a, _ = r.pair(r.consumer(""), r.consumer("static"))
					require.NoError(t, r.commit(a.ref))
				})
			})
		}
	}
}

func TestHeartbeatsDoNotReadTheSubscriptionAgain(t *testing.T) {
	play(t, func(t *testing.T, r *rig) {
		r.shards = TopicShards{"t": {"a": 0}}
		a, _ := r.pair(r.consumer(""), r.consumer(""))
		require.NoError(t, r.Heartbeat(a.ref))
		require.NoError(t, r.Heartbeat(a.ref))
		before := r.lookups.Load()
		for range 10 {
			require.NoError(t, r.Heartbeat(a.ref))
		}
		require.Equal(t, before, r.lookups.Load())
	})
}

// A member of the consumer protocol chooses its ID, and keeps it when it joins again.
func TestALateEvictionSparesAMemberThatHasJoinedAgain(t *testing.T) {
	play(t, func(t *testing.T, r *rig) {
		a := r.beater("a", "t").beat()
		late, _ := r.evictions.Load("a")
		late.(func())()
		synctest.Wait()
		a.fails(code.UnknownMemberID)

		a = r.beater("a", "t").beat()
		late.(func())()
		synctest.Wait()
		a.beat()
	})
}
