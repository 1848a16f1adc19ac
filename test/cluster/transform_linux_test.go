package cluster_test

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
)

func transformClient(t testing.TB, addresses string, options ...client.ConsumerOption) (*client.Producer, *client.Receiver) {
	c, err := client.New(addresses, client.WithLogger(nil))
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	p, err := c.Producer(client.SendLimit(limit))
	require.NoError(t, err)
	r, err := c.Receiver("transformers", append(options, client.Subscribe("inputs", ""), client.FromFirst())...)
	require.NoError(t, err)
	return p, r
}

func sendInputs(t testing.TB, p *client.Producer, from, to int) {
	for i := from; i < to; i++ {
		p.SendAsync(t.Context(), &client.Message{Topic: "inputs", Body: []byte(strconv.Itoa(i))}, nil)
	}
	require.NoError(t, p.Flush(t.Context()))
}

func (g group) putTransformTopics() {
	for _, name := range []string{"inputs", "outputs"} {
		g[0].putTopic(name, admin.TopicConfig{ReadQueues: 2, WriteQueues: 2, Perm: admin.PermRead | admin.PermWrite})
	}
}

// TestTransformWorker is the process that TestEachInputHasOneOutput kills.
func TestTransformWorker(t *testing.T) {
	addresses := os.Getenv("METAQ_WORKER")
	if addresses == "" {
		t.Skip("started by another test")
	}
	p, r := transformClient(t, addresses, client.Invisible(3*time.Second))
	var running sync.WaitGroup
	for range 8 {
		running.Go(func() {
			t.Error(r.Transform(t.Context(), p, func(_ context.Context, d *client.Delivery) ([]*client.Message, error) {
				return []*client.Message{{Topic: "outputs", Body: d.Body}}, nil
			}))
		})
	}
	running.Wait()
}

func TestEachInputHasOneOutputThroughKillsOfConsumersAndLeaders(t *testing.T) {
	t.Parallel()
	g := newGroup(t).form(3)
	g.putTransformTopics()
	start := func() (kill func()) {
		cmd := command(t.Context(), os.Args[0], "-test.run=^TestTransformWorker$")
		cmd.Env = append(cmd.Env, "METAQ_BIN="+binary, "METAQ_WORKER="+g.addresses())
		require.NoError(t, cmd.Start())
		return func() {
			require.NoError(t, cmd.Process.Kill())
			cmd.Wait()
		}
	}
	c, err := client.New(g.addresses(), client.WithLogger(nil))
	require.NoError(t, err)
	defer c.Close()
	p, err := c.Producer(client.SendLimit(limit))
	require.NoError(t, err)
	const rounds, each = 3, 3000
	awaitOutputs := func(n *node, least int) (outputs map[place]string) {
		eventually(t, func() error {
			if outputs = n.read("outputs"); len(outputs) < least {
				return fmt.Errorf("%d of %d outputs", len(outputs), least)
			}
			return nil
		})
		return outputs
	}
	for round := range rounds {
		sendInputs(t, p, round*each, (round+1)*each)
		victim, done := g.at(g.awaitBalance()[round].Leader), len(g[0].read("outputs"))
		other := g.without(victim)[0]
		kill := start()
		done = len(awaitOutputs(other, done+1))
		kill()
		kill = start()
		done = len(awaitOutputs(other, min(done+1, (round+1)*each)))
		victim.kill()
		t.Logf("a leader is killed at %d outputs of %d", done, (round+1)*each)
		awaitOutputs(other, (round+1)*each)
		kill()
		victim.start(g.join())
		g.awaitBalance()
	}
	inputs, outputs := g[0].read("inputs"), g[0].read("outputs")
	left := map[string]int{}
	for at, body := range inputs {
		left[at.shard+" "+body]++
	}
	for at, body := range outputs {
		left[at.shard+" "+body]--
	}
	require.Len(t, inputs, rounds*each)
	for input, n := range left {
		require.Zero(t, n, "input %s has %d outputs", input, 1-n)
	}
	_, r := transformClient(t, g.addresses())
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second) // longer than the workers' invisible time
	defer cancel()
	again, err := r.Receive(ctx, 1)
	require.Empty(t, again, "each input is acknowledged")
	require.ErrorIs(t, err, context.DeadlineExceeded)
}
