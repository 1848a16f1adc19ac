package kafka_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func (r *rig) hasGroup(name string) bool {
	_, exists := r.servers[r.running()].Broker().Group(name)
	return exists
}

func (r *rig) awaitExpiry(group string) {
	r.t.Helper()
	untilEqual(r.t, false, func() bool { return r.hasGroup(group) })
}

func TestOnlyUnusedGroupsOfKafkaExpire(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial().create("t", 1)
	c.send("t", 0, kafkatest.Values("a", "b"))
	require.NoError(t, r.api(http.MethodPost, "/groups", manage.NewGroup{Name: "created"}, nil))
	kept := []string{"created", "configured", "committed", "received"}
	for _, group := range kept {
		require.Zero(t, c.commit(outside(group), "t", 0, 1))
	}
	require.NoError(t, r.api(http.MethodPatch, "/groups/configured", manage.GroupChange{RetryMax: new(int32(3))}, nil))
	tool, err := r.rocket().Admin(t.Context())
	require.NoError(t, err)
	require.NoError(t, tool.Commit(t.Context(), "committed", admin.Queue{Topic: "t", Broker: "broker-a"}, 1))
	require.NoError(t, r.api(http.MethodPost, "/topics/t/receive?group=received", nil, nil))
	m := c.join("joined", "t")
	require.Zero(t, c.commit(m, "t", 0, 1))
	c.leave(c.join("empty", "t"))
	require.Zero(t, c.commit(outside("committing"), "t", 0, 1))
	require.Zero(t, c.commit(outside("abandoned"), "t", 0, 1))

	r.settings[0]["kafka-offsets-retention"] = "2s"
	r.restart(0)
	c = r.dial()
	untilEqual(t, code.None, func() code.Code { return c.commit(m, "t", 0, 1) })
	untilEqual(t, false, func() bool {
		require.Zero(t, c.commit(outside("committing"), "t", 0, 1))
		return r.hasGroup("abandoned")
	})
	require.False(t, r.hasGroup("empty"))
	require.Empty(t, c.committed("abandoned"))
	_, hasRetries := r.servers[0].Broker().CatalogTopic("%RETRY%abandoned")
	require.False(t, hasRetries)
	for _, group := range append(kept, "joined", "committing") {
		require.NotEmpty(t, c.committed(group), group)
	}
	untilEqual(t, true, func() bool {
		var events manage.Page[audit.Event]
		require.NoError(t, r.api(http.MethodGet, "/audit", nil, &events))
		return slices.ContainsFunc(events.Items, func(e audit.Event) bool { return e.Name == "abandoned" && e.User == audit.Server })
	})
	c.leave(m)
	r.awaitExpiry("joined")
}

func TestAtTheLimitGroupsWithoutOffsetsExpireAtOnce(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, map[string]string{"max-groups": "4", "kafka-offsets-retention": "off"})
	c := r.dial().create("t", 1)
	require.Zero(t, c.commit(outside("committed"), "t", 0, 0))
	c.join("joined", "t")
	for i := range 6 {
		var m member
		untilEqual(t, code.None, func() (result code.Code) { m, result = c.tryJoin(fmt.Sprint("anonymous", i), "t"); return result })
		c.leave(m)
	}
	require.True(t, r.hasGroup("joined"))
	require.NotEmpty(t, c.committed("committed"))
}

func TestARestartDoesNotBeginTheRetentionAnew(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, map[string]string{"kafka-offsets-retention": "20s"})
	c := r.dial().create("t", 1)
	require.Zero(t, c.state("returning", statement{0, 0, -1, ""}))
	require.Zero(t, c.state("abandoned", statement{0, 0, -1, ""}))
	untilEqual(t, 2, func() int { return len(r.servers[0].Broker().Records.Export("kafka-idle-groups")) })
	require.Zero(t, c.state("returning", statement{0, 0, -1, ""}))

	r.nodes[0].Stop()
	r.settings[0]["kafka-offsets-retention"], r.settings[0]["max-groups"] = "auto", "3"
	r.nodes[0].Start(t.Context(), testcluster.Config{Settings: r.settings[0], Join: r.nodes, Kafka: true, Configure: func(o *server.Options) {
		o.Now = func() time.Time { return time.Now().Add(8 * 24 * time.Hour) }
	}})
	r.servers[0] = r.nodes[0].WaitOpen()
	require.NoError(t, r.servers[0].Broker().ClockSet(t.Context()))
	require.NoError(t, r.api(http.MethodPost, "/groups", manage.NewGroup{Name: "third"}, nil)) // at the limit, a sweep comes within a second
	r.awaitExpiry("abandoned")
	require.True(t, r.hasGroup("returning"))
}

func TestAGroupExpiresOrStaysInAllShards(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3, map[string]string{"shards": "3", "kafka-offsets-retention": "4s"})
	c, _ := r.leader("t", -1)
	c.create("t", 3)
	commit := func(group string) {
		for partition := range int32(3) {
			untilEqual(t, code.None, func() code.Code { c, _ := r.leader("t", -1); return c.commit(outside(group), "t", partition, 0) })
		}
	}
	commit("shared")
	tool, err := r.rocket().Admin(t.Context())
	require.NoError(t, err)
	testcluster.Until(t, func() error {
		return tool.Commit(t.Context(), "shared", admin.Queue{Topic: "t", Broker: "broker-b"}, 0)
	})
	commit("shared") // in case that it has expired before the other protocol came
	commit("abandoned")
	r.awaitExpiry("abandoned")
	for group, want := range map[string]int{"shared": 3, "abandoned": 0} {
		untilEqual(t, want, func() int { c, _ := r.leader("t", -1); return len(c.stated(group)) })
	}
}

func TestNoGroupExpiresThatWouldNeedApprovalToReturn(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, map[string]string{"kafka-offsets-retention": "20s"})
	require.Zero(t, r.dial().create("t", 1).commit(outside("abandoned"), "t", 0, 0))
	expiring := func() int { return len(r.servers[0].Broker().Records.Export("kafka-idle-groups")) }
	untilEqual(t, 1, expiring)
	require.NoError(t, r.api(http.MethodPut, "/environment", map[string]string{"mode": "controlled", "name": "production"}, nil))
	untilEqual(t, 0, expiring)
	require.True(t, r.hasGroup("abandoned"))
}

func TestAskingForExpiryTwiceKeepsIt(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	require.NoError(t, r.api(http.MethodPost, "/groups", manage.NewGroup{Name: "g"}, nil))
	for range 2 {
		var result manage.GroupConfig
		require.NoError(t, r.api(http.MethodPatch, "/groups/g", manage.GroupChange{Attributes: map[string]string{"kafka.expires": "true"}}, &result))
		require.Equal(t, "true", result.Attributes["kafka.expires"])
	}
}
