package stomp_test

import (
	"errors"
	"io"
	"log/slog"
	"maps"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/protocols/stomp/frame"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/testing/amqptest"
	"github.com/metaqio/metaq/internal/testing/stomptest"
	"github.com/metaqio/metaq/internal/testing/testcluster"
)

// rig is one server or a cluster, whose logs must have no errors.
type rig struct {
	nodes   testcluster.Cluster
	servers []*server.Server
	disk    *testcluster.Disk
	errors  testcluster.ErrorLog
}

func newRig(t *testing.T, size int, settings map[string]string) *rig {
	t.Parallel()
	r, data := &rig{disk: testcluster.NewDisk()}, t.TempDir()
	for range size {
		r.nodes = append(r.nodes, testcluster.NewNode(t))
	}
	for i, n := range r.nodes {
		own := map[string]string{"data": filepath.Join(data, strconv.Itoa(i)), "segment-bytes": "16MiB", "disk-stop-use": "100", "disk-max-use": "100", "durability": "async"}
		maps.Copy(own, settings)
		n.Start(t.Context(), testcluster.Config{Settings: own, Join: r.nodes, AMQP: true, STOMP: true, Configure: func(o *server.Options) {
			o.Disk = r.disk
			o.Log = slog.New(slog.NewTextHandler(&r.errors, &slog.HandlerOptions{Level: slog.LevelError}))
		}})
	}
	for _, n := range r.nodes {
		r.servers = append(r.servers, n.WaitOpen())
	}
	if size > 1 {
		require.NoError(t, r.nodes.WaitHealthy())
	}
	t.Cleanup(func() { require.Zero(t, r.errors.Load(), "errors in the log") })
	return r
}

// conn is a connection whose requests have to succeed.
type conn struct {
	*stomptest.Conn
	t *testing.T
}

func (r *rig) open(t *testing.T, node int) conn {
	raw, err := net.Dial("tcp", r.nodes[node].STOMPAddr())
	require.NoError(t, err)
	t.Cleanup(func() { raw.Close() })
	return conn{stomptest.NewConn(raw), t}
}

func (r *rig) dial(t *testing.T, headers ...string) conn { return r.open(t, 0).connect(headers...) }

func (c conn) connect(headers ...string) conn {
	c.t.Helper()
	_, err := c.Connect(headers...)
	require.NoError(c.t, err)
	return c
}

func (c conn) call(command string, headers ...string) {
	c.t.Helper()
	require.NoError(c.t, c.Call(command, "", headers...))
}

func (c conn) write(text string) {
	_, err := io.WriteString(c, text)
	require.NoError(c.t, err)
}

// send stores a message for each word.
func (c conn) send(to, bodies string, headers ...string) {
	c.t.Helper()
	for body := range strings.FieldsSeq(bodies) {
		require.NoError(c.t, c.Call(frame.Send, body, append(headers, "destination", to)...))
	}
}

// subscribe uses the destination as the id, unless the headers have one.
func (c conn) subscribe(to string, headers ...string) {
	c.t.Helper()
	c.call(frame.Subscribe, append(headers, "id", to, "destination", to)...)
}

func headersOf(f *frame.Frame) map[string]string {
	all := map[string]string{}
	for _, h := range f.Headers {
		all[h.Name] = h.Value
	}
	return all
}

// expect requires messages with these bodies, and returns their headers. A redelivered one has an apostrophe.
func (c conn) expect(bodies string) (list []map[string]string) {
	c.t.Helper()
	for want := range strings.FieldsSeq(bodies) {
		f, err := c.Next(frame.Message)
		require.NoError(c.t, err)
		headers, got := headersOf(f), string(f.Body)
		if headers["redelivered"] == "true" {
			got += "'"
		}
		require.Equal(c.t, want, got)
		list = append(list, headers)
	}
	return list
}

// refused requires an ERROR, and returns its headers.
func (c conn) refused(err error, title, detail string) map[string]string {
	c.t.Helper()
	r, ok := errors.AsType[stomptest.Refusal](err)
	require.True(c.t, ok, "%v", err)
	require.Equal(c.t, title, headersOf(r.Frame)["message"], r.Error())
	require.Contains(c.t, string(r.Body), detail)
	return headersOf(r.Frame)
}

func (c conn) nextError() error {
	_, err := c.Next(frame.Error)
	return err
}

func (c conn) requireClosed() {
	c.t.Helper()
	require.ErrorIs(c.t, c.nextError(), io.EOF)
}

func (r *rig) amqp(t *testing.T) *amqptest.Conn {
	c, err := amqptest.Dial(r.nodes[0].AMQPAddr(), amqptest.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

// ready counts the waiting messages of a queue, or returns -1 if it does not exist.
func (r *rig) ready(t *testing.T, queue string) int {
	t.Helper()
	c := r.amqp(t)
	defer c.Close()
	ok, err := amqptest.Call[*wire.QueueDeclareOK](c, 1, &wire.QueueDeclare{Queue: queue, Passive: true})
	if e, is := errors.AsType[*wire.Error](err); is && e.Code == wire.NotFound {
		return -1
	}
	require.NoError(t, err)
	return int(ok.MessageCount)
}

// dialWhenReady waits for the initial user, whom a server creates after it has opened.
func (r *rig) dialWhenReady(t *testing.T, headers ...string) (c conn) {
	testcluster.Until(t, func() error {
		c = r.open(t, 0)
		_, err := c.Connect(headers...)
		return err
	})
	return c
}
