package grpcapi_test

import (
	"io"
	"testing"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/metaqtest"
)

func TestSettingsSuitTheLanguage(t *testing.T) {
	t.Parallel()
	server := metaqtest.Start(t)
	_, s := dial(t, server.Addr()).telemetry(producerSettings("t"))
	require.EqualValues(t, 4<<20, s.GetPublishing().GetMaxBodySize())
	require.Equal(t, time.Second, s.GetBackoffPolicy().GetExponentialBackoff().GetMax().AsDuration())
	require.NotNil(t, s.GetMetric())

	for _, language := range []v2.Language{v2.Language_LANGUAGE_UNSPECIFIED, v2.Language_PYTHON, v2.Language_NODE_JS} {
		asked := consumerSettings("g", "t")
		asked.UserAgent = &v2.UA{Language: language}
		_, s := dial(t, server.Addr()).telemetry(asked)
		require.EqualValues(t, 17, s.GetBackoffPolicy().GetMaxAttempts())
		require.EqualValues(t, 32, s.GetSubscription().GetReceiveBatchSize())
		require.Equal(t, 20*time.Second, s.GetSubscription().GetLongPollingTimeout().AsDuration())
		require.Equal(t, "t", s.GetSubscription().GetSubscriptions()[0].GetTopic().GetName())
		e := s.GetBackoffPolicy().GetExponentialBackoff()
		if language == v2.Language_NODE_JS {
			require.Equal(t, []time.Duration{time.Second, 2 * time.Hour}, []time.Duration{e.GetInitial().AsDuration(), e.GetMax().AsDuration()})
			require.InDelta(t, 1.69, e.GetMultiplier(), 0.01)
		} else {
			require.Len(t, s.GetBackoffPolicy().GetCustomizedBackoff().GetNext(), 18)
		}
	}
}

func TestTheGoClientReceivesSingleMessagesOfAFIFOGroup(t *testing.T) {
	t.Parallel()
	server := metaqtest.Start(t)
	require.NoError(t, administrator(t, server.Addr()).PutGroup(t.Context(), "fifo", admin.GroupConfig{ConsumeEnable: true, Orderly: true, RetryQueues: 1}))
	batchSize := func(group string, language v2.Language) int32 {
		asked := consumerSettings(group, "t")
		asked.UserAgent = &v2.UA{Language: language}
		_, s := dial(t, server.Addr()).telemetry(asked)
		return s.GetSubscription().GetReceiveBatchSize()
	}
	require.EqualValues(t, 1, batchSize("fifo", v2.Language_GOLANG))
	require.EqualValues(t, 32, batchSize("fifo", v2.Language_JAVA))
	require.EqualValues(t, 32, batchSize("unordered", v2.Language_GOLANG))
}

func TestAChangeOfTheGroupIsPushed(t *testing.T) {
	t.Parallel()
	server := metaqtest.Start(t)
	stream, s := dial(t, server.Addr()).telemetry(consumerSettings("g", "t"))
	require.False(t, s.GetSubscription().GetFifo())
	require.NoError(t, administrator(t, server.Addr()).PutGroup(t.Context(), "g", admin.GroupConfig{ConsumeEnable: true, Orderly: true, RetryQueues: 1, RetryMaxTimes: 2}))
	for !s.GetSubscription().GetFifo() {
		s = nextCommand(t, stream, (*v2.TelemetryCommand).GetSettings)
	}
	require.EqualValues(t, 3, s.GetBackoffPolicy().GetMaxAttempts())
}

func TestAMemberStaysWithItsStreamAndLeavesWithItsConnection(t *testing.T) {
	t.Parallel()
	server := metaqtest.Start(t)
	a := administrator(t, server.Addr())
	members := func() int { m, _ := a.Members(t.Context(), "g"); return len(m.Members) }
	polite, killed := dial(t, server.Addr()), dial(t, server.Addr())
	polite.telemetry(consumerSettings("g", "t"))
	killed.telemetry(consumerSettings("g", "t"))
	require.Eventually(t, func() bool { return members() == 2 }, limit, 10*time.Millisecond)
	r, err := polite.NotifyClientTermination(polite.ctx(), &v2.NotifyClientTerminationRequest{Group: named("g")})
	require.NoError(t, err)
	requireStatus(t, r.GetStatus(), v2.Code_OK)
	require.Equal(t, 1, members())
	killed.conn.Close()
	require.Eventually(t, func() bool { return members() == 0 }, limit, 10*time.Millisecond)
}

func TestAStreamThatOpensAfterTheTerminationIsEnded(t *testing.T) {
	t.Parallel()
	server := metaqtest.Start(t)
	a, c := administrator(t, server.Addr()), dial(t, server.Addr())
	members := func() int { m, _ := a.Members(t.Context(), "g"); return len(m.Members) }
	for name, restart := range map[string]func(){
		"route":     func() { must(c.QueryRoute(c.ctx(), &v2.QueryRouteRequest{Topic: named("t")})) },
		"heartbeat": func() { must(c.Heartbeat(c.ctx(), &v2.HeartbeatRequest{})) },
	} {
		requireStatus(t, must(c.NotifyClientTermination(c.ctx(), &v2.NotifyClientTerminationRequest{Group: named("g")})).GetStatus(), v2.Code_OK)
		late := must(c.Telemetry(c.ctx()))
		late.Send(&v2.TelemetryCommand{Command: &v2.TelemetryCommand_Settings{Settings: consumerSettings("g", "t")}}) // the stream may have ended already
		_, err := late.Recv()
		require.ErrorIs(t, err, io.EOF, name)
		require.Zero(t, members(), name)

		restart()
		c.telemetry(consumerSettings("g", "t"))
		require.Eventually(t, func() bool { return members() == 1 }, limit, 10*time.Millisecond, name)
	}
}
