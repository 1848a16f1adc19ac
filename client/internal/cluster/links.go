package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/base/orderkey"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// Options say how servers are reached.
type Options struct {
	remoting.ClientOptions
	Access *Credentials
	Log    *slog.Logger
	// Refusal builds the error for an error response. It matches [ErrRefused], its [Code] and its [Detail]; TOPIC_NOT_EXIST has to match
	// [ErrNoTopic].
	Refusal func(request int32, server string, answer *protocol.Command) error
	// Groups returns the content of a heartbeat.
	Groups func() *protocol.HeartbeatData
}

// Links is a client's connection pool, with one connection for each address.
type Links struct {
	o      Options
	ctx    context.Context //nolint:containedctx // ends with Close
	cancel context.CancelFunc
	state  atomic.Int64  // changes with the groups that servers are told of
	due    chan struct{} // heartbeats are due

	mu sync.Mutex
	by map[string]*Link
}

// NewLinks returns an empty pool. It does not connect.
func NewLinks(o Options) *Links {
	o.MaxFrame = maxFrame
	l := &Links{o: o, by: map[string]*Link{}, due: make(chan struct{}, 1)}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	return l
}

// Context returns a context that Close cancels.
func (l *Links) Context() context.Context { return l.ctx }

// ClosedOr returns [ErrClosed] if err was caused by closing the client, and otherwise err.
func (l *Links) ClosedOr(err error) error {
	if l.ctx.Err() != nil {
		return errClosed
	}
	return err
}

// Link is a connection that is open or being opened.
type Link struct {
	*remoting.Client
	Addr     string
	ready    chan struct{} // closed when Client or err is set
	err      error
	rest     time.Duration // before dialling
	ended    time.Time     // when dialling did
	greeted  atomic.Int64  // the state of our groups that the server has heard of
	greeting chan struct{} // a lock, held while a heartbeat is sent
	denied   atomic.Bool   // the server has refused a group of the last heartbeat
	used     atomic.Bool   // a producer has sent over it

	PullsQueues atomic.Bool // the last answer to a pull has announced PULL_QUEUES
}

// Redial is how long an unreachable address is not dialed again; callers meanwhile get the same error. If a connection closes sooner than
// that, callers wait for the next dial instead, because a proxy without a server accepts connections and closes them at once.
const Redial = 200 * time.Millisecond

// maxFrame bounds answers: pulls may ask for much.
const maxFrame = 64 << 20

// Get returns the connection to addr, and connects if there is none. Concurrent callers share one dial.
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

// over reports whether a new connection has to be made.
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

// connected reports whether dialling has succeeded.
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

// NoHeader is the Header of a request that has no fields.
type NoHeader struct{}

func (NoHeader) Encode(*protocol.Ext) {}

// Request builds a signed request.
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

// Call sends a request and waits for the response. A code other than SUCCESS is returned as an error from Options.Refusal.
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
		layout, _ := answer.Ext.Get(protocol.FieldKeyLayout)
		if route.layout, err = orderkey.ParseLayout(layout); err != nil {
			return err
		}
		into = &route.TopicRouteData
	}
	if err := protocol.ParseJSON(answer.Body, into); err != nil {
		return fmt.Errorf("read answer of %s to %s: %w", addr, protocol.ReqName(code), err)
	}
	return nil
}
