package cluster_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/cluster/placement"
)

const topic = "load"

// The senders that retry, as clients do by default. The others send each message once.
const goKeyed, goPlain, goTLS, javaPlain = "go-keyed", "go-plain", "go-tls", "java-plain"

var retrying = []string{goKeyed, goPlain, goTLS, javaPlain}

type queue struct {
	shard string
	id    int
}

type place struct {
	queue
	offset int64
}

// ack is an acknowledged send.
type ack struct {
	place
	took time.Duration
}

// load sends and consumes all the time, and remembers what the cluster has promised. A body is the sender's name, a slash and a number.
type load struct {
	t       testing.TB
	client  *client.Client
	sending context.Context
	end     context.CancelFunc
	running sync.WaitGroup
	java    io.Writer // its input, if it polls routes as by default
	polled  chan bool // it answers each byte: whether it got a route
	// keysMove says that routes may lack a shard during a failover, so that senders choose other queues.
	keysMove bool

	mu       sync.Mutex // guards the following
	promised map[place]string
	consumed map[string]map[string]bool // bodies, by consumer
	acked    map[string][]ack           // by sender, in order
	failed   map[string][]string        // errors, by sender
	faults   []string
	bodies   map[string]bool // that were acknowledged
}

func (n *node) admin(f func(context.Context, *admin.Client) error) {
	n.t.Helper()
	eventually(n.t, func() error {
		a, err := admin.Connect(n.t.Context(), n.address, admin.Options{})
		if err != nil {
			return err
		}
		defer a.Close()
		return f(n.t.Context(), a)
	})
}

// read returns the bodies in a topic.
func (n *node) read(topic string) (bodies map[place]string) {
	n.t.Helper()
	n.admin(func(ctx context.Context, a *admin.Client) error {
		bodies = map[place]string{}
		route, err := a.Route(ctx, topic)
		for _, q := range route.ReadQueues() {
			for p := (admin.Pulled{Max: 1}); err == nil && p.Next < p.Max; {
				p, err = a.Pull(ctx, q, p.Next, 1000, "*", 0)
				for _, m := range p.Messages {
					bodies[place{queue{q.Broker, int(q.ID)}, m.Offset}] = string(m.Body)
				}
			}
		}
		return err
	})
	return bodies
}

func startLoad(g group, opts ...client.Option) *load {
	t := g[0].t
	g[0].admin(func(ctx context.Context, a *admin.Client) error {
		return a.PutTopic(ctx, topic, admin.TopicConfig{ReadQueues: 2, WriteQueues: 2, Perm: admin.PermRead | admin.PermWrite})
	})
	g[0].admin(func(ctx context.Context, a *admin.Client) error {
		shards, err := a.Brokers(ctx)
		if route, _ := a.Route(ctx, topic); err == nil && len(route.Brokers) != len(shards) && len(shards) <= placement.WideShards {
			err = fmt.Errorf("the topic is not on all shards: %+v", route)
		}
		return err
	})
	c, err := client.New(g.addresses(), append(opts, client.WithLogger(nil))...)
	require.NoError(t, err)
	eventually(t, func() error { return c.Ping(t.Context()) })
	l := &load{t: t, client: c, promised: map[place]string{}, consumed: map[string]map[string]bool{"go": {}}, acked: map[string][]ack{}, failed: map[string][]string{}}
	l.bodies = map[string]bool{}
	l.sending, l.end = context.WithCancel(t.Context())
	t.Cleanup(func() { l.running.Wait(); c.Shutdown(t.Context()) }) // at once: the nodes are gone
	k, err := c.Consumer("readers", func(_ context.Context, d *client.Delivery) error {
		l.consume("go", place{queue{d.Broker, d.Queue.ID}, d.Offset}, string(d.Body))
		return nil
	}, client.Subscribe(topic, ""), client.FromFirst())
	require.NoError(t, err)
	eventually(t, func() error { return k.Ready(t.Context()) })
	l.startSender(c, goKeyed, client.Retries(1000))
	l.startSender(c, goPlain, client.Retries(1000))
	for i := range 3 { // one for each shard
		l.startSender(c, fmt.Sprint("go-once-", i), client.Retries(0), client.Pick(func(*client.Message, []client.Queue) int { return 2 * i }))
	}
	l.awaitProgress()
	return l
}

func (l *load) startSender(c *client.Client, name string, opts ...client.ProducerOption) {
	p, err := c.Producer(append(opts, client.ProducerGroup(name), client.SendLimit(limit))...)
	require.NoError(l.t, err)
	l.mu.Lock()
	l.acked[name] = nil
	l.mu.Unlock()
	l.running.Go(func() {
		pace := time.NewTicker(10 * time.Millisecond)
		defer pace.Stop()
		for i := 0; l.sending.Err() == nil; i++ {
			m, begun := &client.Message{Topic: topic, Body: fmt.Append(nil, name, "/", i)}, time.Now()
			if name == goKeyed {
				m.OrderKey = name
			}
			if sent, err := p.Send(l.sending, m); err == nil && !sent.Unsafe {
				l.ack(ack{place{queue{sent.Queue.Broker, sent.Queue.ID}, sent.Offset}, time.Since(begun)}, string(m.Body))
			} else {
				l.fail(string(m.Body), fmt.Sprint(err))
			}
			<-pace.C
		}
	})
}

