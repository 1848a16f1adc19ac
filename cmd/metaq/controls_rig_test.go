package main

import (
	"context"
	"errors"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

const (
	controlShard, messageShard = "broker-a", "broker-b"
	// absenceTime is how long a message has to stay away to count as not delivered.
	absenceTime  = 1500 * time.Millisecond
	cellPatience = 90 * time.Second
)

// controlsCluster is three nodes with two shards. Operators and consumers use a node that leads neither.
type controlsCluster struct {
	nodes    testcluster.Cluster
	servers  []*server.Server
	follower string
	api      *apiclient.Client
	grpc     v2.MessagingServiceClient
}

func startControlsCluster(t *testing.T) *controlsCluster {
	folders := []string{t.TempDir(), t.TempDir(), t.TempDir()} // first, so that they outlast the nodes
	w := &controlsCluster{nodes: testcluster.Cluster{testcluster.NewNode(t), testcluster.NewNode(t), testcluster.NewNode(t)}}
	for i, n := range w.nodes {
		n.Start(context.Background(), testcluster.Config{Join: w.nodes, Kafka: true, Settings: map[string]string{
			"data": folders[i], "shards": "2", "durability": "async", "segment-bytes": "64MiB", "ring-bytes": "16MiB", "sample-interval": "500ms",
			"disk-stop-use": "100", "disk-max-use": "100", "degradation-step": "0",
		}})
	}
	for _, n := range w.nodes {
		w.servers = append(w.servers, n.WaitOpen())
	}
	require.NoError(t, w.nodes.WaitHealthy())
	testcluster.WaitPreferredLeaders(t, w.nodes[0].Addr(), 2)
	w.follower = w.nodes[slices.IndexFunc(w.servers, func(s *server.Server) bool { return !s.Leader(controlShard).Here && !s.Leader(messageShard).Here })].Addr()
	w.api = &apiclient.Client{Address: w.follower, Timeout: cellPatience}
	conn, err := grpc.NewClient("passthrough:///"+w.follower, grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	w.grpc = v2.NewMessagingServiceClient(conn)
	return w
}

// kafkaLeader is the Kafka address of a shard's leader, or "".
func (w *controlsCluster) kafkaLeader(shard string) string {
	if i := slices.IndexFunc(w.servers, func(s *server.Server) bool { return s.Leader(shard).Here }); i >= 0 {
		return w.nodes[i].KafkaAddr()
	}
	return ""
}

// cell is one control with one kind of consumer. Its topic and its group have the same name, and the topic has one queue.
type cell struct {
	*testing.T
	*controlsCluster
	kind    *consumerKind
	name    string // with a dot, as operators, Kafka's consumers and those over HTTP write it
	stored  string // as RocketMQ's clients write it
	caveat  string // what the control has to say instead of acting; empty if it has to act
	browser *http.Client

	assigned     atomic.Bool // a Kafka member has the partition
	receivesOnce bool        // a consumer over HTTP stops after its first message

	mu       sync.Mutex // guards the following
	handled  map[string]int
	forgives bool  // the handler fails no more
	trouble  error // the consumer's last
}

// handle is the application. It fails on a body that begins with "bad", and hangs on one that begins with "stuck".
func (c *cell) handle(ctx context.Context, body string) error {
	c.mu.Lock()
	c.handled[body]++
	forgives := c.forgives
	c.mu.Unlock()
	switch {
	case strings.HasPrefix(body, "stuck"):
		select {
		case <-ctx.Done():
		case <-c.Context().Done():
		}
		return errors.New("the handler has hung")
	case strings.HasPrefix(body, "bad") && !forgives:
		return errors.New("the handler fails")
	}
	return nil
}

func (c *cell) forgive() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forgives = true
}

// count sums the deliveries of some bodies.
func (c *cell) count(bodies ...string) (n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, body := range bodies {
		n += c.handled[body]
	}
	return n
}

// consume runs a consumer, and starts it again after an error, until it is stopped or the test ends.
func (c *cell) consume(kind *consumerKind) (stop func()) {
	ctx, cancel := context.WithCancel(c.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for tick := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-tick {
			err := kind.run(ctx, c)
			c.mu.Lock()
			c.trouble = err
			c.mu.Unlock()
		}
	})
	stop = func() { cancel(); running.Wait() }
	c.Cleanup(stop)
	return stop
}

// start runs the cell's consumer, and returns when that has finished a first message.
func (c *cell) start() {
	c.consume(c.kind)
	c.send("first")
	c.awaitHandled(1, "first")
	c.awaitLag(0)
}

// until waits for a condition.
func (c *cell) until(check func() error) {
	c.Helper()
	for tick, end := time.Tick(200*time.Millisecond), time.Now().Add(cellPatience); ; <-tick {
		if err := check(); err == nil || time.Now().After(end) {
			c.mu.Lock()
			defer c.mu.Unlock()
			require.NoError(c, err, "the consumer's last error: %v", c.trouble)
			return
		}
	}
}

// untilShown waits until a text matches a pattern, in which NAME is the cell's.
func (c *cell) untilShown(pattern string, show func() string) (text string) {
	c.Helper()
	wanted := regexp.MustCompile(c.fill(pattern))
	c.until(func() error {
		if text = show(); !wanted.MatchString(text) {
			return fmt.Errorf("%q is not in:\n%s", wanted, text)
		}
		return nil
	})
	return text
}

