package cluster_test

import (
	"bufio"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
)

const (
	topic = "load"
	// patient is the sender that retries, as the client does by default. The others send each message once.
	patient = "patient"
)

type place struct {
	queue  int
	offset int64
}

// load sends and consumes all the time, and remembers what the cluster has promised. A body is the sender's name and a number.
type load struct {
	t       *testing.T
	end     context.CancelFunc
	running sync.WaitGroup

	mu       sync.Mutex // guards the following
	promised map[place]string
	consumed map[string]bool
	acked    map[string][]place // by sender, in order
	faults   []string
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
					bodies[place{int(q.ID), m.Offset}] = string(m.Body)
				}
			}
		}
		return err
	})
	return bodies
}

func startLoad(g group) *load {
	t := g[0].t
	g[0].admin(func(ctx context.Context, a *admin.Client) error {
		return a.PutTopic(ctx, topic, admin.TopicConfig{ReadQueues: 2, WriteQueues: 2, Perm: admin.PermRead | admin.PermWrite})
	})
	c, err := client.New(g.addresses(), client.WithLogger(slog.New(slog.DiscardHandler)))
	require.NoError(t, err)
	eventually(t, func() error { return c.Ping(t.Context()) })
	ctx, end := context.WithCancel(t.Context())
	l := &load{t: t, end: end, promised: map[place]string{}, consumed: map[string]bool{}, acked: map[string][]place{patient: nil, "a": nil, "b": nil, "c": nil}}
	t.Cleanup(func() { l.running.Wait(); c.Close() })
	eventually(t, func() error {
		_, err := c.Consumer("readers", l.consume, client.Subscribe(topic, ""), client.FromFirst())
		return err
	})
	for name := range maps.Clone(l.acked) {
		retries := 0
		if name == patient {
			retries = 1000
		}
		p, err := c.Producer(client.ProducerGroup(name), client.Retries(retries), client.SendLimit(limit))
		require.NoError(t, err)
		l.running.Go(func() { l.send(ctx, p, name) })
	}
	if classes := os.Getenv("METAQ_JAVA_CLASSPATH"); classes != "" {
		l.startJava(ctx, classes, g)
	}
	l.awaitProgress()
	return l
}

func (l *load) send(ctx context.Context, p *client.Producer, name string) {
	pace := time.NewTicker(2 * time.Millisecond)
	defer pace.Stop()
	for i := 0; ctx.Err() == nil; i++ {
		body := fmt.Sprint(name, " ", i)
		if sent, err := p.Send(ctx, &client.Message{Topic: topic, OrderKey: name, Body: []byte(body)}); err == nil && !sent.Unsafe {
			l.ack(name, place{sent.Queue.ID, sent.Offset}, body)
		} else if name == patient && ctx.Err() == nil {
			l.t.Errorf("a sender that retries saw an error: %v", err)
		}
		<-pace.C
	}
}

// startJava adds a sender of the official client, which prints what is acknowledged.
func (l *load) startJava(ctx context.Context, classes string, g group) {
	cmd := command(ctx, "java", "-Xmx200m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Duser.home="+g[0].dir, "-cp", classes, "metaq.interop.Load", g.addresses(), topic)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	require.NoError(l.t, err)
	require.NoError(l.t, cmd.Start())
	l.mu.Lock()
	l.acked["java"] = nil
	l.mu.Unlock()
	l.running.Go(func() {
		defer cmd.Wait()
		for lines := bufio.NewScanner(out); lines.Scan(); {
			i, at := 0, place{}
			if _, err := fmt.Sscanf(lines.Text(), "%d %d %d stored", &i, &at.queue, &at.offset); err == nil {
				l.ack("java", at, fmt.Sprint("java ", i))
			}
		}
	})
}

func (l *load) ack(sender string, at place, body string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acked[sender] = append(l.acked[sender], at)
	l.promise(at, body)
}

func (l *load) consume(_ context.Context, d *client.Delivery) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.consumed[string(d.Body)] = true
	l.promise(place{d.Queue.ID, d.Offset}, string(d.Body))
	return nil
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
	l.mu.Lock()
	before := maps.Clone(l.acked)
	l.mu.Unlock()
	eventually(l.t, func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		for name, acked := range l.acked {
			if len(acked) < len(before[name])+10 {
				return fmt.Errorf("sender %s gets no further than %d messages", name, len(acked))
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
	l.running.Wait()
	var promised map[place]string
	eventually(t, func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		require.Empty(t, l.faults)
		promised = maps.Clone(l.promised)
		for at, body := range promised {
			if !l.consumed[body] {
				return fmt.Errorf("%q at %v is not consumed", body, at)
			}
		}
		return nil
	})
	for name, acked := range l.acked {
		for i, at := range acked[1:] {
			require.Equal(t, acked[i].queue, at.queue, name)
			require.Less(t, acked[i].offset, at.offset, name)
		}
	}
	for _, n := range g {
		n.lead()
		stored, seen := n.read(topic), map[string]bool{}
		for at, body := range promised {
			require.Equal(t, body, stored[at], "%v on %s", at, n.address)
		}
		for _, body := range stored {
			require.False(t, seen[body], "%q was sent once, and is stored twice", body)
			seen[body] = !strings.HasPrefix(body, patient)
		}
	}
	t.Logf("%d messages are on each of %d nodes", len(promised), len(g))
}
