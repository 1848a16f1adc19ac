package connections

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/testing/testenv"
)

const (
	user, secret = "root", "the secret of the user"
	topic, group = "orders", "billing"
	patience     = 2 * time.Minute
	// budgetBytes is the server's request-memory-bytes. Two addresses with one large request each exhaust it.
	budgetBytes = 4 << 20
)

// The last bytes of the clients' addresses.
const bystander, attacker, accomplice = 2, 3, 4

// cell is one server, and the protocol that is tried on it.
type cell struct {
	*testing.T
	row
	node     *testcluster.Node
	server   *server.Server
	trusting *tls.Config
	encrypts bool // clients use TLS, unless a cell says otherwise

	panicIn atomic.Pointer[string] // the clock panics once if its caller's stack has this text

	mu    sync.Mutex
	log   strings.Builder
	conns []net.Conn
}

func startCell(t *testing.T, r row, extra map[string]string) *cell {
	certificate := filepath.Join(t.TempDir(), "server.pem")
	c := &cell{T: t, row: r, node: testcluster.NewNode(t), trusting: testenv.ServerCertificate(t, certificate, time.Hour)}
	c.trusting.ServerName = "127.0.0.1"
	settings := map[string]string{
		"data": t.TempDir(), "durability": "async", "segment-bytes": "64MiB", "ring-bytes": "64MiB", "disk-stop-use": "100", "disk-max-use": "100",
		"require-authentication": "true", "initial-user": fmt.Sprintf(`{"username":%q,"password":%q}`, user, secret),
		"tls-cert-file": certificate, "tls-key-file": certificate, "request-memory-bytes": strconv.Itoa(budgetBytes), "toy-port": "0",
	}
	maps.Copy(settings, extra)
	c.encrypts = settings["tls-mode"] == "enforcing"
	c.node.Start(context.Background(), testcluster.Config{Settings: settings, Kafka: true, AMQP: true, STOMP: true, Configure: func(o *server.Options) {
		o.Log, o.Now = slog.New(slog.NewTextHandler(c, nil)), c.now
	}})
	c.server = c.node.WaitOpen()
	t.Cleanup(c.disconnectAll)
	testcluster.Until(t, func() error { return c.administer("/topics", map[string]any{"name": topic, "queues": 1}) })
	require.NoError(t, c.administer("/groups", map[string]any{"name": group}))
	return c
}

func (c *cell) administer(path string, in any) error {
	api := &apiclient.Client{Address: c.node.Addr(), Timeout: patience, AccessKey: user, SecretKey: secret, TLS: c.trusting}
	return api.Do(c.Context(), http.MethodPost, path, in, nil)
}

func (c *cell) now() time.Time {
	if in := c.panicIn.Load(); in != nil && bytes.Contains(debug.Stack(), []byte(*in)) && c.panicIn.CompareAndSwap(in, nil) {
		panic("the planted panic")
	}
	return time.Now()
}

// Write takes the server's log.
func (c *cell) Write(line []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.log.Write(line)
}

func (c *cell) logged() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.log.String()
}

// A dialer makes the connections of one client.
type dialer func() (net.Conn, error)

// from connects to the port of a protocol from 127.0.0.host.
func (c *cell) from(host byte, to row) dialer {
	return func() (net.Conn, error) {
		d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, host)}}
		conn, err := d.Dial("tcp", c.server.Addresses()[to.listener])
		if err != nil {
			return nil, err
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		c.conns = append(c.conns, conn)
		conn.SetDeadline(time.Now().Add(patience))
		if c.encrypts {
			conn = tls.Client(conn, c.trusting)
		}
		return conn, nil
	}
}

func (c *cell) disconnectAll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, conn := range c.conns {
		conn.Close()
	}
}

func (c *cell) client(host byte) client { return c.connect(c.T, c.from(host, c.row), secret) }

// background runs f until it ends by itself, or with the connections at the end of the test.
func (c *cell) background(f func() error) <-chan error {
	ended, done := make(chan error, 1), make(chan struct{})
	go func() {
		defer close(done)
		ended <- f()
	}()
	c.Cleanup(func() {
		c.disconnectAll()
		<-done
	})
	return ended
}

// metric sums the samples whose lines begin with a text.
func (c *cell) metric(prefix string) (sum float64) {
	transport := &http.Transport{TLSClientConfig: c.trusting, DisableKeepAlives: true}
	response, err := (&http.Client{Transport: transport}).Get("https://" + c.node.Addr() + "/metrics")
	require.NoError(c, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(c, err)
	require.Contains(c, string(text), "\n"+prefix)
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, prefix) {
			value, err := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64)
			require.NoError(c, err)
			sum += value
		}
	}
	return sum
}

func (c *cell) until(what string, holds func() bool) {
	c.Helper()
	testcluster.Until(c, func() error {
		if !holds() {
			return errors.New("it does not happen that " + what)
		}
		return nil
	})
}

// waiting is the number of long polls in the server.
func (c *cell) waiting() float64 {
	return c.metric("metaq_waiting_pulls{") + c.metric("metaq_kafka_waiting_fetches")
}

// beginWait starts a long poll, and returns when it waits in the server or has ended.
func (c *cell) beginWait(host byte, padding int) <-chan error {
	before, waiting := c.waiting(), c.client(host)
	ended := c.background(func() error { return waiting.receive(padding) })
	c.until("the request waits", func() bool { return len(ended) > 0 || c.waiting() > before })
	return ended
}

// requireClosed reads until the server closes the connection.
func (c *cell) requireClosed(conn net.Conn) {
	c.Helper()
	_, err := io.Copy(io.Discard, conn)
	require.NotErrorIs(c, err, os.ErrDeadlineExceeded)
}

// requireServes shows that a bystander can store a message that needs memory from the budget.
func (c *cell) requireServes() {
	c.Helper()
	require.NoError(c, c.client(bystander).send(make([]byte, 300_000)), c.logged())
}

// stalledConn stops reading after some bytes.
type stalledConn struct {
	net.Conn
	left    int
	stalled func()
	ctx     context.Context
}

func (c *stalledConn) Read(b []byte) (int, error) {
	if c.left <= 0 {
		c.stalled()
		<-c.ctx.Done()
		return 0, net.ErrClosed
	}
	n, err := c.Conn.Read(b[:min(len(b), c.left)])
	c.left -= n
	return n, err
}