func (c *cell) awaitHandled(times int, bodies ...string) {
	c.Helper()
	c.until(func() error {
		if i := slices.IndexFunc(bodies, func(body string) bool { return c.count(body) < times }); i >= 0 {
			return fmt.Errorf("%s was handled %d times, not %d", bodies[i], c.count(bodies[i]), times)
		}
		return nil
	})
}

// handledSoon counts the deliveries of some bodies after absenceTime.
func (c *cell) handledSoon(bodies ...string) int {
	<-time.After(absenceTime)
	return c.count(bodies...)
}

func (c *cell) group() (g manage.Group) {
	c.Helper()
	c.until(func() error { return c.api.Do(c.Context(), http.MethodGet, "/groups/"+c.name, nil, &g) })
	return g
}

func (c *cell) awaitLag(lag int64) {
	c.Helper()
	c.until(func() error {
		if g := c.group(); g.Lag != lag || len(g.Queues) == 0 {
			return fmt.Errorf("the lag is not %d: %+v", lag, g.Queues)
		}
		return nil
	})
}

func (c *cell) grpcContext(ctx context.Context, role string) context.Context {
	return metadata.NewOutgoingContext(ctx, metadata.Pairs("x-mq-client-id", role+"@"+c.name, "x-mq-language", "GOLANG"))
}

// send stores messages whose keys are their bodies.
func (c *cell) send(bodies ...string) {
	c.Helper()
	request := new(v2.SendMessageRequest)
	for _, body := range bodies {
		system := &v2.SystemProperties{MessageId: c.name + "-" + body, Keys: []string{body}, MessageType: v2.MessageType_NORMAL}
		if c.kind.mark != nil {
			c.kind.mark(system, body)
		}
		request.Messages = append(request.Messages, &v2.Message{Topic: &v2.Resource{Name: c.stored}, SystemProperties: system, Body: []byte(body)})
	}
	require.NoError(c, grpcError(c.grpc.SendMessage(c.grpcContext(c.Context(), "producer"), request)))
}

func (c *cell) find(body string) browse.Message {
	c.Helper()
	var found manage.Page[browse.Message]
	require.NoError(c, c.api.Do(c.Context(), http.MethodGet, "/topics/"+c.name+"/messages?key="+body, nil, &found))
	require.Len(c, found.Items, 1)
	return found.Items[0]
}

func numberedBodies(prefix string, count int) (bodies []string) {
	for i := range count {
		bodies = append(bodies, fmt.Sprint(prefix, i))
	}
	return bodies
}

func (c *cell) fill(text string) string {
	return strings.NewReplacer("NAME", c.name, "STORED", c.stored).Replace(text)
}

// try runs a command, and returns all that it prints.
func (c *cell) try(line string) (output string, ok bool) {
	code, stdout, stderr := metaq(append(strings.Fields(c.fill(line)), "--server", c.follower, "--timeout", cellPatience.String())...)
	return stdout + stderr, code == exitDone
}

// command runs one that has to succeed.
func (c *cell) command(line string) string {
	c.Helper()
	output, ok := c.try(line)
	require.True(c, ok, "%s: %s", line, output)
	return output
}

// showing makes a function that runs a command.
func (c *cell) showing(line string) func() string {
	return func() string { output, _ := c.try(line); return output }
}

var markup = regexp.MustCompile(`(<[^>]*>|\s)+`)

func (c *cell) readPage(response *http.Response, err error) (source string) {
	c.Helper()
	require.NoError(c, err)
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	require.NoError(c, err)
	_, source, _ = strings.Cut(string(content), "<main")
	return source
}

func textOf(source string) string { return html.UnescapeString(markup.ReplaceAllString(source, " ")) }

func (c *cell) address(path string) string {
	return "http://" + c.follower + "/console/" + c.fill(path)
}

func (c *cell) source(path string) string { return c.readPage(c.browser.Get(c.address(path))) }

// page is the text of a page of the console.
func (c *cell) page(path string) string { return textOf(c.source(path)) }

func (c *cell) groupPage() string { return c.page("groups/NAME") }

// press confirms an action of the console with a form. It returns the text of the confirmation, and then that of the result.
func (c *cell) press(path, form string) string {
	c.Helper()
	values, err := url.ParseQuery(c.fill(form))
	require.NoError(c, err)
	return c.page(path) + textOf(c.readPage(c.browser.PostForm(c.address(path), values)))
}

// saysCaveat requires that some texts have the cell's caveat, or none if the cell has none. It reports which.
func (c *cell) saysCaveat(texts ...string) bool {
	c.Helper()
	for _, text := range texts {
		if c.caveat != "" {
			require.Contains(c, text, c.caveat)
		} else {
			require.NotContains(c, text, "warning:")
		}
	}
	return c.caveat != ""
}

func (w *controlsCluster) newCell(t *testing.T, kind *consumerKind, name, caveat string) *cell {
	jar, err := cookiejar.New(nil)
	require.NoError(t, err)
	c := &cell{T: t, controlsCluster: w, kind: kind, name: name, stored: names.StoredTopic(name), caveat: caveat, handled: map[string]int{}}
	c.browser = &http.Client{Jar: jar, Transport: &http.Transport{}}
	t.Cleanup(c.browser.CloseIdleConnections)
	c.command("topic create NAME --queues 1 --broker " + messageShard)
	c.command("group create NAME " + kind.groupFlags)
	return c
}

func hasOffset(q manage.Progress) bool { return q.Offset >= 0 }
