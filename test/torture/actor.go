package torture

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/base/period"
)

const (
	callTime       = 8 * time.Second // longer than a node waits for an election
	sendPause      = 1500 * time.Millisecond
	operationPause = 20 * time.Second
)

// nodeAlias begins the addresses that stand for any node, as a load balancer would. The environment never sees them.
const nodeAlias = "127.0.0.1:"

// actor is one process of an application or an operator. Its clients connect on first use, which is not safe for concurrent use.
type actor struct {
	*run
	name         string
	user, secret string
	feature      *feature
	topic        *topic
	group        *group
	member       int      // the index in the group
	filter       string   // of a member whose group has several
	uncommitted  []*event // handlings

	load context.Context //nolint:containedctx // ends when the actor's load does

	client     *client.Client
	producer   *client.Producer
	channel    *grpc.ClientConn
	javaClient *javaClient
	kafka      *kafkaClient
	raw        *rawKafka
	state      any // that a feature keeps between its calls

	connections connections
}

func (r *run) newActor(name string, f *feature, t *topic) *actor {
	return &actor{run: r, name: name, user: application, secret: userSecret, feature: f, topic: t, connections: connections{open: map[int]net.Conn{}}}
}

// stateOf returns what the actor's feature keeps between its calls.
func stateOf[T any](a *actor) *T {
	if a.state == nil {
		a.state = new(T)
	}
	return a.state.(*T)
}

// repeat calls step with pauses of a mean length until load ends.
func (a *actor) repeat(load context.Context, pause time.Duration, step func(*actor)) {
	a.load = load
	for period.Sleep(load, a.upTo(2*pause)) && (a.feature.produce != nil || a.outlastCalm(load)) {
		step(a)
	}
}

// servers returns the addresses that have the actor's topic.
func (a *actor) servers() []string {
	if a.topic != nil && a.topic.server != "" {
		return []string{a.topic.server}
	}
	return a.cluster.Nodes()
}

func (a *actor) anyNode() string { return pick(a.random, a.servers()...) }

// protocol chooses among those that the seed has and the feature can use.
func (a *actor) protocol() protocol { return pick(a.random, a.protocolsOf(a.feature)...) }

// call returns the context of one request.
func (a *actor) call() (context.Context, context.CancelFunc) {
	return context.WithTimeout(a.ctx, callTime)
}

// event returns an event of the actor about a message, which may be nil.
func (a *actor) event(kind eventKind, m *message, note string) *event {
	e := &event{kind: kind, actor: a.name, message: m, topic: a.topic, note: note}
	if a.feature != nil {
		e.feature = a.feature.name
	}
	if kind != sent {
		e.group = a.group
	}
	return e
}

// observe records something that takes no time.
func (a *actor) observe(e *event) {
	e.start, e.outcome = a.now(), succeeded
	e.end = e.start
	a.add(e)
}

// close shuts the actor's clients down.
func (a *actor) close() {
	if a.client != nil {
		ctx, cancel := a.call()
		defer cancel()
		_ = a.client.Shutdown(ctx) // whatever is not committed comes again
	}
	a.client, a.producer = nil, nil
	a.closeChannel()
	a.stopJava()
	a.closeKafka()
	if p, ok := a.state.(*publisher); ok {
		p.disconnect()
	}
	if a.raw != nil {
		a.raw.disconnectAll()
	}
}

var errCrashed = errors.New("the client has crashed")

// connections are those of an actor, so that a crash can close them without a farewell.
type connections struct {
	mu      sync.Mutex
	open    map[int]net.Conn
	count   int
	crashed bool
}

type trackedConn struct {
	net.Conn
	owner  *connections
	number int
}

func (c trackedConn) Close() error {
	c.owner.mu.Lock()
	delete(c.owner.open, c.number)
	c.owner.mu.Unlock()
	return c.Conn.Close()
}

func (a *actor) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if strings.HasPrefix(address, nodeAlias) {
		address = a.anyNode()
	}
	conn, err := a.cluster.Dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	c := &a.connections
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.crashed {
		conn.Close()
		return nil, &net.OpError{Op: "dial", Net: network, Err: errCrashed}
	}
	c.count++
	c.open[c.count] = conn
	return trackedConn{conn, c, c.count}, nil
}

func (c *connections) crash() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.crashed = true
	for _, conn := range c.open {
		conn.Close()
	}
}

func (c *connections) hasCrashed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.crashed
}
