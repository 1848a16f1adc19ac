package admin

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/metaqio/metaq/client/internal/namespace"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/internal/transport/secrecy"
)

// Options configures a Client. Zero values select the defaults.
type Options struct {
	// Timeout limits connecting and each call. Default: 5 s.
	Timeout time.Duration
	// TLS, when set, encrypts all connections.
	TLS *tls.Config
	// Dial opens the connections. Default: a net.Dialer.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// AccessKey and SecretKey sign all requests, for servers with access control.
	AccessKey, SecretKey string
	// EnforceKey makes a MetaQ server check the permissions of AccessKey, even if the server also accepts anonymous requests.
	EnforceKey bool
	// Token is a MetaQ session token or API token, used instead of an access key. Without TLS it is sent only to loopback.
	Token string
	// AllowPlainSecrets sends Token to any address without TLS, so that everybody on the way can read it. [Client.Timers] and
	// [Client.Transactions] then also send SecretKey itself, which MetaQ 1.0 needs.
	AllowPlainSecrets bool
	// Namespace is an optional prefix that is added to topic and group names in requests, and removed in results. Lists omit names outside
	// the namespace, except for system topics and groups. The total counts that Timers and Transactions return include all namespaces.
	Namespace string
	// Note is an optional callback for informational text from a MetaQ cluster. The cluster returns such a text when a change that was sent
	// to one shard also affects other shards.
	Note func(text string)
}

func (o *Options) exposesSecrets() bool { return o.TLS == nil && !o.AllowPlainSecrets }

// Client administers the brokers of a cluster. It is safe for concurrent use.
type Client struct {
	servers []string
	o       Options
	ns      namespace.Name
	creds   protocol.Credentials

	mu            sync.Mutex
	conns         map[string]*remoting.Client
	retired       map[string]*remoting.Client // by address, the last connection that timed out; see stopUsingConn
	currentServer string                      // address of the name server in use; one of Client.servers
	brokers       []Broker                    // cached broker list; nil before the first fetch, or if any broker is replicated
	brokerNames   map[string]string           // name of a replicated broker, by each address that its leader has had
	leaderAddrs   map[string]string           // last known leader address of each replicated broker, by name
}

// Connect connects to a name server or a broker. servers is one host:port, or several separated by semicolons; the first that responds is
// used until it fails. If servers is empty, the environment variable NAMESRV_ADDR is used.
func Connect(ctx context.Context, servers string, o Options) (*Client, error) {
	if o.Timeout <= 0 {
		o.Timeout = 5 * time.Second
	}
	if o.Token != "" && o.exposesSecrets() {
		o.Dial = secrecy.OnlyLoopback(o.Dial)
	}
	c := &Client{o: o, creds: protocol.Credentials{AccessKey: o.AccessKey, SecretKey: o.SecretKey, SecurityToken: o.Token}, conns: map[string]*remoting.Client{}}
	switch {
	case o.AccessKey != "" && o.Token != "":
		return nil, errors.New("AccessKey and Token are two credentials: set one of them")
	case o.AccessKey != "" && o.EnforceKey:
		c.creds.SecurityToken = protocol.EnforceKey
	}
	c.ns, servers = namespace.Name(o.Namespace), cmp.Or(servers, os.Getenv("NAMESRV_ADDR"))
	for server := range strings.FieldsFuncSeq(servers, func(r rune) bool { return r == ';' || r == ',' || r == ' ' }) {
		if !slices.Contains(c.servers, server) {
			c.servers = append(c.servers, server)
		}
	}
	c.brokerNames, c.leaderAddrs, c.retired = map[string]string{}, map[string]string{}, map[string]*remoting.Client{}
	var problems []error
	for _, server := range c.servers {
		c.currentServer = server
		_, err := c.connTo(ctx, server)
		if err == nil {
			return c, nil
		}
		problems = append(problems, err)
	}
	if len(problems) == 0 {
		return nil, errors.New("no server given")
	}
	return nil, errors.Join(problems...)
}

// SetCredentials replaces the access key and the secret key for all later requests. Connections stay open.
func (c *Client) SetCredentials(accessKey, secretKey string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.creds.AccessKey, c.creds.SecretKey = accessKey, secretKey
}

func (c *Client) credentials() protocol.Credentials {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.creds
}

// Close closes all connections.
func (c *Client) Close() error {
	c.mu.Lock()
	conns := slices.AppendSeq(slices.Collect(maps.Values(c.conns)), maps.Values(c.retired))
	c.conns, c.retired = nil, nil
	c.mu.Unlock()
	for _, conn := range conns {
		closeAndWait(conn)
	}
	return nil
}

// closeAndWait closes a connection and waits until it has shut down.
func closeAndWait(conn *remoting.Client) {
	_ = conn.Close() // Close never fails
	<-conn.Done()
}

// stopUsingConn stops using the connection to addr after a request has timed out, so that the next request dials again. The host name may
// resolve to another machine by now, and TCP needs minutes to notice a dead peer. The connection stays open, because other requests may
// still get their responses. It is closed when the next connection to addr is retired.
func (c *Client) stopUsingConn(addr string) {
	c.mu.Lock()
	silent, older := c.conns[addr], c.retired[addr]
	if silent != nil {
		c.retired[addr] = silent
		delete(c.conns, addr)
	}
	c.mu.Unlock()
	if silent != nil && older != nil {
		closeAndWait(older)
	}
}

