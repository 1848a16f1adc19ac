package sim

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

const callTime = 5 * time.Second

// client speaks the classic protocol to one shard. It repeats nothing, so no duplicate is its own fault.
type client struct {
	w       *world
	shard   string
	onCheck func(*remoting.Client, *protocol.Command) *protocol.Command // makes it a producer of transactions
	conn    *remoting.Client
	renew   time.Time
}

// command is a request with these names and values in its header.
func command(code int32, body []byte, fields ...any) *protocol.Command {
	c := &protocol.Command{Code: code, Version: protocol.ServerVersion, Body: body}
	for i := 0; i < len(fields); i += 2 {
		c.Ext.Set(fields[i].(string), fmt.Sprint(fields[i+1]))
	}
	return c
}

func field(c *protocol.Command, name string) string {
	value, _ := c.Ext.Get(name)
	return string(value)
}

func number(c *protocol.Command, name string) int { return must(strconv.Atoi(field(c, name))) }

// refused is an error unless an answer has come and says success.
func refused(a *protocol.Command, err error) error {
	if err != nil {
		return err
	}
	return unless(a.Code == protocol.RespSuccess, "code %d: %s", a.Code, a.Remark)
}

func (w *world) dial(ctx context.Context, address string) (*remoting.Client, error) {
	return remoting.Dial(ctx, address, remoting.ClientOptions{Dial: w.outside.dial, Timeout: callTime})
}

// askAt sends a request over a connection of its own. A refusal is an error.
func (w *world) askAt(ctx context.Context, address string, request *protocol.Command) (*protocol.Command, error) {
	conn, err := w.dial(ctx, address)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	a, err := conn.Call(ctx, request)
	return a, refused(a, err)
}

// askEveryBroker sends a request to each shard in turn, as `mqadmin -c` does. It fails unless all shards have accepted it.
func (w *world) askEveryBroker(request func() *protocol.Command) error {
	a, err := w.askAt(context.Background(), pick(w, w.nodes...).String(), command(protocol.ReqGetBrokerClusterInfo, nil))
	if err != nil {
		return err
	}
	var info protocol.ClusterInfo
	check(protocol.ParseJSON(a.Body, &info))
	for _, shard := range slices.Sorted(maps.Keys(info.BrokerAddrTable)) {
		if _, err := w.askAt(context.Background(), info.BrokerAddrTable[shard].BrokerAddrs[0], request()); err != nil {
			return fmt.Errorf("%s: %w", shard, err)
		}
	}
	return unless(len(info.BrokerAddrTable) == w.wanted, "only %d of %d shards are listed", len(info.BrokerAddrTable), w.wanted)
}

// route is the addresses of a topic's shards, by name.
func (w *world) route(topic string) (map[string]string, error) {
	return w.routeAt(context.Background(), pick(w, w.nodes...), topic)
}

func (w *world) routeAt(ctx context.Context, m *machine, topic string) (map[string]string, error) {
	a, err := w.askAt(ctx, m.String(), command(protocol.ReqGetRouteinfoByTopic, nil, "topic", topic))
	if err != nil {
		return nil, err
	}
	var route protocol.TopicRouteData
	check(protocol.ParseJSON(a.Body, &route))
	addresses := map[string]string{}
	for _, b := range route.BrokerDatas {
		addresses[b.BrokerName] = b.BrokerAddrs[0]
	}
	return addresses, nil
}

// connect follows the route every 30 s and after an error. Sometimes it goes to another node instead, as with an old route.
func (c *client) connect() error {
	if c.conn != nil {
		if c.conn.Err() == nil && !passed(c.renew) {
			return nil
		}
		c.conn.Close()
	}
	route, err := c.w.route(mainTopic)
	if err != nil {
		return err
	}
	at, err := netip.ParseAddrPort(route[c.shard])
	if err != nil {
		return fmt.Errorf("route %v lacks %s: %w", route, c.shard, err)
	}
	if c.w.oneIn(3) {
		at = netip.AddrPortFrom(pick(c.w, c.w.nodes...).ip, at.Port())
	}
	c.renew = time.Now().Add(30 * time.Second)
	c.conn, err = remoting.Dial(context.Background(), at.String(), remoting.ClientOptions{Dial: c.w.outside.dial, Timeout: callTime, OnRequest: c.onCheck})
	if err == nil && c.onCheck != nil {
		beat := protocol.HeartbeatData{ClientID: "sim", ProducerDataSet: []protocol.ProducerData{{GroupName: producers}}}
		_, err = c.call(command(protocol.ReqHeartBeat, protocol.AppendJSON(nil, &beat)))
	}
	return err
}

func (c *client) close() {
	if c.conn != nil {
		c.conn.Close()
	}
}

// call returns an answer, which may be a refusal.
func (c *client) call(request *protocol.Command) (*protocol.Command, error) {
	if err := c.connect(); err != nil {
		return nil, err
	}
	a, err := c.conn.Call(context.Background(), request)
	c.note(a, err)
	return a, err
}

func (c *client) note(a *protocol.Command, err error) {
	if err != nil || a.Code == protocol.RespServiceNotAvailable || a.Code == protocol.RespSlaveNotAvailable {
		c.w.logf("a client of %s at %s: %v", c.shard, c.conn.Remote(), refused(a, err))
		c.renew = time.Now()
	}
}
