package amqp_test

import (
	"errors"
	"log/slog"
	"maps"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/testing/amqptest"
	"github.com/metaqio/metaq/internal/testing/testcluster"
)

// rig is one server or a cluster, whose logs must have no errors.
type rig struct {
	t        testing.TB
	nodes    testcluster.Cluster
	settings []map[string]string
	servers  []*server.Server
	errors   testcluster.ErrorLog
	disk     *testcluster.Disk
	ahead    atomic.Int64 // of the servers' clocks
}

func newRig(t testing.TB, size int, settings map[string]string) *rig {
	r := &rig{t: t, servers: make([]*server.Server, size), disk: testcluster.NewDisk()}
	for range size {
		own := map[string]string{"data": t.TempDir(), "segment-bytes": "16MiB", "disk-stop-use": "100", "disk-max-use": "100", "durability": "async"}
		maps.Copy(own, settings)
		r.nodes, r.settings = append(r.nodes, testcluster.NewNode(t)), append(r.settings, own)
	}
	for i := range r.nodes {
		r.start(i)
	}
	for i, n := range r.nodes {
		r.servers[i] = n.WaitOpen()
	}
	if size > 1 {
		require.NoError(t, r.nodes.WaitHealthy())
	}
	t.Cleanup(func() { require.Zero(t, r.errors.Load(), "errors in the log") })
	return r
}

func (r *rig) start(i int) {
	r.nodes[i].Start(r.t.Context(), testcluster.Config{Settings: r.settings[i], Join: r.nodes, AMQP: true, Configure: func(o *server.Options) {
		o.Disk = r.disk
		o.Now = func() time.Time { return time.Now().Add(time.Duration(r.ahead.Load())) }
		o.Log = slog.New(slog.NewTextHandler(&r.errors, &slog.HandlerOptions{Level: slog.LevelError}))
	}})
}

func (r *rig) restart(i int) {
	r.nodes[i].Stop()
	r.start(i)
	r.servers[i] = r.nodes[i].WaitOpen()
}

func (r *rig) api(method, path string, in, out any) error {
	return (&apiclient.Client{Address: r.nodes[0].Addr()}).Do(r.t.Context(), method, path, in, out)
}

// conn is a connection whose requests on channel 1 have to succeed.
type conn struct {
	*amqptest.Conn
	t testing.TB
}

func (r *rig) dial(node int) conn { return r.dialWith(node, amqptest.Options{}) }

func (r *rig) dialWith(node int, o amqptest.Options) conn {
	c, err := amqptest.Dial(r.nodes[node].AMQPAddr(), o)
	require.NoError(r.t, err)
	r.t.Cleanup(func() { c.Close() })
	return conn{c, r.t}
}

func call[R wire.Method](c conn, m wire.Method) R {
	c.t.Helper()
	answer, err := amqptest.Call[R](c.Conn, 1, m)
	require.NoError(c.t, err)
	return answer
}

func await[R wire.Method](c conn) (R, amqptest.Message) {
	c.t.Helper()
	method, m, err := amqptest.Await[R](c.Conn, 1)
	require.NoError(c.t, err)
	return method, m
}

func (c conn) send(m wire.Method) { require.NoError(c.t, c.Send(1, m)) }

// refused sends a method unless it is nil, and requires a close with a code. It opens the channel again if it can.
func (c conn) refused(code wire.Code, m wire.Method) *wire.Error {
	c.t.Helper()
	if m != nil {
		c.send(m)
	}
	_, err := c.Next(1)
	e, ok := errors.AsType[*wire.Error](err)
	require.True(c.t, ok, "%v", err)
	require.Equal(c.t, code, e.Code, e.Text)
	if !code.ClosesConnection() {
		call[*wire.ChannelOpenOK](c, &wire.ChannelOpen{})
	}
	return e
}

// fields makes a table of names and values in turn.
func fields(pairs ...any) wire.Table {
	var list []wire.Field
	for i := 0; i < len(pairs); i += 2 {
		f := wire.Field{Name: pairs[i].(string)}
		switch v := pairs[i+1].(type) {
		case string:
			f.Value = wire.StringValue(v)
		case int:
			f.Value = wire.Int32Value(int32(v))
		default:
			f.Value = v.(wire.Value)
		}
		list = append(list, f)
	}
	t, err := wire.NewTable(list...)
	if err != nil {
		panic(err)
	}
	return t
}

