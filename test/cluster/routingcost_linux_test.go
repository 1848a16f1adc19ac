//go:build scale

package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/tools/bench"
	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

// onOneAndThreeNodes runs a benchmark with a client of each cluster.
func onOneAndThreeNodes(b *testing.B, run func(*testing.B, group, *client.Client)) {
	for _, nodes := range []int{1, 3} {
		b.Run(fmt.Sprint("nodes=", nodes), func(b *testing.B) {
			g := newGroup(b)[:nodes]
			if nodes > 1 {
				g.form(nodes)
			} else {
				g[0].start()
				g[0].awaitReady()
			}
			c, err := client.New(g.addresses())
			require.NoError(b, err)
			defer c.Close()
			run(b, g, c)
		})
	}
}

func (n *node) countStored(topic string) (count int64) {
	n.admin(func(ctx context.Context, a *admin.Client) error {
		count = 0
		route, err := a.Route(ctx, topic)
		for _, q := range route.ReadQueues() {
			page, pullErr := a.Pull(ctx, q, 0, 1, "*", 0)
			count, err = count+page.Max, errors.Join(err, pullErr)
		}
		return err
	})
	return count
}

// forwardEach is the usual program, whose handler sends one message. Unlike a binding, each program would double messages after a failure.
func forwardEach(b *testing.B, c *client.Client, to string) (stop func()) {
	p, err := c.Producer()
	require.NoError(b, err)
	k, err := c.Consumer("to-"+to, func(ctx context.Context, d *client.Delivery) error {
		m := d.Message()
		m.Topic = to
		_, err := p.Send(ctx, m)
		return err
	}, client.Subscribe("source", "*"), client.FromFirst())
	require.NoError(b, err)
	return func() { k.Close(); p.Close() }
}

// forwardBatches is a tuned program. Its batches run in parallel, so it keeps no order.
func forwardBatches(b *testing.B, c *client.Client, to string, send func(context.Context, *client.Producer, []*client.Message) error) (stop func()) {
	p, err := c.Producer(client.Linger(time.Millisecond, 256<<10))
	require.NoError(b, err)
	k, err := c.BatchConsumer("to-"+to, func(ctx context.Context, ds []*client.Delivery) error {
		copies := make([]*client.Message, len(ds))
		for i, d := range ds {
			copies[i] = d.Message()
			copies[i].Topic = to
		}
		return send(ctx, p, copies)
	}, client.Subscribe("source", "*"), client.FromFirst(), client.BatchSize(1024, 0))
	require.NoError(b, err)
	require.NoError(b, k.Ready(b.Context()))
	return func() { k.Close(); p.Close() }
}

func sendEachAsync(ctx context.Context, p *client.Producer, copies []*client.Message) error {
	var sent sync.WaitGroup
	errs := make([]error, len(copies))
	sent.Add(len(copies))
	for i, m := range copies {
		p.SendAsync(ctx, m, func(_ client.Sent, err error) { errs[i] = err; sent.Done() })
	}
	sent.Wait()
	return errors.Join(errs...)
}

// sendAsOneBatch is only possible for messages without order keys.
func sendAsOneBatch(ctx context.Context, p *client.Producer, copies []*client.Message) error {
	_, err := p.SendBatch(ctx, copies)
	return err
}

// BenchmarkBindingRate has a binding and three programs copy the same backlog, in turn.
func BenchmarkBindingRate(b *testing.B) {
	const messages, rounds = 1_000_000, 3
	onOneAndThreeNodes(b, func(b *testing.B, g group, c *client.Client) {
		n := g[0]
		n.must("topic", "create", "source", "--queues=4")
		startBench[bench.ProduceResult](n, fmt.Sprint("produce -t source --batch 100 --in-flight 16 --count ", messages))()
		ways := []struct {
			name  string
			start func(to string) (stop func())
			count int64 // of the copies that are timed
			rates []float64
		}{
			{name: "a binding", count: messages, start: func(to string) func() {
				n.do(http.MethodPost, "/bindings", routing.BindRequest{Definition: graph.Definition{Name: to, From: "source", To: graph.Node(to)}, Since: "earliest"}, nil)
				return func() { n.do(http.MethodDelete, "/bindings/"+to+"?discard=true", nil, nil) }
			}},
			{name: "a handler with Send", count: messages / 20, start: func(to string) func() { return forwardEach(b, c, to) }},
			{name: "a batch handler with SendAsync", count: messages, start: func(to string) func() { return forwardBatches(b, c, to, sendEachAsync) }},
			{name: "a batch handler with SendBatch", count: messages, start: func(to string) func() { return forwardBatches(b, c, to, sendAsOneBatch) }},
		}
		for round := range rounds {
			for i := range ways {
				to := fmt.Sprintf("copies-%d-%d", round, i)
				n.must("topic", "create", to, "--queues=4")
				began := time.Now()
				stop := ways[i].start(to)
				var stored int64
				eventually(b, func() error {
					stored = n.countStored(to)
					return errorUnless(stored >= ways[i].count, "copies are missing")
				})
				ways[i].rates = append(ways[i].rates, float64(stored)/time.Since(began).Seconds())
				stop()
			}
		}
		printRow(b.Name(), "messages/s", "binding is ×")
		for _, way := range ways {
			printRow(way.name, int(median(way.rates)), fmt.Sprintf("%.2f", median(ways[0].rates)/median(way.rates)))
		}
	})
}

// BenchmarkBindingLatency times each message from its send to a consumer of the source, and to one of the destination.
func BenchmarkBindingLatency(b *testing.B) {
	const messages = 10_000
	onOneAndThreeNodes(b, func(b *testing.B, g group, c *client.Client) {
		var mu sync.Mutex
		millis, began := map[string][]float64{}, time.Now()
		for _, topic := range []string{"source", "copies"} {
			g[0].must("topic", "create", topic, "--queues=4")
			k, err := c.Consumer(topic, func(_ context.Context, d *client.Delivery) error {
				sent, err := strconv.ParseInt(string(d.Body), 10, 64)
				took := time.Since(began) - time.Duration(sent)
				mu.Lock()
				defer mu.Unlock()
				millis[topic] = append(millis[topic], took.Seconds()*1000)
				return err
			}, client.Subscribe(topic, "*"), client.FromFirst())
			require.NoError(b, err)
			require.NoError(b, k.Ready(b.Context()))
		}
		g[0].must("route", "bind", "source", "copies")
		p, err := c.Producer()
		require.NoError(b, err)
		tick, first := time.Tick(time.Millisecond), time.Now()
		for i := range messages {
			if time.Since(first) < time.Duration(i)*time.Millisecond {
				<-tick
			}
			p.SendAsync(b.Context(), &client.Message{Topic: "source", Body: fmt.Append(nil, int64(time.Since(began)))}, func(client.Sent, error) {})
		}
		rate := messages / time.Since(first).Seconds()
		eventually(b, func() error {
			mu.Lock()
			defer mu.Unlock()
			return errorUnless(len(millis["source"]) == messages && len(millis["copies"]) == messages, "messages are missing")
		})
		source, copies := median(millis["source"]), median(millis["copies"])
		printRow(b.Name(), "messages/s", "source, ms", "copies, ms", "added, ms")
		printRow("at the median", int(rate), fmt.Sprintf("%.2f", source), fmt.Sprintf("%.2f", copies), fmt.Sprintf("%.2f", copies-source))
	})
}
