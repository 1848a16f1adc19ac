package connections

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/frontend"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/testing/toy"
)

func init() { server.Register(toy.Protocol) }

// A column is something that happens to a connection.
type column struct {
	name     string
	settings map[string]string
	alone    bool // it measures the whole process
	play     func(*cell)
}

var columns = []column{
	{name: "much work", alone: true, play: muchWork, settings: map[string]string{"request-memory-bytes": "256MiB"}},
	{name: "late sign-in", play: lateSignIn},
	{name: "stalled reader", play: stalledReader},
	{name: "waiting with memory", play: waitingWithMemory},
	{name: "plain text", play: plainText, settings: map[string]string{"tls-mode": "enforcing"}},
	{name: "guessing", play: guessing},
	{name: "oversized first frame", play: oversizedFrame},
	{name: "client has left", play: clientHasLeft},
	{name: "stop", play: stop},
	{name: "panic", play: panicInASend},
}

func TestEachProtocolHasARow(t *testing.T) {
	require.ElementsMatch(t, server.ProtocolNames(), slices.Collect(maps.Keys(rows)))
}

// Most cells only wait, so the protocols run side by side whatever the flag -parallel says.
func TestTheMatrixOfConnections(t *testing.T) {
	for _, alone := range []bool{true, false} {
		var protocols sync.WaitGroup
		for _, protocol := range server.ProtocolNames() {
			protocols.Go(func() {
				for _, col := range columns {
					if col.alone == alone {
						t.Run(protocol+"/"+col.name, func(t *testing.T) { col.play(startCell(t, rows[protocol], col.settings)) })
					}
				}
			})
			if alone {
				protocols.Wait()
			}
		}
		protocols.Wait()
	}
	t.Logf("%d cells", len(rows)*len(columns))
}

func plainText(c *cell) {
	require.NoError(c, c.client(bystander).send([]byte("encrypted")))
	c.encrypts = false
	require.Error(c, c.client(attacker).send([]byte("plain")))
	require.EqualValues(c, 1, c.server.Broker().Stats.Sends.Load())
}

func lateSignIn(c *cell) {
	signedIn := c.client(bystander)
	require.NoError(c, signedIn.send([]byte("before")))
	conn, err := c.from(attacker, c.row)()
	require.NoError(c, err)
	conn.SetDeadline(time.Now().Add(3 * frontend.SignInTimeout)) // less than any idle time
	_, err = conn.Write(c.greeting)
	require.NoError(c, err)
	c.requireClosed(conn)
	require.NoError(c, signedIn.send([]byte("after")))
}

// Wrong secrets count for all protocols together, and do not keep out a client with the right one.
func guessing(c *cell) {
	var guesses errgroup.Group
	guesses.SetLimit(50)
	for i := range 2 * admission.FailureBurst {
		guesses.Go(func() error {
			if c.connect(c.T, c.from(attacker, c.row), fmt.Sprint("guess ", i)).send([]byte("x")) == nil {
				return errors.New("a wrong secret is accepted")
			}
			return nil
		})
	}
	require.NoError(c, guesses.Wait())
	failures := c.metric(`metaq_sign_in_failures_total{protocol="` + c.protocol + `"}`)
	if c.protocol == admission.HTTP { // it checks only a few secrets from an address, and refuses the others unseen
		require.Positive(c, failures)
		require.Less(c, failures, float64(admission.FailureBurst))
		c.requireServes()
		return
	}
	require.Equal(c, 2*admission.FailureBurst, int(failures))
	other := rows[admission.Kafka]
	if c.protocol == admission.Kafka {
		other = rows[admission.Classic]
	}
	began := time.Now()
	require.NoError(c, other.connect(c.T, c.from(attacker, other), secret).send([]byte("right")))
	require.GreaterOrEqual(c, time.Since(began), admission.GuessDelay)
}

func oversizedFrame(c *cell) {
	conn, err := c.from(attacker, c.row)()
	require.NoError(c, err)
	c.background(func() error { // the write fails once the server has closed the connection
		_, err := conn.Write(slices.Concat(c.oversized, make([]byte, 1<<20)))
		return err
	})
	c.requireClosed(conn)
	require.Zero(c, c.metric("metaq_request_memory_waits_total"))
	c.requireServes()
}

