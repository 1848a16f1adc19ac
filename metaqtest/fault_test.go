package metaqtest_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/message"
	"github.com/metaqio/metaq/metaqtest"
)

func TestRefusedWithACode(t *testing.T) {
	srv := metaqtest.Start(t)
	c := dial(t, srv)
	srv.Inject(metaqtest.Fault{Request: metaqtest.Send, Times: 2, Code: 2, Remark: "too busy"})
	for range 2 {
		a, err := trySend(t, c, "orders", "no")
		require.NoError(t, err)
		require.Equal(t, []any{int32(2), "too busy"}, []any{a.Code, a.Remark})
	}
	send(t, c, "orders", "yes")
	remove := srv.Inject(metaqtest.Fault{Code: 1})
	a, err := trySend(t, c, "orders", "no")
	require.NoError(t, err)
	require.Equal(t, int32(1), a.Code)
	remove()
	srv.Inject(metaqtest.Fault{Request: metaqtest.Pull, Code: 1})
	send(t, c, "orders", "again")
	require.Equal(t, []string{"yes", "again"}, bodies(srv, "orders"))
}

func TestARefusedJointPullDoesNotUseUpAFault(t *testing.T) {
	srv := metaqtest.Start(t)
	c := dial(t, srv)
	srv.Inject(metaqtest.Fault{Request: metaqtest.Pull, Times: 1, Code: 2, Remark: "too busy"})
	for i, code := range []int32{protocol.ReqPullQueues, protocol.ReqPullMessage, protocol.ReqPullMessage} {
		a, err := c.Call(t.Context(), &protocol.Command{Code: code})
		require.NoError(t, err)
		require.Equal(t, i < 2, a.Remark == "too busy", i)
	}
}

func TestAnswersAreLost(t *testing.T) {
	srv := metaqtest.Start(t)
	srv.CreateTopic("orders", 1) // otherwise the first send waits for the topic's creation
	c := dial(t, srv)
	srv.Inject(metaqtest.Fault{Request: metaqtest.Send, Times: 1, Lose: true})
	lost := make(chan struct{})
	c.Go(sendRequest("orders", "lost"), func(*protocol.Command, error) { close(lost) })
	send(t, c, "orders", "next") // responses are in order, so the server has already answered the first send
	require.Equal(t, []string{"lost", "next"}, bodies(srv, "orders"))
	select {
	case <-lost:
		t.Fatal("answered")
	default:
	}

	srv.Inject(metaqtest.Fault{Request: metaqtest.Send, Times: 1, Reset: true})
	_, err := trySend(t, c, "orders", "reset")
	require.Error(t, err)
	<-c.Done()
	require.Equal(t, []string{"lost", "next", "reset"}, bodies(srv, "orders"))
	send(t, dial(t, srv), "orders", "new connection")
}

func TestAnswersAreLate(t *testing.T) {
	srv := metaqtest.Start(t)
	srv.CreateTopic("orders", 1)
	c := dial(t, srv)
	srv.Inject(metaqtest.Fault{Request: metaqtest.Send, Times: 1, Delay: 50 * time.Millisecond})
	late := make(chan time.Time, 1)
	began := time.Now()
	c.Go(sendRequest("orders", "late"), func(*protocol.Command, error) { late <- time.Now() })
	send(t, c, "orders", "next")
	require.Len(t, bodies(srv, "orders"), 2)
	require.GreaterOrEqual(t, (<-late).Sub(began), 50*time.Millisecond)
}

// heartbeat sends a producer's heartbeat.
func heartbeat(t *testing.T, c *remoting.Client, group string) {
	t.Helper()
	body := protocol.AppendJSON(nil, &protocol.HeartbeatData{ClientID: "c1", ProducerDataSet: []protocol.ProducerData{{GroupName: group}}})
	a, err := c.Call(t.Context(), &protocol.Command{Code: protocol.ReqHeartBeat, Version: protocol.ServerVersion, Body: body})
	require.NoError(t, err)
	require.Equal(t, protocol.RespSuccess, int(a.Code), a.Remark)
}

func TestAdvanceChecksTransactions(t *testing.T) {
	srv := metaqtest.Start(t, metaqtest.StoppedClock())
	checks := make(chan struct{}, 100)
	c, err := remoting.Dial(t.Context(), srv.Addr(), remoting.ClientOptions{
		Timeout: time.Minute,
		OnRequest: func(_ *remoting.Client, cmd *protocol.Command) *protocol.Command {
			if cmd.Code == protocol.ReqCheckTransactionState {
				checks <- struct{}{}
			}
			return nil
		},
	})
	require.NoError(t, err)
	defer func() { c.Close(); <-c.Done() }()
	heartbeat(t, c, "P")
	cmd := sendRequest("orders", "half", message.PropertyHalf, "true", message.PropertyProducerGroup, "P", message.PropertyUniqueKey, "K")
	cmd.Ext.Set("sysFlag", "4")
	a, err := c.Call(t.Context(), cmd)
	require.NoError(t, err)
	require.Equal(t, protocol.RespSuccess, int(a.Code), a.Remark)
	srv.Advance(time.Second)
	require.Empty(t, checks)
	srv.Advance(5 * time.Second)
	<-checks
	srv.Advance(time.Minute)
	<-checks
}

func TestAdvanceEndsLeases(t *testing.T) {
	srv := metaqtest.Start(t, metaqtest.StoppedClock())
	lock := func(c *remoting.Client, client string) int {
		body := protocol.AppendJSON(nil, &protocol.LockBatchRequest{
			ClientId: client, ConsumerGroup: "G", MqSet: []protocol.MessageQueue{{BrokerName: "broker-a", Topic: "orders"}},
		})
		a, err := c.Call(context.Background(), &protocol.Command{Code: protocol.ReqLockBatchMq, Version: protocol.ServerVersion, Body: body})
		require.NoError(t, err)
		var got protocol.LockBatchResponse
		require.NoError(t, protocol.ParseJSON(a.Body, &got))
		return len(got.LockOKMQSet)
	}
	one, two := dial(t, srv), dial(t, srv)
	require.Equal(t, 1, lock(one, "c1"))
	srv.Advance(time.Minute - 1)
	require.Equal(t, 0, lock(two, "c2"))
	srv.Advance(1)
	require.Equal(t, 1, lock(two, "c2"))
}
