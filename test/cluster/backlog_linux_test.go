package cluster_test

import (
	"bufio"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
)

const (
	mib = 1 << 20

	backlogMemory = 512 * mib // of each node
	backlogBytes  = 512 * mib // of each replayed topic
	recentBytes   = 32 * mib  // that a slightly lagging group reads at the end
	backlogBody   = 4 << 10
	largeRate     = 20 // messages of 1 MiB a second
	liveRate      = 400
	backlogRounds = 4
	backlogPhase  = 2 * time.Second
)

// replayed are the queues in each shard of the topics that are replayed, each by a group of its name.
var replayed = map[string]int{"replay-a": 16, "replay-b": 8, "replay-c": 4}

// BenchmarkBacklogs measures a consumer that keeps up, beside replays and large messages. It needs the machine for itself.
// METAQ_BACKLOG may add flags of the servers.
func BenchmarkBacklogs(b *testing.B) {
	flags := append([]string{"--set=ring-bytes=32MiB", "--set=segment-bytes=256MiB", "--set=check-bytes-per-second=0"}, strings.Fields(os.Getenv("METAQ_BACKLOG"))...)
	b.Run("nodes=1", func(b *testing.B) {
		n := newNode(b)
		n.limitMemory(backlogMemory)
		n.start(flags...)
		n.awaitReady()
		measureBacklog(b, group{n})
	})
	b.Run("nodes=3", func(b *testing.B) {
		g := newGroup(b)
		for _, n := range g {
			n.limitMemory(backlogMemory)
		}
		measureBacklog(b, g.form(3, flags...))
	})
}

func measureBacklog(b *testing.B, g group) {
	c, err := client.New(g.addresses(), client.WithLogger(nil))
	require.NoError(b, err)
	defer c.Shutdown(b.Context())
	writeBacklog(b, g, c)
	live := startLive(b, c)
	defer live.stop()
	large := startWorker(b, g, "large")
	readers := map[string]*worker{}
	for name := range replayed {
		readers[name] = startWorker(b, g, name)
	}

	// The phases alternate, so that a slow moment of the machine meets all of them.
	var quiet, besideLarge, besideAll, besideReplays []time.Duration
	before := g.diskReads()
	for range backlogRounds {
		quiet = append(quiet, live.measure()...)
		large.signal(syscall.SIGCONT)
		besideLarge = append(besideLarge, live.measure()...)
		for _, w := range readers {
			w.signal(syscall.SIGCONT)
		}
		besideAll = append(besideAll, live.measure()...)
		large.signal(syscall.SIGSTOP)
		besideReplays = append(besideReplays, live.measure()...)
		for _, w := range readers {
			w.signal(syscall.SIGSTOP)
		}
		<-time.After(backlogPhase / 3) // the pulls that are under way end
	}
	fromDisk := g.diskReads() - before

	seconds := (2 * backlogRounds * backlogPhase).Seconds()
	rates, total := map[string]float64{}, 0.0
	for name, w := range readers {
		rates[name] = float64(w.end()) / mib / seconds
		total += rates[name]
	}
	b.Logf("replays: %.0f MiB/s, of which %.0f from the disk; large messages: %.0f MiB/s", total, float64(fromDisk)/mib/seconds, float64(large.end())/mib/seconds)
	for name, rate := range rates {
		b.Logf("%s: %.0f MiB/s, %.0f %%", name, rate, 100*rate/total)
	}
	require.Greater(b, float64(fromDisk)/mib/seconds, total/2, "the backlog is read from the disk")

	for i, took := range [][]time.Duration{quiet, besideReplays, besideLarge, besideAll} {
		b.Logf("send to delivery, %s: p50 %s, p99 %s", []string{"alone", "beside replays", "beside large messages", "beside both"}[i], percentile(took, 50), percentile(took, 99))
	}

	before = g.diskReads()
	require.Len(b, g[0].read("recent"), recentBytes/backlogBody)
	missed := g.diskReads() - before
	b.Logf("a reader of the %d MiB that were sent just before: %.1f MiB from the disk", recentBytes/mib, float64(missed)/mib)
	require.Less(b, missed, int64(recentBytes/10))
	b.ReportMetric(float64(percentile(besideAll, 99))/float64(percentile(quiet, 99)), "p99-beside/alone")
}

