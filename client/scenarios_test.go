package client_test

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/metaqtest"
)

// limit ends a test that hangs.
const limit = time.Minute

// connect makes a client whose requests outlast a busy machine. Its periodic heartbeats and route queries come after limit, so they hide no missed event.
func connect(t *testing.T, addr string, opts ...client.Option) *client.Client {
	t.Helper()
	c, err := client.New(addr, append([]client.Option{client.WithTimeout(limit), client.WithIntervals(2*limit, 2*limit)}, opts...)...)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	return c
}

func within(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	t.Cleanup(cancel)
	return ctx
}

func producer(t *testing.T, c *client.Client, opts ...client.ProducerOption) *client.Producer {
	t.Helper()
	p, err := c.Producer(opts...)
	require.NoError(t, err)
	return p
}

// seen collects what a consumer gets.
type seen struct {
	mu     sync.Mutex
	bodies map[string]int
	got    chan *client.Delivery
}

func newSeen() *seen { return &seen{bodies: map[string]int{}, got: make(chan *client.Delivery, 1<<16)} }

func (s *seen) handle(_ context.Context, d *client.Delivery) error {
	s.mu.Lock()
	s.bodies[string(d.Body)]++
	s.mu.Unlock()
	s.got <- d
	return nil
}

func (s *seen) next(t *testing.T) *client.Delivery {
	t.Helper()
	select {
	case d := <-s.got:
		return d
	case <-time.After(limit):
		require.Fail(t, "no message came")
		return nil
	}
}

// scenarios hold with our servers and with Apache RocketMQ alike.
var scenarios = []struct {
	name string
	run  func(t *testing.T, addr string)
}{
	{"send and consume", sendAndConsume},
	{"send in many ways", sendManyWays},
	{"bursts", bursts},
	{"ordered, in order", orderedInOrder},
	{"retry, and panic", retryAndPanic},
	{"dead letter at once", deadLetterAtOnce},
	{"transactions", transactions},
	{"transactions that are asked for", transactionsAskedFor},
	{"request and reply", requestReply},
	{"pull", pulling},
	{"receive", receiving},
	{"filters", filters},
	{"delays", delays},
	{"recall", recalls},
	{"where a group begins", beginnings},
	{"topics that come later", laterTopics},
	{"a seek back is committed", seekBack},
	{"attempts at dead letters", attemptsAtDeadLetters},
	{"panic in a transaction", panicInTransaction},
	{"broadcast", broadcasts},
	{"members share the queues", sharing},
	{"servers share the queues", sharingByServer},
	{"large bodies", largeBodies},
	{"traces", tracesOf},
	{"administration", administration},
}

// TestScenarios runs them with a server of ours, or with the cluster whose name server METAQ_TEST_SERVERS names. A cluster of Apache RocketMQ needs
// enablePropertyFilter, traceTopicEnable and recallMessageEnable, and transactionTimeOut and transactionCheckInterval of 1000.
func TestScenarios(t *testing.T) {
	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			addr := os.Getenv("METAQ_TEST_SERVERS")
			if addr == "" {
				addr = metaqtest.Start(t, metaqtest.Setting("transaction-timeout", "1s"), metaqtest.Setting("transaction-check-interval", "1s")).Addr()
			}
			s.run(t, addr)
		})
	}
}

// fresh is a name that no earlier run has used.
func fresh(name string) string { return name + "-" + strconv.FormatInt(time.Now().UnixNano(), 36) }