// connTo returns the connection to a server, and dials if there is none. It does not hold the lock while dialing.
func (c *Client) connTo(ctx context.Context, addr string) (*remoting.Client, error) {
	if known, err := c.loadOrStoreConn(addr, nil); known != nil || err != nil {
		return known, err
	}
	dialed, err := remoting.Dial(ctx, addr, remoting.ClientOptions{Timeout: c.o.Timeout, MaxFrame: maxResponseBytes, TLS: c.o.TLS, Dial: c.o.Dial})
	if err != nil {
		return nil, err
	}
	kept, err := c.loadOrStoreConn(addr, dialed)
	if kept != dialed {
		closeAndWait(dialed)
	}
	return kept, err
}

// loadOrStoreConn returns the cached open connection to addr. If there is none, it caches and returns the new connection dialed. A nil
// dialed makes the call a pure lookup.
func (c *Client) loadOrStoreConn(addr string, dialed *remoting.Client) (*remoting.Client, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch known := c.conns[addr]; {
	case c.conns == nil:
		return nil, remoting.ErrClosed
	case known != nil && known.Err() == nil:
		return known, nil
	case dialed != nil:
		c.conns[addr] = dialed
	}
	return dialed, nil
}

// maxResponseBytes is the size limit of a response. It is large because a pull may ask for many messages.
const maxResponseBytes = 64 << 20

// requestHeader is a struct that can encode itself as the header fields of a request.
type requestHeader interface{ Encode(e *protocol.Ext) }

// noHeader is the header of requests that have no header fields.
type noHeader struct{}

func (noHeader) Encode(*protocol.Ext) {}

// call sends a request and returns the response. A response code other than SUCCESS or one of acceptedCodes is returned as an *Error.
func (c *Client) call(ctx context.Context, addr string, code int32, h requestHeader, body []byte, acceptedCodes ...int32) (*protocol.Command, error) {
	return c.callWithTimeout(ctx, c.o.Timeout, addr, code, h, body, acceptedCodes...)
}

// callWithTimeout is like call, with the given timeout for each attempt.
func (c *Client) callWithTimeout(
	ctx context.Context, timeout time.Duration, addr string, code int32, h requestHeader, body []byte, acceptedCodes ...int32,
) (answer *protocol.Command, err error) {
	if !isIdempotent(code) {
		if addr, err = c.probeLeaderAddr(ctx, addr); err != nil {
			return nil, err
		}
		return c.callOnce(ctx, timeout, addr, code, h, body, acceptedCodes...)
	}
	maybeExecuted := false // true once a failed attempt may have been executed by the server
	err = c.withFailover(ctx, addr, func(addr string) error {
		if _, err := c.connTo(ctx, addr); err != nil {
			return err
		}
		answer, err = c.callOnce(ctx, timeout, addr, code, h, body, acceptedCodes...)
		if maybeExecuted && earlierAttemptExecuted(code, answer, err) {
			answer, err = new(protocol.Command), nil
		}
		maybeExecuted = maybeExecuted || errorDetail(err) != protocol.DetailNoLeader
		return err
	})
	return answer, err
}

// callOnce sends a request to exactly the given address, without retries or failover.
func (c *Client) callOnce(
	ctx context.Context, timeout time.Duration, addr string, code int32, h requestHeader, body []byte, acceptedCodes ...int32,
) (*protocol.Command, error) {
	conn, err := c.connTo(ctx, addr)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	answer, err := conn.Call(ctx, c.newSignedRequest(code, h, body))
	if err := responseError(addr, code, answer, err, acceptedCodes); err != nil {
		return nil, err
	}
	return answer, nil
}

// newSignedRequest builds a signed request, with the namespace added to its topic and group names.
func (c *Client) newSignedRequest(code int32, h requestHeader, body []byte) *protocol.Command {
	cmd := &protocol.Command{Code: code, Language: protocol.LanguageGo, Version: protocol.ServerVersion, Flag: protocol.FlagLargeProperties, Body: body}
	h.Encode(&cmd.Ext)
	c.addNamespace(&cmd.Ext)
	access := c.credentials()
	access.Sign(cmd)
	return cmd
}

// responseError converts the result of a request to an error. It wraps the network error err, if any. Otherwise it returns an *Error if the
// response code is neither SUCCESS nor one of acceptedCodes, and else nil.
func responseError(addr string, code int32, answer *protocol.Command, err error, acceptedCodes []int32) error {
	if err != nil {
		return fmt.Errorf("ask %s for %s: %w", addr, protocol.ReqName(code), err)
	}
	if answer.Code == protocol.RespSuccess || slices.Contains(acceptedCodes, answer.Code) {
		return nil
	}
	return &Error{Request: code, Server: addr, Code: answer.Code, Remark: strings.Join(strings.Fields(answer.Remark), " "), detail: answer.Detail()}
}

// callJSON is like call, and decodes the response's JSON body into the value that into points to.
func (c *Client) callJSON(ctx context.Context, addr string, code int32, h requestHeader, into any) error {
	_, err := c.callAndParse(ctx, addr, code, h, into)
	return err
}

// callAndParse is callJSON for a caller that also needs the answer's fields.
func (c *Client) callAndParse(ctx context.Context, addr string, code int32, h requestHeader, into any) (*protocol.Command, error) {
	answer, err := c.call(ctx, addr, code, h, nil)
	if err != nil {
		return nil, err
	}
	if err := protocol.ParseJSON(answer.Body, into); err != nil {
		return nil, fmt.Errorf("read answer of %s to %s: %w", addr, protocol.ReqName(code), err)
	}
	c.recordLeaders(answer.Replicated(), into)
	return answer, nil
}
