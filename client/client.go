package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/internal/base/buffers"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// Client connects an application to one cluster. The producers and consumers created from it share its connections.
type Client struct {
	o      options
	id     string
	links  *cluster.Links
	routes *cluster.Routes

	ctx            context.Context //nolint:containedctx // canceled when the client is closed
	grace          context.Context //nolint:containedctx // canceled when the deadline of Shutdown has passed
	abort          context.CancelFunc
	running        sync.WaitGroup
	chains         atomic.Uint32 // counts the sendSequencers of its producers
	poolsResponses atomic.Bool   // a Puller was created with ReuseMemory, so response buffers come from a pool

	mu        sync.Mutex
	producers map[string]*Producer
	members   map[string]*groupMember
	// draining contains the ordered queues that are no longer assigned, but stay locked until their running handlers return.
	draining    map[drainingQueueKey]*assignedQueue
	replies     pendingReplies
	tracer      *tracer       // nil without WithTrace
	admin       *admin.Client // nil until the first successful call of Admin
	closedStats Stats         // totals of the producers and consumers that are already closed
	closing     bool          // Close has begun: no new consumer may be created
	closed      bool          // all consumers are closed: no new producer or admin client may be created
}

// allocResponseBuffer allocates the buffer for a large response. It uses the buffer pool only with the option ReuseMemory: the pool rounds
// sizes up, which wastes memory unless the buffers are returned to the pool.
func (c *Client) allocResponseBuffer(size int) []byte {
	if c.poolsResponses.Load() {
		return buffers.Get(size)
	}
	return buffers.NewUncleared(size)
}

// DefaultPort is the name server port that is used when an address has no port.
const DefaultPort = "9876"

// New creates a client. servers lists the addresses of name servers, or of any MetaQ servers, separated by commas or semicolons. If it is
// empty, the environment variable NAMESRV_ADDR is used, as in RocketMQ's clients. New does not connect, so it fails only for invalid
// arguments ([ErrInvalid]).
func New(servers string, opts ...Option) (*Client, error) {
	c := &Client{o: newOptions(opts), producers: map[string]*Producer{}, members: map[string]*groupMember{}, draining: map[drainingQueueKey]*assignedQueue{}}
	names, err := cluster.ParseServers(cmp.Or(servers, os.Getenv("NAMESRV_ADDR")), DefaultPort)
	if err != nil {
		return nil, invalidErrorf("%w", err)
	}
	if len(names) == 0 {
		return nil, invalidErrorf("no server is given, here or by the environment variable NAMESRV_ADDR")
	}
	if err := errors.Join(c.o.errs...); err != nil {
		return nil, err
	}
	c.id = cluster.LocalAddress(names[0]) + "@" + c.o.name
	c.links = cluster.NewLinks(cluster.Options{
		ClientOptions: remoting.ClientOptions{Timeout: c.o.timeout, TLS: c.o.tls, Dial: c.o.dial, OnRequest: c.handleServerRequest, AnswerMemory: c.allocResponseBuffer},
		Access:        c.o.credentials, Log: c.o.log, Refusal: newServerError, Groups: c.heartbeatData,
	})
	c.ctx = c.links.Context()
	c.grace, c.abort = context.WithCancel(c.ctx)
	c.routes = cluster.NewRoutes(c.links, names, c.handleQueuesChanged)
	if err := c.initTracer(); err != nil {
		return nil, err
	}
	c.running.Go(c.runHeartbeatsAndRouteRefresh)
	return c, nil
}

// ID returns the ID by which servers and administrators know this client.
func (c *Client) ID() string { return c.id }

// SetCredentials replaces the keys from [WithCredentials] for all later requests, including those of [Client.Admin]. Connections stay open.
// To rotate a key, add the new one on the server, call SetCredentials, and then remove the old one.
func (c *Client) SetCredentials(accessKey, secretKey string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.o.credentials.Set(accessKey, secretKey)
	if c.admin != nil {
		c.admin.SetCredentials(accessKey, secretKey)
	}
	if c.links.HasGroups() {
		c.links.GroupsChanged() // send a new heartbeat, because servers remember the access key of the last heartbeat
	}
}

