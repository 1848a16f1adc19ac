package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/protocol"
	"github.com/metaqio/metaq/message"
)

// place is a queue and the broker that has it.
type place struct {
	*broker
	id int32
}

// route tells where a topic is. It is never changed, but replaced.
type route struct {
	topic    string // as the servers know it
	write    []place
	read     []place
	template bool      // the topic does not exist yet: it is made by the first message
	asked    time.Time // when it was

	doubtful atomic.Bool // it does not fit what a server has said: who wants to use it asks anew
}

// reads tells whether a queue of the topic is there and may be read.
func (r *route) reads(q Queue) bool {
	return slices.ContainsFunc(r.read, func(p place) bool { return p.name == q.Broker && int(p.id) == q.ID })
}

// routes are the places of topics, as far as somebody has asked.
type routes struct {
	c *Client

	mu      sync.RWMutex
	by      map[string]*route
	brokers map[string]*broker
	asking  map[string]*question
}

// question is one that is being asked.
type question struct {
	done  chan struct{}
	route *route
	err   error
}

// defaultQueues is how many queues clients ask for when their first message makes a topic.
const defaultQueues = 4

// get gives the route of a topic. The first who asks has the name server asked; all wait for the same answer.
func (r *routes) get(ctx context.Context, topic string) (*route, error) {
	r.mu.RLock()
	known := r.by[topic]
	r.mu.RUnlock()
	if known != nil && !known.doubtful.Load() {
		return known, nil
	}
	made, err := r.fresh(ctx, topic)
	if err != nil && known != nil && ctx.Err() == nil && !errors.Is(err, ErrNoTopic) {
		return known, nil
	}
	return made, err
}

// existing is get for those who read: it asks anew for a topic that did not exist.
func (r *routes) existing(ctx context.Context, topic string) (*route, error) {
	known, err := r.get(ctx, topic)
	if err == nil && known.template {
		return r.fresh(ctx, topic)
	}
	return known, err
}

// doubt says that a topic has other queues than we know, unless we have just asked for them.
func (r *routes) doubt(topic string) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if known := r.by[topic]; known != nil && (known.template || time.Since(known.asked) >= soonest) {
		known.doubtful.Store(true)
	}
}

// fresh asks anew.
func (r *routes) fresh(ctx context.Context, topic string) (*route, error) {
	q := r.question(topic, 0)
	if q == nil {
		return nil, fmt.Errorf("client: %w", ErrClosed)
	}
	select {
	case <-q.done:
		return q.route, q.err
	case <-ctx.Done():
		return nil, fmt.Errorf("find topic %s: %w", r.c.o.unwrap(topic), ctx.Err())
	}
}

// soonest is how often a topic is asked for at most when sends fail.
const soonest = time.Second

// soon asks anew in the background, unless that was done just now.
func (r *routes) soon(topic string) { r.question(topic, soonest) }

// question asks where a topic is, or gives the question that is under way. It is nil when the client is closed, or the last answer is
// younger than age.
func (r *routes) question(topic string, age time.Duration) *question {
	r.mu.Lock()
	defer r.mu.Unlock()
	if q := r.asking[topic]; q != nil {
		return q
	}
	known := r.by[topic]
	if r.c.ctx.Err() != nil || known != nil && !known.template && time.Since(known.asked) < age {
		return nil
	}
	q := &question{done: make(chan struct{})}
	r.asking[topic] = q
	r.c.running.Go(func() { r.ask(topic, q) })
	return q
}

func (r *routes) ask(topic string, q *question) {
	data, template, err := r.fetch(topic)
	r.mu.Lock()
	before := r.by[topic]
	switch {
	case err == nil:
		q.route = r.build(topic, data, template)
		r.by[topic] = q.route
	case errors.Is(err, ErrNoTopic):
		delete(r.by, topic)
	}
	q.err = err
	delete(r.asking, topic)
	close(q.done)
	r.mu.Unlock()
	if before != nil && q.route != nil && !slices.Equal(before.read, q.route.read) {
		r.c.queuesChanged(topic)
	}
}

