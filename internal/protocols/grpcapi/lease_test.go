package grpcapi_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/metaqtest"
)

// pushing is the request of a push consumer, for all shards.
func pushing(group, topic string) *v2.ReceiveMessageRequest {
	r := receiving(group, topic)
	r.AutoRenew, r.InvisibleDuration = true, nil
	return r
}

// attemptsOf describes messages as "start of the body/delivery attempt".
func attemptsOf(messages []*v2.Message) (list []string) {
	for _, m := range messages {
		list = append(list, fmt.Sprintf("%.5s/%d", m.GetBody(), m.GetSystemProperties().GetDeliveryAttempt()))
	}
	return list
}

func (c *rawClient) forward(group string, m *v2.Message) *v2.Status {
	c.t.Helper()
	answer, err := c.ForwardMessageToDeadLetterQueue(c.ctx(), &v2.ForwardMessageToDeadLetterQueueRequest{
		Group: named(group), Topic: m.GetTopic(), ReceiptHandle: m.GetSystemProperties().GetReceiptHandle(),
	})
	require.NoError(c.t, err)
	return answer.GetStatus()
}

// as gives a client the ID of another, as if a load balancer had passed that one's calls to another node.
func (c *rawClient) as(other *rawClient) *rawClient {
	c.id, c.header = other.id, other.header
	return c
}

func TestAPushConsumerSettlesThroughAnyNodeAfterAChangeOfLeader(t *testing.T) {
	t.Parallel()
	cluster := startCluster(t, metaqtest.StoppedClock()) // so no lease ends by itself
	nodes := cluster.Nodes()
	home := dial(t, nodes[1].Addr())
	elsewhere, next := dial(t, nodes[2].Addr()).as(home), dial(t, nodes[2].Addr())
	home.telemetry(consumerSettings("g", "orders"))
	const n = 12
	for i := range n {
		home.send(newMessage("orders", fmt.Sprint(i)))
	}
	request := pushing("g", "orders")
	request.AttemptId = new("lost")
	_, lost := home.tryReceive(request)
	nodes[0].Kill()
	for _, shard := range cluster.Shards() {
		cluster.Leader(shard)
	}

	held := home.receive(request, len(lost))
	require.Equal(t, attemptsOf(lost), attemptsOf(held))
	held = append(held, home.receive(pushing("g", "orders"), n-len(held))...)
	beat, err := elsewhere.Heartbeat(elsewhere.ctx(), &v2.HeartbeatRequest{Group: named("g"), ClientType: v2.ClientType_PUSH_CONSUMER})
	require.NoError(t, err)
	requireStatus(t, beat.GetStatus(), v2.Code_OK)
	for range 2 {
		elsewhere.ack("g", held[0])
		requireStatus(t, elsewhere.forward("g", held[1]), v2.Code_OK)
	}
	requireStatus(t, elsewhere.forward("other", held[2]), v2.Code_INVALID_RECEIPT_HANDLE, "another group's")
	requireStatus(t, elsewhere.changeInvisible("g", held[2], 0).GetStatus(), v2.Code_OK)
	suspended, err := elsewhere.ChangeInvisibleDuration(elsewhere.ctx(), &v2.ChangeInvisibleDurationRequest{
		Group: named("g"), Topic: named("orders"), ReceiptHandle: held[3].GetSystemProperties().GetReceiptHandle(),
		InvisibleDuration: durationpb.New(0), Suspend: new(true),
	})
	require.NoError(t, err)
	requireStatus(t, suspended.GetStatus(), v2.Code_OK)
	require.ElementsMatch(t, []string{string(held[2].GetBody()) + "/2", string(held[3].GetBody()) + "/1"}, attemptsOf(next.receive(receiving("g", "orders"), 2)))

	left, err := elsewhere.NotifyClientTermination(elsewhere.ctx(), &v2.NotifyClientTerminationRequest{Group: named("g")})
	require.NoError(t, err)
	requireStatus(t, left.GetStatus(), v2.Code_OK)
	require.ElementsMatch(t, attemptsOf(held[4:]), attemptsOf(next.receive(receiving("g", "orders"), n-4)))
	next.requireEmpty("g", "orders")
	dead := cluster.Messages("%DLQ%g")
	require.Len(t, dead, 1)
	require.Equal(t, held[1].GetBody(), dead[0].Body)
}

// C124: the client ends the call while the server writes the answer.
func TestMessagesOfABrokenAnswerComeAgainAtOnce(t *testing.T) {
	t.Parallel()
	server := metaqtest.Start(t, metaqtest.StoppedClock(), metaqtest.Setting("max-pull-bytes", "8MiB"))
	server.CreateTopic("orders", 1)
	c, slow := dial(t, server.Addr()), dial(t, server.Addr(), grpc.WithStaticStreamWindowSize(64<<10))
	c.send(newMessage("orders", "small"))
	c.send(newMessage("orders", "long "+strings.Repeat("x", 1<<20)))
	ctx, cancel := context.WithCancel(slow.ctx())
	stream, err := slow.ReceiveMessage(ctx, pushing("g", "orders"))
	require.NoError(t, err)
	_, err = stream.Recv()
	require.NoError(t, err)
	cancel()
	again := c.receive(receiving("g", "orders"), 2)
	require.ElementsMatch(t, []string{"small/1", "long /1"}, attemptsOf(again))

	c.send(newMessage("orders", "small"))
	c.send(newMessage("orders", "large"+strings.Repeat("x", 4<<20-5)))
	_, _, err = readReceive(slow.ReceiveMessage(slow.ctx(), pushing("g", "orders"), grpc.MaxCallRecvMsgSize(4<<20)))
	require.ErrorContains(t, err, "larger than max")
	require.ElementsMatch(t, []string{"small/1", "large/2"}, attemptsOf(c.receive(receiving("g", "orders"), 2)), "else it would block such a client for ever")
}

func TestAGroupMovesFromClassicConsumersWithItsRetries(t *testing.T) {
	t.Parallel()
	cluster := startCluster(t, metaqtest.StoppedClock())
	cluster.CreateTopic("orders", 1)
	c := dial(t, cluster.Nodes()[1].Addr())
	classic, err := client.New(cluster.Addr())
	require.NoError(t, err)
	defer classic.Close()
	var handled atomic.Int32
	consumer, err := classic.Consumer("g", func(_ context.Context, d *client.Delivery) error {
		handled.Add(1)
		if d.Body[0] == 'f' {
			return errors.New("not now")
		}
		return nil
	}, client.Subscribe("orders", "*"))
	require.NoError(t, err)
	require.NoError(t, consumer.Ready(c.ctx()))
	var want []string
	for i := range 6 {
		c.send(newMessage("orders", fmt.Sprint("ok", i)))
		c.send(newMessage("orders", fmt.Sprint("f", i)))
		want = append(want, fmt.Sprint("f", i, "/2"), fmt.Sprint("new", i, "/1"))
	}
	require.Eventually(t, func() bool { return handled.Load() == 12 }, limit, time.Millisecond)
	status, _ := c.tryReceive(receiving("g", "orders"))
	requireStatus(t, status, v2.Code_PRECONDITION_FAILED, "pulls topic orders", "stop the members that pull")

	require.NoError(t, consumer.Close())
	cluster.WaitLag("g", "orders", 0)
	for i := range 6 {
		c.send(newMessage("orders", fmt.Sprint("new", i)))
	}
	cluster.Advance(time.Minute)
	require.ElementsMatch(t, want, attemptsOf(c.receive(receiving("g", "orders"), len(want))))
	c.requireEmpty("g", "orders")
}