func percentile(took []time.Duration, percent int) time.Duration {
	return slices.Sorted(slices.Values(took))[len(took)*percent/100].Round(10 * time.Microsecond)
}

// writeBacklog fills the replayed topics in turns, so that each has the same part in the page cache, and then the topic "recent".
func writeBacklog(t testing.TB, g group, c *client.Client) {
	queues := map[string]int{"live": 1, "large": 1, "recent": 1}
	maps.Copy(queues, replayed)
	for name, n := range queues {
		g[0].admin(func(ctx context.Context, a *admin.Client) error {
			err := a.PutTopic(ctx, name, admin.TopicConfig{ReadQueues: int32(n), WriteQueues: int32(n), Perm: admin.PermRead | admin.PermWrite})
			if route, _ := a.Route(ctx, name); err == nil && len(route.Brokers) != len(g) {
				err = fmt.Errorf("the topic is not on all shards: %+v", route)
			}
			return err
		})
	}
	p, err := c.Producer(client.SendLimit(limit))
	require.NoError(t, err)
	body := make([]byte, backlogBody)
	rand.Read(body)
	write := func(topic string, bytes int) {
		const senders, batch = 8, 16
		var running sync.WaitGroup
		for range senders {
			running.Go(func() {
				for range bytes / (senders * batch * backlogBody) {
					var messages []*client.Message
					for range batch {
						messages = append(messages, &client.Message{Topic: topic, Body: body})
					}
					if _, err := p.SendBatch(t.Context(), messages); err != nil {
						t.Error(err)
						return
					}
				}
			})
		}
		running.Wait()
	}
	const turn = 64 * mib
	for range backlogBytes / turn {
		for name := range replayed {
			write(name, turn)
		}
	}
	write("recent", recentBytes)
}

// liveLoad is a sender of small messages, and a consumer that keeps up.
type liveLoad struct {
	t        testing.TB
	producer *client.Producer
	consumer *client.Consumer
	began    time.Time
	took     chan time.Duration
}

func startLive(t testing.TB, c *client.Client) *liveLoad {
	l := &liveLoad{t: t, began: time.Now(), took: make(chan time.Duration, liveRate*backlogPhase/time.Second)}
	var err error
	l.producer, err = c.Producer(client.ProducerGroup("live"), client.SendLimit(limit))
	require.NoError(t, err)
	l.consumer, err = c.Consumer("live", func(_ context.Context, d *client.Delivery) error {
		sent, err := time.ParseDuration(string(d.Body))
		l.took <- time.Since(l.began) - sent
		return err
	}, client.Subscribe("live", ""), client.FromFirst())
	require.NoError(t, err)
	eventually(t, func() error { return l.consumer.Ready(t.Context()) })
	l.measure() // warms up
	return l
}

func (l *liveLoad) stop() { require.NoError(l.t, l.consumer.Close()) }

// measure sends for one phase, without waiting for answers, and returns the times from send to delivery.
func (l *liveLoad) measure() (took []time.Duration) {
	pace := time.NewTicker(time.Second / liveRate)
	defer pace.Stop()
	sent := 0
	for end := time.Now().Add(backlogPhase); (<-pace.C).Before(end); sent++ {
		m := &client.Message{Topic: "live", Body: []byte(time.Since(l.began).String())}
		l.producer.SendAsync(l.t.Context(), m, func(_ client.Sent, err error) {
			if err != nil {
				l.t.Error(err)
			}
		})
	}
	for timeout := time.After(limit); len(took) < sent; {
		select {
		case d := <-l.took:
			took = append(took, d)
		case <-timeout:
			l.t.Fatalf("%d of %d messages have arrived", len(took), sent)
		}
	}
	return took
}

