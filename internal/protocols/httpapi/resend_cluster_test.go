package httpapi_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/deadletters"
	"github.com/metaqio/metaq/metaqtest"
)

func TestAResendSurvivesTheDeathOfItsLeaders(t *testing.T) {
	const each = 60 // in each shard
	c := metaqtest.StartCluster(t, metaqtest.Setting("shards", "3"))
	c.CreateTopic("T", 1)
	n := node{t, apiclient.Client{Address: c.Leader("broker-b").Addr()}}
	call[any](n, "POST /groups", object{"name": "G", "retry_max": 0})
	for _, shard := range c.Shards() {
		for i := range each {
			call[any](n, "POST /topics/T/messages?key=k&shard="+shard, fmt.Sprint(shard, i))
		}
	}
	until(t, "all are dead", func() bool {
		call[any](n, "POST /topics/T/receive?group=G&max=32&invisible=1h", nil)
		c.Advance(2 * time.Hour)
		return len(list[any](n, "/dead-letters/G?limit=1000")) == 3*each
	})
	require.Len(t, list[any](n, "/messages?key=k&limit=1000"), 6*each, "originals and dead letters of all shards")
	require.Len(t, list[any](n, "/topics/T/search?text=5&limit=4"), 3*15)

	job := call[deadletters.Resend](n, "POST /dead-letters/G/resend", object{"rate": 100})
	reaches := func(sent int64) {
		until(t, "the resend goes on", func() bool {
			return n.Do(t.Context(), "GET", "/resends/"+job.ID, nil, &job) == nil && (job.Sent >= sent || job.State != deadletters.ResendRunning)
		})
	}
	for _, sent := range []int64{10, 90} {
		reaches(sent)
		victim := c.Leader("")
		victim.Kill()
		for _, other := range c.Nodes() {
			if other != victim {
				n.Address = other.Addr()
			}
		}
		reaches(sent + 40)
		victim.Restart()
	}
	reaches(3*each + 1)
	require.Equal(t, []any{deadletters.ResendDone, int64(3 * each), int64(0)}, []any{job.State, job.Sent, job.Failed})
	c.WaitHealthy()
	copies := map[string]int{}
	for _, m := range c.Messages("%RETRY%G+T") {
		copies[string(m.Body)]++
	}
	require.Len(t, copies, 3*each)
	for body, count := range copies {
		require.Equal(t, 1, count, body)
	}
	until(t, "none is new", func() bool {
		groups, err := apiclient.All[deadletters.DeadLetterCount](t.Context(), &n.Client, "/dead-letters?state=all", 0)
		return err == nil && groups[0] == deadletters.DeadLetterCount{Group: "G", Resent: 3 * each}
	})
}