func sendAndConsume(t *testing.T, addr string) {
	orders, billing := fresh("orders"), fresh("billing")
	c := connect(t, addr)
	p := producer(t, c)
	ctx := within(t)
	sent, err := p.Send(ctx, &client.Message{
		Topic: orders, Body: []byte("one"), Tag: "paid", Keys: []string{"k1", "k2"}, Properties: map[string]string{"region": "eu"}, Flag: 7,
	})
	require.NoError(t, err)
	require.Len(t, sent.ID, 32)
	s := newSeen()
	_, err = c.Consumer(billing, s.handle, client.Subscribe(orders, "paid || open"))
	require.NoError(t, err)
	d := s.next(t)
	require.Equal(t, "one", string(d.Body))
	require.Equal(t, sent.ID, d.ID())
	require.Equal(t, sent.Queue, d.Queue)
	require.Equal(t, sent.Offset, d.Offset)
	require.Equal(t, "paid", d.Tag())
	require.Equal(t, []string{"k1", "k2"}, d.Keys())
	require.Equal(t, "eu", d.Property("region"))
	require.Equal(t, int32(7), d.Flag)
	require.Equal(t, 1, d.Attempt)
}

func sendManyWays(t *testing.T, addr string) {
	const n = 500
	for name, opts := range map[string][]client.ProducerOption{
		"plain": nil, "linger": {client.Linger(2*time.Millisecond, 16<<10)}, "zstd": {client.Compress(client.ZSTD, 10)},
		"lz4": {client.Compress(client.LZ4, 10)}, "little room": {client.MaxInFlight(1000, 3)},
	} {
		t.Run(name, func(t *testing.T) {
			c := connect(t, addr)
			topic := fresh(strings.ReplaceAll(name, " ", "-"))
			p := producer(t, c, opts...)
			ctx := within(t)
			var done sync.WaitGroup
			var failed atomic.Pointer[error]
			done.Add(n)
			for i := range n {
				p.SendAsync(ctx, &client.Message{Topic: topic, Body: []byte(body(i)), OrderKey: fmt.Sprint(i % 7)}, func(_ client.Sent, err error) {
					if err != nil {
						failed.Store(&err)
					}
					done.Done()
				})
			}
			done.Wait()
			require.Nil(t, failed.Load())
			s := newSeen()
			_, err := c.Consumer("G"+topic, s.handle, client.Subscribe(topic, ""), client.FromFirst())
			require.NoError(t, err)
			for range n {
				s.next(t)
			}
			for i := range n {
				require.Equal(t, 1, s.bodies[body(i)], "message %d", i)
			}
			require.Equal(t, int64(n), c.Stats().Sent)
		})
	}
}

func body(i int) string { return strings.Repeat(fmt.Sprintf("message %d ", i), 20) }

func orderedInOrder(t *testing.T, addr string) {
	steps, walk := fresh("steps"), fresh("walk")
	c := connect(t, addr)
	p := producer(t, c)
	ctx := within(t)
	const keys, each = 10, 30
	for i := range each {
		for k := range keys {
			_, err := p.Send(ctx, &client.Message{Topic: steps, Body: fmt.Appendf(nil, "%d", i), OrderKey: fmt.Sprint(k)})
			require.NoError(t, err)
		}
	}
	var mu sync.Mutex
	next := map[string]int{}
	done := make(chan struct{}, keys*each)
	_, err := c.Consumer(walk, func(_ context.Context, d *client.Delivery) error {
		mu.Lock()
		defer mu.Unlock()
		if fmt.Sprint(next[d.OrderKey()]) != string(d.Body) {
			return fmt.Errorf("key %s: %s came before %d", d.OrderKey(), d.Body, next[d.OrderKey()])
		}
		if next[d.OrderKey()] == 5 && d.Attempt == 1 {
			return client.Suspend(10 * time.Millisecond)
		}
		next[d.OrderKey()]++
		done <- struct{}{}
		return nil
	}, client.Subscribe(steps, "*"), client.Ordered(), client.FromFirst())
	require.NoError(t, err)
	for range keys * each {
		select {
		case <-done:
		case <-ctx.Done():
			require.Fail(t, "not everything came")
		}
	}
}

