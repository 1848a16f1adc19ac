package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/message"
)

// registered asks the name servers for the addresses of all brokers, by name.
func (r *Routes) registered(ctx context.Context) (map[string]string, error) {
	var info protocol.ClusterInfo
	err := r.askNames(ctx, protocol.ReqGetBrokerClusterInfo, NoHeader{}, &info)
	addrs := map[string]string{}
	for name, b := range info.BrokerAddrTable {
		addrs[name] = master(b.BrokerAddrs)
	}
	return addrs, err
}

// AnyBroker returns a connection to a broker, for a request that each can serve. It stays with one for as long as that can be reached.
func (r *Routes) AnyBroker(ctx context.Context) (*Link, error) {
	if last := r.anyBroker.Load(); last != nil {
		if k, err := r.links.Get(ctx, *last); err == nil {
			return k, nil
		}
	}
	addrs, err := r.registered(ctx)
	if err != nil {
		return nil, err
	}
	err = fmt.Errorf("%w: no broker is registered with %s", ErrUnavailable, r.Servers()[0])
	for _, addr := range addrs {
		var k *Link
		if k, err = r.links.Get(ctx, addr); err == nil {
			r.anyBroker.Store(&addr)
			return k, nil
		}
	}
	return nil, err
}

// ForgetBroker has AnyBroker choose again.
func (r *Routes) ForgetBroker() { r.anyBroker.Store(nil) }

// Ping returns nil as soon as a name server and one of its brokers have answered.
func (r *Routes) Ping(ctx context.Context) error {
	addrs, err := r.registered(ctx)
	if err != nil {
		return err
	}
	if len(addrs) == 0 {
		return fmt.Errorf("%w: no broker is registered with %s", ErrUnavailable, r.Servers()[0])
	}
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan error, len(addrs))
	for _, addr := range addrs {
		asking.Go(func() {
			k, err := r.links.Get(ctx, addr)
			if err == nil {
				err = r.links.Ping(ctx, k)
			}
			answers <- err
		})
	}
	var problems []error
	for range addrs {
		if err = <-answers; err == nil {
			return nil
		}
		problems = append(problems, err)
	}
	return errors.Join(problems...)
}

// Ping sends a request without side effects. If it succeeds, the broker has read everything written to k before.
func (l *Links) Ping(ctx context.Context, k *Link) error {
	ctx, cancel := remoting.Within(ctx, l.o.Timeout)
	defer cancel()
	a, err := k.Call(ctx, l.Request(protocol.ReqGetMaxOffset, &protocol.GetMaxOffsetRequest{Topic: []byte(message.TopicAutoCreate)}, nil))
	if err == nil && a.Detail() == protocol.DetailNoLeader {
		return l.o.Refusal(protocol.ReqGetMaxOffset, k.Addr, a)
	}
	return Unanswered(err)
}
