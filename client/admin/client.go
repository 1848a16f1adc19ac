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
	// EnforceKey makes a MetaQ server authorize requests by the access key even if it does not require authentication.
	EnforceKey bool
	// Token is a MetaQ session token or API token, used instead of an access key.
	Token string
	// Namespace, is an optional prefix that is added to topic and group names in requests, and removed in results. Lists omit names outside
	// the namespace, except for system topics and groups. Totals cover all namespaces.
	Namespace string
	// Note, is an optional callback for the notice that a MetaQ cluster returns when a change requested of one shard also affects others.
	Note func(text string)
}

// Client administers the brokers of a cluster. It is safe for concurrent use.
type Client struct {
	servers []string
	o       Options
	ns      namespace.Name
	access  protocol.Credentials

	mu      sync.Mutex
	conns   map[string]*remoting.Client
	retired map[string]*remoting.Client // by address, the last one that was silent
	server  string                      // of servers, the one that is asked
	brokers []Broker                    // once they are known, unless some are replicated
	names   map[string]string           // of replicated brokers, by each address at which they were seen
	leaders map[string]string           // their last addresses, by name
}

// Connect connects to a name server or a broker. servers is one host:port, or several separated by semicolons; the first that responds is
// used until it fails. If servers is empty, the environment variable NAMESRV_ADDR is used.
func Connect(ctx context.Context, servers string, o Options) (*Client, error) {
	if o.Timeout <= 0 {
		o.Timeout = 5 * time.Second
	}
	c := &Client{o: o, access: protocol.Credentials{AccessKey: o.AccessKey, SecretKey: o.SecretKey, SecurityToken: o.Token}, conns: map[string]*remoting.Client{}}
	switch {
	case o.AccessKey != "" && o.Token != "":
		return nil, errors.New("AccessKey and Token are two credentials: set one of them")
	case o.AccessKey != "" && o.EnforceKey:
		c.access.SecurityToken = protocol.EnforceKey
	}
	c.ns, servers = namespace.Name(o.Namespace), cmp.Or(servers, os.Getenv("NAMESRV_ADDR"))
	for server := range strings.FieldsFuncSeq(servers, func(r rune) bool { return r == ';' || r == ',' || r == ' ' }) {
		if !slices.Contains(c.servers, server) {
			c.servers = append(c.servers, server)
		}
	}
	c.names, c.leaders, c.retired = map[string]string{}, map[string]string{}, map[string]*remoting.Client{}
	var problems []error
	for _, server := range c.servers {
		c.server = server
		_, err := c.conn(ctx, server)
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
	c.access.AccessKey, c.access.SecretKey = accessKey, secretKey
}

func (c *Client) credentials() protocol.Credentials {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.access
}

// Close closes all connections.
func (c *Client) Close() error {
	c.mu.Lock()
	conns := slices.AppendSeq(slices.Collect(maps.Values(c.conns)), maps.Values(c.retired))
	c.conns, c.retired = nil, nil
	c.mu.Unlock()
	for _, conn := range conns {
		hangUp(conn)
	}
	return nil
}

func hangUp(conn *remoting.Client) {
	_ = conn.Close() // it has no error to give
	<-conn.Done()
}

// retire has the next request to a silent server dial again, because its name may stand for another machine by now. TCP needs minutes to notice that a
// machine is gone. Other requests may still get their answers, so the connection stays open until the next one is silent too.
func (c *Client) retire(addr string) {
	c.mu.Lock()
	silent, older := c.conns[addr], c.retired[addr]
	if silent != nil {
		c.retired[addr] = silent
		delete(c.conns, addr)
	}
	c.mu.Unlock()
	if silent != nil && older != nil {
		hangUp(older)
	}
}

// conn returns the connection to a server. Nobody else waits while it is made.
func (c *Client) conn(ctx context.Context, addr string) (*remoting.Client, error) {
	if known, err := c.keep(addr, nil); known != nil || err != nil {
		return known, err
	}
	made, err := remoting.Dial(ctx, addr, remoting.ClientOptions{Timeout: c.o.Timeout, MaxFrame: maxFrame, TLS: c.o.TLS, Dial: c.o.Dial})
	if err != nil {
		return nil, err
	}
	kept, err := c.keep(addr, made)
	if kept != made {
		hangUp(made)
	}
	return kept, err
}

// keep returns the open connection to a server. If there is none, it stores made as the new one, unless made is nil.
func (c *Client) keep(addr string, made *remoting.Client) (*remoting.Client, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch known := c.conns[addr]; {
	case c.conns == nil:
		return nil, remoting.ErrClosed
	case known != nil && known.Err() == nil:
		return known, nil
	case made != nil:
		c.conns[addr] = made
	}
	return made, nil
}

// maxFrame bounds answers: pulls may ask for much.
const maxFrame = 64 << 20

// header is a typed request header.
type header interface{ Encode(e *protocol.Ext) }

// noHeader is that of requests without one.
type noHeader struct{}

func (noHeader) Encode(*protocol.Ext) {}

// call asks a server. An answer other than SUCCESS, or one of the codes that are also right, is an *Error.
func (c *Client) call(ctx context.Context, addr string, code int32, h header, body []byte, right ...int32) (*protocol.Command, error) {
	return c.callFor(ctx, c.o.Timeout, addr, code, h, body, right...)
}

// callFor is call with a time to wait.
func (c *Client) callFor(
	ctx context.Context, timeout time.Duration, addr string, code int32, h header, body []byte, right ...int32,
) (answer *protocol.Command, err error) {
	if !repeatable(code) {
		if addr, err = c.proven(ctx, addr); err != nil {
			return nil, err
		}
		return c.callOnce(ctx, timeout, addr, code, h, body, right...)
	}
	doubt := false // an attempt that failed may have been served
	err = c.follow(ctx, addr, func(addr string) error {
		if _, err := c.conn(ctx, addr); err != nil {
			return err
		}
		answer, err = c.callOnce(ctx, timeout, addr, code, h, body, right...)
		if doubt && doneBefore(code, answer, err) {
			answer, err = new(protocol.Command), nil
		}
		doubt = doubt || detailOf(err) != protocol.DetailNoLeader
		return err
	})
	return answer, err
}

func (c *Client) callOnce(
	ctx context.Context, timeout time.Duration, addr string, code int32, h header, body []byte, right ...int32,
) (*protocol.Command, error) {
	conn, err := c.conn(ctx, addr)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	answer, err := conn.Call(ctx, c.command(code, h, body))
	if err := checkAnswer(addr, code, answer, err, right); err != nil {
		return nil, err
	}
	return answer, nil
}

// command makes a signed request.
func (c *Client) command(code int32, h header, body []byte) *protocol.Command {
	cmd := &protocol.Command{Code: code, Language: protocol.LanguageGo, Version: protocol.ServerVersion, Flag: protocol.FlagLargeProperties, Body: body}
	h.Encode(&cmd.Ext)
	c.qualify(&cmd.Ext)
	access := c.credentials()
	access.Sign(cmd)
	return cmd
}

// checkAnswer returns the error of a call, or an *Error if the answer is neither SUCCESS nor one of the codes that are also right.
func checkAnswer(addr string, code int32, answer *protocol.Command, err error, right []int32) error {
	if err != nil {
		return fmt.Errorf("ask %s for %s: %w", addr, protocol.ReqName(code), err)
	}
	if answer.Code == protocol.RespSuccess || slices.Contains(right, answer.Code) {
		return nil
	}
	return &Error{Request: code, Server: addr, Code: answer.Code, Remark: strings.Join(strings.Fields(answer.Remark), " "), detail: answer.Detail()}
}

// callInto is call for an answer whose body is JSON.
func (c *Client) callInto(ctx context.Context, addr string, code int32, h header, into any) error {
	answer, err := c.call(ctx, addr, code, h, nil)
	if err != nil {
		return err
	}
	if err := protocol.ParseJSON(answer.Body, into); err != nil {
		return fmt.Errorf("read answer of %s to %s: %w", addr, protocol.ReqName(code), err)
	}
	c.learn(answer.Replicated(), into)
	return nil
}