// fetch asks the name servers where a topic is, and if it is nowhere, where the template lies from which it would be made.
func (r *routes) fetch(topic string) (data protocol.TopicRouteData, template bool, err error) {
	err = r.c.askNames(r.c.ctx, protocol.ReqGetRouteinfoByTopic, &protocol.GetRouteinfoRequest{Topic: []byte(topic)}, &data)
	if !errors.Is(err, ErrNoTopic) || message.IsRetryTopic(topic) || message.IsDLQTopic(topic) {
		return data, false, err
	}
	auto := &protocol.GetRouteinfoRequest{Topic: []byte(message.TopicAutoCreate)}
	if r.c.askNames(r.c.ctx, protocol.ReqGetRouteinfoByTopic, auto, &data) != nil {
		return data, false, err
	}
	return data, true, nil
}

// build makes a route. Queues are sorted, for all clients have to see the same list.
func (r *routes) build(topic string, data protocol.TopicRouteData, template bool) *route {
	made := &route{topic: topic, template: template, asked: time.Now()}
	brokers := map[string]*broker{}
	for _, d := range data.BrokerDatas {
		if addr := master(d.BrokerAddrs); addr != "" {
			b := r.brokers[d.BrokerName]
			if b == nil {
				b = &broker{name: d.BrokerName}
				r.brokers[d.BrokerName] = b
			}
			b.moved(addr)
			brokers[d.BrokerName] = b
		}
	}
	slices.SortFunc(data.QueueDatas, func(a, b protocol.QueueData) int { return cmp.Compare(a.BrokerName, b.BrokerName) })
	ordered := orderConf(data.OrderTopicConf)
	for _, q := range data.QueueDatas {
		b := brokers[q.BrokerName]
		if b == nil {
			continue
		}
		write := q.WriteQueueNums
		if template {
			write = min(write, defaultQueues)
		}
		if ordered != nil {
			write = ordered[q.BrokerName]
		}
		if q.Perm&permWrite != 0 {
			made.write = appendPlaces(made.write, b, write)
		}
		if q.Perm&permRead != 0 && !template {
			made.read = appendPlaces(made.read, b, q.ReadQueueNums)
		}
	}
	return made
}

// Bits of a permission.
const (
	permWrite = 2
	permRead  = 4
)

func appendPlaces(dst []place, b *broker, n int32) []place {
	for id := range n {
		dst = append(dst, place{b, id})
	}
	return dst
}

// master is the address of id 0, or of the lowest id there is.
func master(addrs map[int64]string) string {
	lowest := int64(-1)
	for id := range addrs {
		if lowest < 0 || id < lowest {
			lowest = id
		}
	}
	return addrs[lowest]
}

// orderConf reads "broker:queues;…", which fixes the queues of an ordered topic.
func orderConf(text string) map[string]int32 {
	if text == "" {
		return nil
	}
	queues := map[string]int32{}
	for part := range strings.SplitSeq(text, ";") {
		name, count, _ := strings.Cut(part, ":")
		if n, err := strconv.ParseInt(count, 10, 32); err == nil {
			queues[name] = int32(n)
		}
	}
	return queues
}

// queues are the places as the application sees them.
func (c *Client) queues(topic string, places []place) []Queue {
	queues := make([]Queue, len(places))
	for i, p := range places {
		queues[i] = Queue{Topic: topic, Broker: p.name, ID: int(p.id)}
	}
	return queues
}

// known lists the topics that were asked for.
func (r *routes) known() []*route {
	r.mu.RLock()
	defer r.mu.RUnlock()
	known := make([]*route, 0, len(r.by))
	for _, k := range r.by {
		known = append(known, k)
	}
	return known
}

// broker gives a broker by its name, or nil.
func (r *routes) broker(name string) *broker {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.brokers[name]
}

// all lists the brokers that we know.
func (r *routes) all() []*broker {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return slices.Collect(maps.Values(r.brokers))
}