func property(which wire.Property, v wire.Value) wire.Properties {
	p, err := wire.Properties{}.With(which, v)
	if err != nil {
		panic(err)
	}
	return p
}

func headers(pairs ...any) wire.Properties {
	return property(wire.Headers, wire.TableValue(fields(pairs...)))
}

func (c conn) declare(queue string, arguments ...any) *wire.QueueDeclareOK {
	c.t.Helper()
	return call[*wire.QueueDeclareOK](c, &wire.QueueDeclare{Queue: queue, Durable: true, Arguments: fields(arguments...)})
}

func (c conn) status(queue string) *wire.QueueDeclareOK {
	c.t.Helper()
	return call[*wire.QueueDeclareOK](c, &wire.QueueDeclare{Queue: queue, Passive: true})
}

// exists is false after the server's 404. It purges the queue, because a passive declaration would count as a use.
func (c conn) exists(queue string) bool {
	_, err := amqptest.Call[*wire.QueuePurgeOK](c.Conn, 1, &wire.QueuePurge{Queue: queue})
	if err == nil {
		return true
	}
	e, ok := errors.AsType[*wire.Error](err)
	require.True(c.t, ok && !e.Code.ClosesConnection(), "%v", err)
	call[*wire.ChannelOpenOK](c, &wire.ChannelOpen{})
	return e.Code != wire.NotFound
}

func (c conn) awaitDeletion(queue string) {
	testcluster.Until(c.t, func() error {
		if c.exists(queue) {
			return errors.New("the queue exists")
		}
		return nil
	})
}

func (c conn) exchange(name, kind string, arguments ...any) {
	c.t.Helper()
	call[*wire.ExchangeDeclareOK](c, &wire.ExchangeDeclare{Exchange: name, Type: kind, Durable: true, Arguments: fields(arguments...)})
}

func (c conn) bind(queue, exchange, key string, arguments ...any) {
	c.t.Helper()
	call[*wire.QueueBindOK](c, &wire.QueueBind{Queue: queue, Exchange: exchange, RoutingKey: key, Arguments: fields(arguments...)})
}

// publish sends a message for each word.
func (c conn) publish(exchange, key, bodies string) {
	c.publishWith(exchange, key, bodies, wire.Properties{})
}

func (c conn) publishWith(exchange, key, bodies string, p wire.Properties) {
	for body := range strings.FieldsSeq(bodies) {
		require.NoError(c.t, c.Publish(1, &wire.BasicPublish{Exchange: exchange, RoutingKey: key}, p, []byte(body)))
	}
}

// get returns a nil method if the queue is empty.
func (c conn) get(queue string, noAck bool) (*wire.BasicGetOK, amqptest.Message) {
	c.t.Helper()
	c.send(&wire.BasicGet{Queue: queue, NoAck: noAck})
	m, err := c.Next(1, wire.IDBasicGetOK, wire.IDBasicGetEmpty)
	require.NoError(c.t, err)
	ok, _ := m.Method.(*wire.BasicGetOK)
	return ok, m
}

func describe(body []byte, redelivered bool) string {
	if redelivered {
		return string(body) + "'"
	}
	return string(body)
}

// drain takes all messages of a queue, and returns their bodies. A redelivered one has an apostrophe.
func (c conn) drain(queue string) string {
	c.t.Helper()
	var bodies []string
	for ok, m := c.get(queue, true); ok != nil; ok, m = c.get(queue, true) {
		bodies = append(bodies, describe(m.Body, ok.Redelivered))
	}
	return strings.Join(bodies, " ")
}

func (c conn) consume(queue string, prefetch uint16) string {
	c.t.Helper()
	call[*wire.BasicQosOK](c, &wire.BasicQos{PrefetchCount: prefetch})
	return call[*wire.BasicConsumeOK](c, &wire.BasicConsume{Queue: queue}).ConsumerTag
}

// expect requires deliveries with these bodies, as drain writes them, and returns the last one.
func (c conn) expect(bodies string) (d *wire.BasicDeliver, m amqptest.Message) {
	c.t.Helper()
	for body := range strings.FieldsSeq(bodies) {
		d, m = await[*wire.BasicDeliver](c)
		require.Equal(c.t, body, describe(m.Body, d.Redelivered))
	}
	return d, m
}

func (c conn) close() {
	_, err := amqptest.Call[*wire.ConnectionCloseOK](c.Conn, 0, &wire.ConnectionClose{Code: wire.ReplySuccess})
	require.NoError(c.t, err)
}
