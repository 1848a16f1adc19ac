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

// Client is one application at one cluster. Producers and consumers are made from it and share its connections.
type Client struct {
	o      options
	id     string
	links  *cluster.Links
	routes *cluster.Routes

	ctx     context.Context //nolint:containedctx // the client's own life
	grace   context.Context //nolint:containedctx // ends when Shutdown waits no longer
	abort   context.CancelFunc
	running sync.WaitGroup
	reuses  atomic.Bool // a Puller has had the option ReuseMemory

	mu        sync.Mutex
	producers map[string]*Producer
	members   map[string]*member
	held      map[heldQueue]*lane // ordered queues that are not ours any more, whose handlers are at work
	replies   replies
	tracer    *tracer       // nil without WithTrace
	admin     *admin.Client // nil until somebody wants it
	past      Stats         // of those that are closed
	closing   bool          // no group is joined any more
	closed    bool          // the handlers have ended: nothing is made any more
}

// answerMemory allocates a large answer. Memory that can be reused has a rounded size, which would be a waste without ReuseMemory.
func (c *Client) answerMemory(size int) []byte {
	if c.reuses.Load() {
		return buffers.Get(size)
	}
	return make([]byte, size)
}

// DefaultPort is that of name servers, for addresses without one.
const DefaultPort = "9876"

// New makes a client of the cluster that servers name: the addresses of name servers, or of any of our servers, separated by commas or
// semicolons; "" stands for the environment variable NAMESRV_ADDR, as with RocketMQ's clients.
// It does not connect, so it fails only for what can never work ([ErrInvalid]).
func New(servers string, opts ...Option) (*Client, error) {
	c := &Client{o: newOptions(opts), producers: map[string]*Producer{}, members: map[string]*member{}, held: map[heldQueue]*lane{}}
	names, err := cluster.ParseServers(cmp.Or(servers, os.Getenv("NAMESRV_ADDR")), DefaultPort)
	if err != nil {
		return nil, invalid("%w", err)
	}
	if len(names) == 0 {
		return nil, invalid("no server is given, here or by the environment variable NAMESRV_ADDR")
	}
	if err := errors.Join(c.o.errs...); err != nil {
		return nil, err
	}
	c.id = cluster.LocalAddress(names[0]) + "@" + c.o.name
	c.links = cluster.NewLinks(cluster.Options{
		ClientOptions: remoting.ClientOptions{Timeout: c.o.timeout, TLS: c.o.tls, Dial: c.o.dial, OnRequest: c.asked, AnswerMemory: c.answerMemory},
		Access:        c.o.access, Log: c.o.log, Refusal: serverError, Groups: c.groups,
	})
	c.ctx = c.links.Context()
	c.grace, c.abort = context.WithCancel(c.ctx)
	c.routes = cluster.NewRoutes(c.links, names, c.queuesChanged)
	if err := c.beginTrace(); err != nil {
		return nil, err
	}
	c.running.Go(c.tend)
	return c, nil
}

// ID is the id by which servers and administrators know this client.
func (c *Client) ID() string { return c.id }

// SetCredentials replaces those of [WithCredentials] for all later requests, also of [Client.Admin]. Connections stay open. To rotate a key,
// add the new one on the server, call SetCredentials, and then remove the old one.
func (c *Client) SetCredentials(accessKey, secretKey string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.o.access.Set(accessKey, secretKey)
	if c.admin != nil {
		c.admin.SetCredentials(accessKey, secretKey)
	}
	if c.links.HasGroups() {
		c.links.GroupsChanged() // servers keep the key of the last heartbeat
	}
}

// Ping tells whether the cluster can be reached now: a name server answers, and so does one of its brokers. It does not try again. Errors:
// [ErrNoServer], [ErrUnavailable], [ErrClosed].
func (c *Client) Ping(ctx context.Context) error { return c.links.ClosedOr(c.routes.Ping(ctx)) }

// Admin administrates the cluster: topics, groups, offsets, messages, and what else mqadmin does. It has connections of its own, and ends
// with c. It works in the namespace of c. Errors: [ErrNoServer].
func (c *Client) Admin(ctx context.Context) (*admin.Client, error) {
	if known, err := c.keepAdmin(nil); known != nil || err != nil {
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
	kept, err := c.keepAdmin(made)
	if kept != made {
		_ = made.Close() // it has no error to give
	}
	return kept, err
}

// keepAdmin gives the client's administrator, which is made if it had none.
func (c *Client) keepAdmin(made *admin.Client) (*admin.Client, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, fmt.Errorf("client: %w", ErrClosed)
	}
	if c.admin == nil && made != nil {
		c.admin = made
		made.SetCredentials(c.o.access.Get())
	}
	return c.admin, nil
}

// Close closes everything that was made from c, and c. Consumers go first, and finish what they have in hand (see [Consumer.Close]): their handlers may
// send until they end. Called by a handler, it returns nil at once and goes on in the background; another call from elsewhere waits for the end.
func (c *Client) Close() error {
	c.mu.Lock()
	c.closing = true
	c.mu.Unlock()
	members := c.allMembers()
	if c.detach(c.Close, members...) {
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
		_ = admin.Close() // it has no error to give
	}
	c.routes.Close()
	c.running.Wait()
	return errors.Join(errs...)
}

func (c *Client) allMembers() []*member {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Values(c.members))
}

// tend does what has to be done from time to time: heartbeats, and routes that may have changed.
func (c *Client) tend() {
	beat, refresh := time.NewTicker(c.o.heartbeat), time.NewTicker(c.o.refresh)
	defer beat.Stop()
	defer refresh.Stop()
	for {
		select {
		case <-c.ctx.Done():
			return
		case <-c.links.Due():
			c.routes.Beat(false)
		case <-beat.C:
			c.routes.Beat(true)
		case <-refresh.C:
			for _, topic := range c.routes.Topics() {
				if _, err := c.routes.Fresh(c.ctx, topic); err != nil && c.ctx.Err() == nil {
					c.o.log.Warn("cannot ask where a topic is; it stays where it was", "topic", c.o.ns.Unwrap(topic), "error", err)
				}
			}
		}
	}
}
