package source

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// maxFrame bounds answers: the tables of a large broker come whole.
const maxFrame = 256 << 20

// Options describe how to connect to the source cluster.
type Options struct {
	Nameservers []string
	Credentials protocol.Credentials
	TLS         *tls.Config
	Timeout     time.Duration // of each request
	// KeyFlags names the flags for Credentials, in the error for a request that is denied.
	KeyFlags string
	// Dial makes the connections; default a net.Dialer's.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Cluster is a client of the brokers that some name servers know. It is safe for concurrent use.
type Cluster struct {
	Options
	mu    sync.Mutex
	conns map[string]*remoting.Client
}

// New returns a Cluster, without connecting yet.
func New(o Options) *Cluster { return &Cluster{Options: o, conns: map[string]*remoting.Client{}} }

// Close closes all connections.
func (c *Cluster) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, conn := range c.conns {
		conn.Close()
	}
}

// Refusal is a response with an error code.
type Refusal struct {
	Server        string
	Request, Code int32
	Remark        string
	keyFlags      string
}

func (r *Refusal) Error() string {
	text := fmt.Sprintf("%s refuses %s with %s: %.300s", r.Server, protocol.ReqName(r.Request), protocol.RespName(r.Code), r.Remark)
	if r.isDenial() && r.keyFlags != "" {
		text += "; give an administrator's key with " + r.keyFlags
	}
	return text
}

// isDenial recognizes RocketMQ 4.9's access control by its exception, because that has no code of its own.
func (r *Refusal) isDenial() bool {
	return r.Code == protocol.RespNoPermission || strings.Contains(r.Remark, "AclException")
}

// IsDenied reports whether an error means that permission was denied.
func IsDenied(err error) bool {
	r, ok := errors.AsType[*Refusal](err)
	return ok && r.isDenial()
}

func refusedWith(err error, codes ...int32) bool {
	r, ok := errors.AsType[*Refusal](err)
	return ok && slices.Contains(codes, r.Code)
}

func (c *Cluster) conn(ctx context.Context, address string) (*remoting.Client, error) {
	c.mu.Lock()
	known := c.conns[address]
	c.mu.Unlock()
	if known != nil && known.Err() == nil {
		return known, nil
	}
	made, err := remoting.Dial(ctx, address, remoting.ClientOptions{Timeout: c.Timeout, MaxFrame: maxFrame, TLS: c.TLS, Dial: c.Dial})
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if other := c.conns[address]; other != known {
		made.Close()
		return other, nil
	}
	c.conns[address] = made
	return made, nil
}

// header is the typed header of a request.
type header interface{ Encode(*protocol.Ext) }

// request makes a signed one. h may be nil.
func (c *Cluster) request(code int32, h header, body []byte) *protocol.Command {
	request := &protocol.Command{Code: code, Language: protocol.LanguageGo, Version: protocol.ServerVersion, Body: body}
	if code == protocol.ReqPullMessage {
		request.Encoding = protocol.Binary // cheaper for the broker
	}
	if h != nil {
		h.Encode(&request.Ext)
	}
	c.Credentials.Sign(request)
	return request
}

// failure is the error of a call, or a [*Refusal] for an answer other than SUCCESS.
func (c *Cluster) failure(address string, code int32, answer *protocol.Command, err error) error {
	switch {
	case err != nil:
		return fmt.Errorf("ask %s for %s: %w", address, protocol.ReqName(code), err)
	case answer.Code != protocol.RespSuccess:
		return &Refusal{address, code, answer.Code, strings.Clone(strings.Join(strings.Fields(answer.Remark), " ")), c.KeyFlags}
	}
	return nil
}

// call asks a server. h may be nil. A [*Refusal] comes with its answer.
func (c *Cluster) call(ctx context.Context, address string, code int32, h header, body []byte) (*protocol.Command, error) {
	conn, err := c.conn(ctx, address)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	answer, err := conn.Call(ctx, c.request(code, h, body))
	return answer, c.failure(address, code, answer, err)
}

// ask is call for an answer in JSON. Without a body, the result is zero.
func ask[T any](ctx context.Context, c *Cluster, address string, code int32, h header) (result T, err error) {
	answer, err := c.call(ctx, address, code, h, nil)
	if err != nil || len(answer.Body) == 0 {
		return result, err
	}
	if err := protocol.ParseJSON(answer.Body, &result); err != nil {
		return result, fmt.Errorf("read the answer of %s to %s: %w", address, protocol.ReqName(code), err)
	}
	return result, nil
}

// properties asks for the settings of a broker or name server.
func (c *Cluster) properties(ctx context.Context, address string, code int32) (map[string]string, error) {
	answer, err := c.call(ctx, address, code, nil, nil)
	if err != nil {
		return nil, err
	}
	all := map[string]string{}
	for line := range strings.Lines(string(answer.Body)) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok {
			all[name] = value
		}
	}
	return all, nil
}

// Brokers lists, by name, the brokers known to the first name server that answers. A broker without a master has no Address.
func (c *Cluster) Brokers(ctx context.Context) (list []*Broker, err error) {
	var errs []error
	for _, address := range c.Nameservers {
		if list, err = c.BrokersAt(ctx, address); err == nil {
			return list, nil
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

// BrokersAt is Brokers for one name server.
func (c *Cluster) BrokersAt(ctx context.Context, nameserver string) (list []*Broker, err error) {
	info, err := ask[protocol.ClusterInfo](ctx, c, nameserver, protocol.ReqGetBrokerClusterInfo, nil)
	for _, name := range slices.Sorted(maps.Keys(info.BrokerAddrTable)) {
		data := info.BrokerAddrTable[name]
		b := c.Broker(name, data.Cluster, data.BrokerAddrs[0])
		for id, address := range data.BrokerAddrs {
			if id != 0 {
				b.Slaves = append(b.Slaves, address)
			}
		}
		slices.Sort(b.Slaves)
		list = append(list, b)
	}
	return list, err
}

// ComparesVersions says whether a name server keeps the master with the higher state version, as 5.x does. 4.x keeps the one that registered last.
func (c *Cluster) ComparesVersions(ctx context.Context, nameserver string) (bool, error) {
	settings, err := c.properties(ctx, nameserver, protocol.ReqGetNamesrvConfig)
	_, isNew := settings["supportActingMaster"]
	return isNew, err
}