// Ping checks, without retrying, that a name server and one of its brokers respond. Errors: [ErrNoServer], [ErrUnavailable], [ErrClosed].
func (c *Client) Ping(ctx context.Context) error { return c.links.ClosedOr(c.routes.Ping(ctx)) }

// Admin returns a client for administering topics, groups, offsets and messages, like RocketMQ's mqadmin. The admin client has its own
// connections, uses the namespace of c, and is closed with c. Errors: [ErrNoServer].
func (c *Client) Admin(ctx context.Context) (*admin.Client, error) {
	if known, err := c.loadOrStoreAdmin(nil); known != nil || err != nil {
		return known, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)()
	made, err := admin.Connect(ctx, strings.Join(c.routes.Servers(), ";"), admin.Options{
		Timeout: c.o.timeout, TLS: c.o.tls, Dial: c.o.dial, Namespace: string(c.o.ns),
	})
	if err != nil {
		return nil, c.links.ClosedOr(fmt.Errorf("%w: %w", ErrNoServer, err))
	}
	kept, err := c.loadOrStoreAdmin(made)
	if kept != made {
		_ = made.Close() // Close of an admin client never fails
	}
	return kept, err
}

// loadOrStoreAdmin returns the cached admin client. If none is cached, it caches and returns the argument made, which may be nil.
func (c *Client) loadOrStoreAdmin(made *admin.Client) (*admin.Client, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, fmt.Errorf("client: %w", ErrClosed)
	}
	if c.admin == nil && made != nil {
		c.admin = made
		made.SetCredentials(c.o.credentials.Get())
	}
	return c.admin, nil
}

// Close closes c and all producers, consumers and admin clients created from it. Consumers are closed before producers, so that running
// handlers can finish and can still send messages (see [Consumer.Close]). When called from a handler, Close returns nil at once and
// continues in the background; a call from elsewhere waits until closing is complete.
func (c *Client) Close() error {
	c.mu.Lock()
	c.closing = true
	c.mu.Unlock()
	members := c.allMembers()
	if c.closeAsyncIfInHandler(c.Close, members...) {
		return nil
	}
	var closing sync.WaitGroup
	errs := make([]error, len(members))
	for i, m := range members {
		closing.Go(func() { errs[i] = m.owner.Close() })
	}
	closing.Wait()
	c.mu.Lock()
	c.closed = true
	producers, admin := maps.Clone(c.producers), c.admin
	c.mu.Unlock()
	for _, p := range producers {
		closing.Go(p.Close)
	}
	closing.Wait()
	c.tracer.close()
	if admin != nil {
		_ = admin.Close() // Close of an admin client never fails
	}
	c.routes.Close()
	c.running.Wait()
	return errors.Join(errs...)
}

func (c *Client) allMembers() []*groupMember {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Values(c.members))
}

// runHeartbeatsAndRouteRefresh periodically sends heartbeats and refreshes routes.
func (c *Client) runHeartbeatsAndRouteRefresh() {
	beat, refresh := time.NewTicker(c.o.heartbeat), time.NewTicker(c.o.refresh)
	defer beat.Stop()
	defer refresh.Stop()
	for {
		select {
		case <-c.ctx.Done():
			return
		case <-c.links.Due():
			c.routes.SendHeartbeats(false)
		case <-beat.C:
			c.routes.SendHeartbeats(true)
		case <-refresh.C:
			for _, topic := range c.routes.Topics() {
				if _, err := c.routes.Fresh(c.ctx, topic); err != nil && c.ctx.Err() == nil {
					c.o.log.Warn("cannot ask where a topic is; it stays where it was", "topic", c.o.ns.Unwrap(topic), "error", err)
				}
			}
		}
	}
}
