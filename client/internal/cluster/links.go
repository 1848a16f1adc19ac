package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// Options say how servers are reached.
type Options struct {
	remoting.ClientOptions
	Access *Credentials
	Log    *slog.Logger
	// Refusal makes the error for an answer that says no. It matches [ErrRefused], its [Code] and its [Detail]; TOPIC_NOT_EXIST has to match [ErrNoTopic].
	Refusal func(request int32, server string, answer *protocol.Command) error
	// Groups returns the content of a heartbeat.
	Groups func() *protocol.HeartbeatData
}

// Links are the connections, one to each address.
type Links struct {
	o      Options
	ctx    context.Context //nolint:containedctx // ends with Close
	cancel context.CancelFunc
	state  atomic.Int64  // changes with the groups that servers are told of
	due    chan struct{} // heartbeats are due

	mu sync.Mutex
	by map[string]*Link
}

// NewLinks connects to nobody yet.
func NewLinks(o Options) *Links {
	o.MaxFrame = maxFrame
	l := &Links{o: o, by: map[string]*Link{}, due: make(chan struct{}, 1)}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	return l
}

// Context ends with Close.
func (l *Links) Context() context.Context { return l.ctx }

// ClosedOr is [ErrClosed] for an error that came because the client is closed.
func (l *Links) ClosedOr(err error) error {
	if l.ctx.Err() != nil {
		return errClosed
	}
	return err
}

// Link is a connection that is there or being made.
type Link struct {
	*remoting.Client
	Addr     string
	ready    chan struct{} // closed when Client or err is set
	err      error
	rest     time.Duration // before dialling
	ended    time.Time     // when dialling did
	greeted  atomic.Int64  // the state of our groups that the server has heard of
	greeting chan struct{} // taken by who tells it
	denied   atomic.Bool   // the server has refused a group of the last heartbeat
	used     atomic.Bool   // a producer has sent over it

	PullsQueues atomic.Bool // the last answer to a pull has announced PULL_QUEUES
}

// Redial is how long an address is left alone after it could not be reached: everybody who asks meanwhile gets the same error. After a connection that
// did not last so long they wait for the next one: a proxy whose server is gone takes connections and ends them at once.
const Redial = 200 * time.Millisecond

// maxFrame bounds answers: pulls may ask for much.
const maxFrame = 64 << 20

// Get gives the connection to addr, and makes it if there is none. Who asks meanwhile waits for the same one.
func (l *Links) Get(ctx context.Context, addr string) (*Link, error) {
	l.mu.Lock()
	if l.ctx.Err() != nil {
		l.mu.Unlock()
		return nil, errClosed
	}
	k := l.by[addr]
	if k == nil || k.over() {
		var rest time.Duration
		if k != nil {
			rest = Redial - time.Since(k.ended)
		}
		k = &Link{Addr: addr, ready: make(chan struct{}), greeting: make(chan struct{}, 1), rest: rest}
		l.by[addr] = k
		go l.dial(k) // Close waits for k.ready
	}
	l.mu.Unlock()
	select {
	case <-k.ready:
		if k.err != nil {
			return nil, Unanswered(k.err)
		}
		return k, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("connect to %s: %w", addr, Unanswered(ctx.Err()))
	}
}

// over tells whether a new connection has to be made.
func (k *Link) over() bool {
	select {
	case <-k.ready:
	default:
		return false
	}
	if k.err != nil {
		return time.Since(k.ended) > Redial
	}
	return k.Err() != nil
}

// connected tells whether dialling has succeeded.
func (k *Link) connected() bool {
	select {
	case <-k.ready:
		return k.err == nil
	default:
		return false
	}
}

func (l *Links) dial(k *Link) {
	select {
	case <-time.After(k.rest):
	case <-l.ctx.Done(): // dialling fails
	}
	k.Client, k.err = remoting.Dial(l.ctx, k.Addr, l.o.ClientOptions)
	k.ended = time.Now()
	l.o.Log.Debug("dialled", "server", k.Addr, "error", k.err)
	close(k.ready)
}

// Close closes all connections and waits for their goroutines.
func (l *Links) Close() {
	l.mu.Lock()
	l.cancel() // nobody changes the table any more
	l.mu.Unlock()
	for _, k := range l.by {
		<-k.ready // dialling ends with the context
		if k.err == nil {
			_ = k.Close() // it has no error to give
			<-k.Done()
		}
	}
}

// Header is a typed request header.
type Header interface{ Encode(e *protocol.Ext) }

// NoHeader is that of requests without one.
type NoHeader struct{}

func (NoHeader) Encode(*protocol.Ext) {}

// Request makes a request.
func (l *Links) Request(code int32, h Header, body []byte) *protocol.Command {
	cmd := &protocol.Command{Code: code, Language: protocol.LanguageGo, Version: protocol.ServerVersion, Flag: protocol.FlagLargeProperties, Body: body}
	h.Encode(&cmd.Ext)
	l.o.Access.Sign(cmd)
	return cmd
}

// Sign adds the credentials to a request that was not made by Request.
func (l *Links) Sign(cmd *protocol.Command) { l.o.Access.Sign(cmd) }

// Refusal is Options.Refusal, for callers that read an answer themselves.
func (l *Links) Refusal(request int32, server string, answer *protocol.Command) error {
	return l.o.Refusal(request, server, answer)
}

// Call asks a server. An answer other than SUCCESS is an error of Options.Refusal.
func (l *Links) Call(ctx context.Context, addr string, code int32, h Header, body []byte) (*protocol.Command, error) {
	ctx, cancel := remoting.Within(ctx, l.o.Timeout)
	defer cancel()
	k, err := l.Get(ctx, addr)
	if err != nil {
		return nil, err
	}
	return l.Ask(ctx, k, code, h, body)
}

// Ask is Call over a connection.
func (l *Links) Ask(ctx context.Context, k *Link, code int32, h Header, body []byte) (*protocol.Command, error) {
	answer, err := k.Call(ctx, l.Request(code, h, body))
	if err != nil {
		return nil, fmt.Errorf("ask %s for %s: %w", k.Addr, protocol.ReqName(code), Unanswered(err))
	}
	if answer.Code != protocol.RespSuccess {
		return nil, l.o.Refusal(code, k.Addr, answer)
	}
	return answer, nil
}

// CallInto is Call for an answer whose body is JSON.
func (l *Links) CallInto(ctx context.Context, addr string, code int32, h Header, body []byte, into any) error {
	answer, err := l.Call(ctx, addr, code, h, body)
	if err != nil {
		return err
	}
	if route, ok := into.(*routeAnswer); ok {
		*route = routeAnswer{replicated: answer.Replicated()}
		_, route.cutOff = answer.Ext.Get(protocol.FieldCutOff)
		into = &route.TopicRouteData
	}
	if err := protocol.ParseJSON(answer.Body, into); err != nil {
		return fmt.Errorf("read answer of %s to %s: %w", addr, protocol.ReqName(code), err)
	}
	return nil
}