// Two clients ask for more messages than their sockets can take, and stop reading.
func stalledReader(c *cell) {
	producer := c.client(bystander)
	for range 8 {
		require.NoError(c, producer.send(bytes.Repeat([]byte("x"), 3<<20)))
	}
	stalled, stall := context.WithCancel(c.Context())
	defer stall()
	for _, host := range []byte{attacker, accomplice} {
		reader := c.connect(c.T, func() (net.Conn, error) {
			conn, err := c.from(host, c.row)()
			return &stalledConn{Conn: conn, left: 32 << 10, stalled: stall, ctx: c.Context()}, err
		}, secret)
		c.background(func() error { return reader.receive(0) })
	}
	c.until("a reader stalls", func() bool { return stalled.Err() != nil })
	c.requireServes()
}

// Two clients wait for messages with requests that each take half of the budget.
func waitingWithMemory(c *cell) {
	c.beginWait(attacker, budgetBytes/2)
	c.beginWait(accomplice, budgetBytes/2)
	c.requireServes()
}

// A small request must not make the server allocate more than a few of the largest messages.
func muchWork(c *cell) {
	const limit = 512 << 20
	attack := c.client(attacker).amplify()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	require.NoError(c, attack())
	runtime.ReadMemStats(&after)
	require.Less(c, after.TotalAlloc-before.TotalAlloc, uint64(limit))
	c.requireServes()
}

func clientHasLeft(c *cell) {
	ended := c.beginWait(attacker, 0)
	require.Empty(c, ended)
	c.disconnectAll()
	c.until("the wait ends", func() bool { return c.waiting() == 0 })
	require.Zero(c, c.metric("metaq_request_memory_bytes"))
	c.until("only the scrape is connected", func() bool { return c.metric("metaq_protocol_connections{") == 1 })
}

func stop(c *cell) {
	idle, err := c.from(attacker, c.row)()
	require.NoError(c, err)
	_, err = idle.Write(c.greeting)
	require.NoError(c, err)
	ended := c.beginWait(bystander, 0)
	require.Empty(c, ended)
	c.node.Stop()
	<-ended
	c.requireClosed(idle)
	require.NotContains(c, c.logged(), "the stop interrupts the requests")
}

func panicInASend(c *cell) {
	c.panicIn.Store(new("sending.(*Pass).Send"))
	require.Error(c, c.client(attacker).send([]byte("x")))
	require.Contains(c, c.logged(), "the planted panic")
	c.requireServes()
}

// The toy has only its own package and the row above, and gets everything else from the layer.
func TestTheToyPublishesAndSubscribes(t *testing.T) {
	t.Parallel()
	c := startCell(t, rows[toy.Protocol.Name], map[string]string{"tls-mode": "enforcing"})
	producer, consumer := c.client(bystander).(*toyClient), c.client(accomplice).(*toyClient)
	const count = 200
	for i := range count {
		require.NoError(t, producer.write(toy.Request{Op: "Publish", Send: toySend([]byte(strconv.Itoa(i)))}))
	}
	for i := range count {
		a, err := producer.read()
		require.NoError(t, err)
		require.EqualValues(t, i, a.Sent.Offset)
	}
	require.NoError(t, consumer.call(toy.Request{Op: "Credit", Credit: count}))
	require.NoError(t, consumer.write(toy.Request{Op: "Subscribe", Client: "member", Receive: toyReceive()}))
	for i := 0; i < count; {
		a, err := consumer.read()
		require.NoError(t, err)
		if a.Pushed != nil {
			require.Equal(t, strconv.Itoa(i), string(a.Pushed.Record.Body))
			i++
		}
	}
	require.Equal(t, 2, int(c.metric(`metaq_protocol_connections{protocol="toy"}`)))

	require.Error(t, producer.call(toy.Request{Op: "no such operation"}), "its goroutine panics")
	require.Equal(t, 1, int(c.metric(`metaq_protocol_panics_total{protocol="toy"}`)))
	c.requireServes()
}