// addJava adds two senders and a consumer of the official client. With stock, the plain sender polls routes as rarely as by default.
func (l *load) addJava(g group, stock bool, environment ...string) {
	classes := os.Getenv("METAQ_JAVA_CLASSPATH")
	if classes == "" {
		require.False(l.t, long && os.Getenv("METAQ_TEST_SKIP") == "no", "METAQ_JAVA_CLASSPATH is not set")
		l.t.Log("the official Java client is left out: METAQ_JAVA_CLASSPATH is not set")
		return
	}
	cmd := command(l.t.Context(), "java", "-Xmx200m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Duser.home="+g[0].dir,
		"-cp", classes, "metaq.interop.Load", g.addresses(), topic, strconv.FormatBool(stock))
	cmd.Stderr, cmd.Env = os.Stderr, append(cmd.Env, environment...)
	in, inErr := cmd.StdinPipe()
	out, err := cmd.StdoutPipe()
	require.NoError(l.t, errors.Join(inErr, err, cmd.Start()))
	if stock {
		l.java, l.polled = in, make(chan bool, 1)
	}
	context.AfterFunc(l.sending, func() { in.Close() })
	l.mu.Lock()
	l.acked["java-once"], l.acked[javaPlain], l.consumed["java"] = nil, nil, map[string]bool{}
	l.mu.Unlock()
	lines := bufio.NewScanner(out)
	slow := time.AfterFunc(3*limit, func() { cmd.Process.Kill() }) // its start takes seconds of processor time
	started := lines.Scan()
	slow.Stop()
	l.running.Go(func() {
		defer cmd.Wait()
		for lines.Scan() {
			event, body, a := "", "", ack{}
			switch fmt.Sscan(lines.Text(), &event, &body, &a.shard, &a.id, &a.offset, &a.took); event {
			case "stored":
				l.ack(a, body)
			case "consumed":
				l.consume("java", a.place, body)
			case "polled", "unanswered":
				l.polled <- event == "polled"
			case "failed":
				l.fail(body, lines.Text())
			}
		}
	})
	require.True(l.t, started, "the Java client does not start")
	l.awaitProgress()
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.failed, javaPlain) // while it started
}

// settle waits until the leads are spread, and stands in for the 30 s until the Java client knows that. With an older route, in which one node has two
// shards, all its retries may go to that node.
func (l *load) settle(g group) {
	g.awaitBalance()
	for polled := l.java == nil; !polled; {
		_, err := l.java.Write([]byte{0})
		require.NoError(l.t, err)
		select {
		case polled = <-l.polled:
		case <-time.After(3 * limit):
			l.t.Fatal("the Java client does not poll its route")
		}
	}
}

func senderOf(body string) string {
	name, _, _ := strings.Cut(body, "/")
	return name
}

func (l *load) ack(a ack, body string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acked[senderOf(body)] = append(l.acked[senderOf(body)], a)
	l.bodies[body] = true
	l.promise(a.place, body)
}

func (l *load) fail(body, why string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.sending.Err() == nil {
		l.failed[senderOf(body)] = append(l.failed[senderOf(body)], why)
	}
}

func (l *load) consume(consumer string, at place, body string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.consumed[consumer][body] = true
	l.promise(at, body)
}

// acks are those of each sender so far.
func (l *load) acks() map[string][]ack {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.acked)
}

// errorsOf are those that a sender has seen so far.
func (l *load) errorsOf(sender string) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.failed[sender]
}

func (l *load) promise(at place, body string) {
	if before, ok := l.promised[at]; ok && before != body {
		l.faults = append(l.faults, fmt.Sprintf("%v was %q, and then %q", at, before, body))
	}
	l.promised[at] = body
}

// awaitProgress returns when each sender has had some more messages acknowledged.
func (l *load) awaitProgress() {
	l.t.Helper()
	before := l.acks()
	eventually(l.t, func() error {
		for name, acked := range l.acks() {
			if len(acked) < len(before[name])+10 {
				errs := l.errorsOf(name)
				return fmt.Errorf("sender %s gets no further than %d messages: %q", name, len(acked), errs[max(len(errs)-1, 0):])
			}
		}
		return nil
	})
}

// check ends the load. Each node, as the leader, must have all that was acknowledged or consumed, at its place, in order, and once unless it was retried.
func (l *load) check(g group) {
	t := l.t
	t.Helper()
	l.awaitProgress()
	l.end()
	ended := time.Now()
	require.Empty(t, slices.Concat(l.errorsOf(goKeyed), l.errorsOf(goPlain), l.errorsOf(goTLS)), "our client hides a change of leaders")
	var promised map[place]string
	eventually(t, func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		require.Empty(t, l.faults)
		promised = maps.Clone(l.promised)
		for at, body := range promised {
			for consumer, consumed := range l.consumed {
				if !consumed[body] {
					return fmt.Errorf("%q at %v is not consumed by the %s client", body, at, consumer)
				}
			}
		}
		return nil
	})
	t.Log("the consumers had everything after", time.Since(ended).Round(time.Millisecond))
	for name, acked := range l.acks() {
		next := map[queue]int64{}
		for _, a := range acked {
			require.GreaterOrEqual(t, a.offset, next[a.queue], "the order of %s in %v", name, a.queue)
			next[a.queue] = a.offset + 1
		}
		require.True(t, len(next) == 1 || l.keysMove || name == goPlain || name == javaPlain || name == httpOnce, "%s has changed its queue: %v", name, next)
	}
	for _, n := range g {
		n.lead()
		stored, seen := n.read(topic), map[string]bool{}
		for at, body := range promised {
			require.Equal(t, body, stored[at], "%v on %s", at, n.address)
		}
		for _, body := range stored {
			require.False(t, seen[body], "%q was sent once, and is stored twice", body)
			seen[body] = !slices.Contains(retrying, senderOf(body))
		}
	}
	t.Logf("%d messages are on each of %d nodes", len(promised), len(g))
}