// worker is a process that replays a topic or sends large messages. It has the lowest priority, as the nearest thing to a machine of its own.
type worker struct {
	t       testing.TB
	process *os.Process
	input   io.Closer
	output  *bufio.Reader
}

// startWorker returns a worker that is connected and stopped.
func startWorker(t testing.TB, g group, topic string) *worker {
	cmd := command(t.Context(), "nice", "-n", "19", os.Args[0], "-test.run=^TestBacklogWorker$")
	cmd.Env = append(cmd.Env, "METAQ_BIN="+binary, "METAQ_WORKER="+topic+" "+g.addresses())
	cmd.Stderr = os.Stderr
	input, err := cmd.StdinPipe()
	require.NoError(t, err)
	output, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { cmd.Wait() })
	w := &worker{t: t, process: cmd.Process, input: input, output: bufio.NewReader(output)}
	w.answer()
	w.signal(syscall.SIGSTOP)
	return w
}

func (w *worker) signal(s syscall.Signal) { require.NoError(w.t, w.process.Signal(s)) }

func (w *worker) answer() (bytes int64) {
	line, _ := w.output.ReadString('\n')
	if _, err := fmt.Sscan(line, &bytes); err != nil {
		rest, _ := io.ReadAll(w.output)
		w.t.Fatalf("a worker has failed: %s%s", line, rest)
	}
	return bytes
}

// end returns the bytes of the bodies that the worker has read or sent.
func (w *worker) end() int64 {
	require.NoError(w.t, w.input.Close())
	w.signal(syscall.SIGCONT)
	return w.answer()
}

// TestBacklogWorker is the process of a worker. It prints its bytes when it is ready, and when its input has ended.
func TestBacklogWorker(t *testing.T) {
	topic, addresses, is := strings.Cut(os.Getenv("METAQ_WORKER"), " ")
	if !is {
		t.Skip("started by another test")
	}
	c, err := client.New(addresses, client.WithLogger(nil), client.WithTimeout(limit))
	require.NoError(t, err)
	var bytes atomic.Int64
	step := replayStep
	if topic == "large" {
		step = sendStep
	}
	next := step(t, c, topic)
	next()
	fmt.Fprintln(os.Stdout, 0)
	go func() {
		io.Copy(io.Discard, os.Stdin)
		fmt.Fprintln(os.Stdout, bytes.Load())
		syscall.Exit(0)
	}()
	for {
		bytes.Add(next())
	}
}

func sendStep(t *testing.T, c *client.Client, topic string) func() int64 {
	p, err := c.Producer(client.SendLimit(limit))
	require.NoError(t, err)
	body, pace := make([]byte, mib), time.NewTicker(time.Second/largeRate)
	rand.Read(body)
	return func() int64 {
		<-pace.C
		_, err := p.Send(t.Context(), &client.Message{Topic: topic, Body: body})
		require.NoError(t, err)
		return mib
	}
}

// replayStep reads as fast as it can, and begins again when it has read all.
func replayStep(t *testing.T, c *client.Client, topic string) func() int64 {
	p, err := c.Puller(topic, client.FromFirst())
	require.NoError(t, err)
	queues, err := p.Queues(t.Context(), topic)
	require.NoError(t, err)
	require.NoError(t, p.Assign(t.Context(), queues...))
	left := backlogBytes / backlogBody
	return func() int64 {
		got, err := p.Poll(t.Context(), 256)
		require.NoError(t, err)
		if left -= len(got); left == 0 {
			for _, q := range queues {
				require.NoError(t, p.Seek(q, 0))
			}
			left = backlogBytes / backlogBody
		}
		return int64(len(got)) * backlogBody
	}
}