func retryAndPanic(t *testing.T, addr string) {
	shaky, shakyGroup := fresh("shaky"), fresh("shaky-group")
	c := connect(t, addr)
	p := producer(t, c)
	_, err := p.Send(within(t), &client.Message{Topic: shaky, Body: []byte("x")})
	require.NoError(t, err)
	got := make(chan *client.Delivery, 10)
	_, err = c.Consumer(shakyGroup, func(_ context.Context, d *client.Delivery) error {
		got <- d
		switch d.Attempt {
		case 1:
			return client.Later(time.Second)
		case 2:
			panic("out of order")
		}
		return nil
	}, client.Subscribe(shaky, ""), client.FromFirst())
	require.NoError(t, err)
	for i := 1; i <= 2; i++ {
		select {
		case d := <-got:
			require.Equal(t, i, d.Attempt)
			require.Equal(t, shaky, d.Topic)
		case <-time.After(limit):
			require.Fail(t, "no message came")
		}
	}
}

func transactions(t *testing.T, addr string) {
	transfers, ledger, bank := fresh("transfers"), fresh("ledger"), fresh("bank")
	c := connect(t, addr)
	p := producer(t, c, client.ProducerGroup(bank), client.CheckTransactions(func(context.Context, *client.Delivery) client.Decision { return client.Commit }))
	ctx := within(t)
	boom := fmt.Errorf("no money")
	_, err := p.SendInTransaction(ctx, &client.Message{Topic: transfers, Body: []byte("no")}, func(context.Context, string) error { return boom })
	require.ErrorIs(t, err, boom)
	_, err = p.SendInTransaction(ctx, &client.Message{Topic: transfers, Body: []byte("yes")}, func(context.Context, string) error { return nil })
	require.NoError(t, err)
	s := newSeen()
	_, err = c.Consumer(ledger, s.handle, client.Subscribe(transfers, ""), client.FromFirst())
	require.NoError(t, err)
	require.Equal(t, "yes", string(s.next(t).Body))
}

func requestReply(t *testing.T, addr string) {
	questions, echo := fresh("questions"), fresh("echo")
	c := connect(t, addr)
	p := producer(t, c)
	_, err := c.Consumer(echo, func(ctx context.Context, d *client.Delivery) error {
		return p.Reply(ctx, d, &client.Message{Body: append([]byte("re: "), d.Body...)})
	}, client.Subscribe(questions, ""), client.FromFirst())
	require.NoError(t, err)
	reply, err := p.Request(within(t), &client.Message{Topic: questions, Body: []byte("why")})
	require.NoError(t, err)
	require.Equal(t, "re: why", string(reply.Body))
}

func pulling(t *testing.T, addr string) {
	rows, reader := fresh("rows"), fresh("reader")
	c := connect(t, addr)
	p := producer(t, c)
	ctx := within(t)
	var batch []*client.Message
	for i := range 100 {
		batch = append(batch, &client.Message{Topic: rows, Body: fmt.Append(nil, i)})
	}
	sent, err := p.SendBatch(ctx, batch)
	require.NoError(t, err)
	require.Equal(t, sent[0].Offset+99, sent[99].Offset)
	l, err := c.Puller(reader, client.Subscribe(rows, ""), client.FromFirst(), client.ManualCommit())
	require.NoError(t, err)
	got := 0
	for got < 60 {
		msgs, err := l.Poll(ctx, 7)
		require.NoError(t, err)
		for _, d := range msgs {
			require.Equal(t, fmt.Sprint(got), string(d.Body))
			got++
		}
	}
	require.NoError(t, l.Commit(ctx))
	require.NoError(t, l.Close())
	l, err = c.Puller(reader, client.Subscribe(rows, ""))
	require.NoError(t, err)
	msgs, err := l.Poll(ctx, 1)
	require.NoError(t, err)
	require.Equal(t, fmt.Sprint(got), string(msgs[0].Body))
	require.NoError(t, l.Seek(msgs[0].Queue, sent[3].Offset))
	msgs, err = l.Poll(ctx, 1)
	require.NoError(t, err)
	require.Equal(t, "3", string(msgs[0].Body))
}
