package metaqtest_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/message"
	"github.com/metaqio/metaq/metaqtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// dial connects to a server.
func dial(t *testing.T, srv *metaqtest.Server) *remoting.Client {
	t.Helper()
	c, err := remoting.Dial(t.Context(), srv.Addr(), remoting.ClientOptions{Timeout: time.Minute})
	require.NoError(t, err)
	t.Cleanup(func() { c.Close(); <-c.Done() })
	return c
}

// sendRequest returns the request that sends a message.
func sendRequest(topic, body string, properties ...string) *protocol.Command {
	cmd := &protocol.Command{Code: protocol.ReqSendMessage, Version: protocol.ServerVersion, Body: []byte(body)}
	var props []byte
	for i := 0; i < len(properties); i += 2 {
		props = message.AppendProperty(props, properties[i], properties[i+1])
	}
	h := protocol.SendMessageRequest{
		ProducerGroup: []byte("P"), Topic: []byte(topic), DefaultTopic: []byte("TBW102"), DefaultTopicQueueNums: 1,
		Properties: &protocol.Field{Value: props},
	}
	h.Encode(&cmd.Ext)
	return cmd
}

// trySend sends a message and returns the response.
func trySend(t *testing.T, c *remoting.Client, topic, body string, properties ...string) (*protocol.Command, error) {
	t.Helper()
	return c.Call(context.Background(), sendRequest(topic, body, properties...))
}

// send sends a message that must be stored.
func send(t *testing.T, c *remoting.Client, topic, body string, properties ...string) {
	t.Helper()
	a, err := trySend(t, c, topic, body, properties...)
	require.NoError(t, err)
	require.Equal(t, protocol.RespSuccess, int(a.Code), a.Remark)
}

// bodies returns the bodies of a topic's messages.
func bodies(srv *metaqtest.Server, topic string) (out []string) {
	for _, m := range srv.Messages(topic) {
		out = append(out, string(m.Body))
	}
	return out
}

func TestMessages(t *testing.T) {
	srv := metaqtest.Start(t)
	srv.CreateTopic("orders", 3)
	require.Empty(t, srv.Messages("orders"))
	require.Empty(t, srv.Messages("none"))
	c := dial(t, srv)
	for i := range 1200 { // more than Messages reads in one page
		send(t, c, "orders", fmt.Sprint(i), message.PropertyTags, "new", message.PropertyUniqueKey, "K", "colour", "red")
	}
	got := srv.Messages("orders")
	require.Len(t, got, 1200)
	m := got[7]
	require.Equal(t, "7", string(m.Body))
	require.Equal(t, []any{"K", "new", "red", int64(7)}, []any{m.ID, m.Tag, m.Properties["colour"], m.Offset})
	srv.WaitLag("billing", "orders", 1200)
}

func TestSendWithoutAClient(t *testing.T) {
	srv := metaqtest.Start(t)
	srv.Send(metaqtest.Message{Topic: "orders", Queue: 2, Body: []byte("hello"), Tag: "new", Keys: "k1 k2", Properties: map[string]string{"colour": "red"}})
	srv.Send(metaqtest.Message{Topic: "orders", Body: []byte("later"), Properties: map[string]string{"DELAY": "18"}})
	got := srv.Messages("orders")
	require.Len(t, got, 1)
	m := got[0]
	require.Len(t, m.ID, 32)
	require.Equal(t, []any{"orders", 2, "hello", "new", "k1 k2", "red"}, []any{m.Topic, m.Queue, string(m.Body), m.Tag, m.Keys, m.Properties["colour"]})
	srv.Advance(2 * time.Hour)
	require.Len(t, srv.Messages("orders"), 2)
}

func TestAdvance(t *testing.T) {
	srv := metaqtest.Start(t, metaqtest.StoppedClock())
	c := dial(t, srv)
	send(t, c, "orders", "now")
	send(t, c, "orders", "later", message.PropertyDelayLevel, "18") // two hours
	srv.Advance(2*time.Hour - time.Second)
	require.Equal(t, []string{"now"}, bodies(srv, "orders"))
	srv.Advance(time.Second)
	require.Equal(t, []string{"now", "later"}, bodies(srv, "orders"))
	got := srv.Messages("orders")
	require.Equal(t, 2*time.Hour, got[1].Stored.Sub(got[0].Stored))
}

func TestRestartAndKill(t *testing.T) {
	srv := metaqtest.Start(t)
	var want []string
	for i, again := range []func(){srv.Restart, srv.Kill, srv.Kill, srv.Restart, func() {}} {
		c := dial(t, srv)
		body := fmt.Sprint(i)
		send(t, c, "orders", body)
		want = append(want, body)
		again()
		require.Equal(t, want, bodies(srv, "orders"))
	}
}

func TestCutPowerLosesWhatWasNotSynced(t *testing.T) {
	srv := metaqtest.Start(t, metaqtest.Setting("durability", "sync"))
	send(t, dial(t, srv), "orders", "safe")
	srv.CutPower()
	require.Equal(t, []string{"safe"}, bodies(srv, "orders"))
	srv = metaqtest.Start(t, metaqtest.Setting("sync-interval", "1m"))
	send(t, dial(t, srv), "orders", "lost")
	srv.CutPower()
	require.Empty(t, bodies(srv, "orders"))
}

func TestConnections(t *testing.T) {
	srv := metaqtest.Start(t)
	c := dial(t, srv)
	send(t, c, "orders", "0")
	srv.RefuseConnections(true)
	send(t, c, "orders", "1")
	other, err := remoting.Dial(t.Context(), srv.Addr(), remoting.ClientOptions{Timeout: time.Minute})
	if err == nil { // the dial may succeed before the connection is reset
		_, err = trySend(t, other, "orders", "2")
		other.Close()
		<-other.Done()
	}
	require.Error(t, err)
	srv.RefuseConnections(false)
	srv.DropConnections()
	<-c.Done()
	send(t, dial(t, srv), "orders", "3")
	require.Equal(t, []string{"0", "1", "3"}, bodies(srv, "orders"))
}

func TestManyServers(t *testing.T) {
	for i := range 32 {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			srv := metaqtest.Start(t)
			send(t, dial(t, srv), "orders", fmt.Sprint(i))
			require.Equal(t, []string{fmt.Sprint(i)}, bodies(srv, "orders"))
		})
	}
}

// BenchmarkStart starts and stops a server.
func BenchmarkStart(b *testing.B) {
	for b.Loop() {
		startAndStop(b)
	}
}

// A cleanupRecorder is a TB that collects cleanup functions, so that the caller can run them before the test ends.
type cleanupRecorder struct {
	metaqtest.TB
	cleanups []func()
}

func (c *cleanupRecorder) Cleanup(f func()) { c.cleanups = append(c.cleanups, f) }

func startAndStop(tb testing.TB) {
	c := &cleanupRecorder{TB: tb}
	metaqtest.Start(c)
	for _, f := range slices.Backward(c.cleanups) {
		f()
	}
}
