package cluster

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

	"github.com/metaqio/metaq/internal/base/orderkey"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// QueueLocation is a queue and the broker that has it.
type QueueLocation struct {
	*Broker
	ID int32
}

// Route lists the queues and brokers of a topic. It is immutable.
type Route struct {
	Topic    string // including the namespace
	Write    []QueueLocation
	Read     []QueueLocation
	Layout   orderkey.Layout
	writable orderkey.Queues // Write, as Layout takes it
	Template bool            // the topic does not exist yet; the first message creates it
	asked    time.Time       // when it was

	stale atomic.Bool // a server's response contradicts the route, so the next user refreshes it
}

// IndexOf returns the index in Write of a key's queue. Write must not be empty.
func (r *Route) IndexOf(key string) int { return r.Layout.Index([]byte(key), r.writable) }

// Reads reports whether a queue of the topic is there and may be read.
func (r *Route) Reads(broker string, id int) bool {
	return slices.ContainsFunc(r.Read, func(p QueueLocation) bool { return p.Name == broker && int(p.ID) == id })
}

// Routes caches the routes of the topics that the client has used.
type Routes struct {
	links   *Links
	servers []string     // name servers
	first   atomic.Int32 // the one that answered last
	changed func(topic string)
	running sync.WaitGroup

	anyBroker atomic.Pointer[string] // the address that AnyBroker has chosen

	mu      sync.RWMutex
	by      map[string]*Route
	brokers map[string]*Broker
	asking  map[string]*question
}

// NewRoutes returns an empty cache. changed is called when the readable queues of a topic change.
func NewRoutes(links *Links, servers []string, changed func(topic string)) *Routes {
	return &Routes{links: links, servers: servers, changed: changed, by: map[string]*Route{}, brokers: map[string]*Broker{}, asking: map[string]*question{}}
}

// Close closes the connections and waits for running route queries.
func (r *Routes) Close() {
	r.mu.Lock() // later queries see that the context has ended
	r.links.cancel()
	r.mu.Unlock()
	r.links.Close()
	r.running.Wait()
}

// question is a route query in flight.
type question struct {
	done  chan struct{}
	route *Route
	err   error
}

// DefaultQueues is how many queues clients ask for when their first message makes a topic.
const DefaultQueues = 4

// Get returns the route of a topic, from the cache or a name server. Concurrent callers share one query.
func (r *Routes) Get(ctx context.Context, topic string) (*Route, error) {
	r.mu.RLock()
	known := r.by[topic]
	r.mu.RUnlock()
	if known != nil && !known.stale.Load() {
		return known, nil
	}
	made, err := r.Fresh(ctx, topic)
	if err != nil && known != nil && ctx.Err() == nil && !errors.Is(err, ErrNoTopic) {
		return known, nil
	}
	return made, err
}

// Known returns the cached route of a topic, or nil if it is missing or stale.
func (r *Routes) Known(topic string) *Route {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if known := r.by[topic]; known != nil && !known.stale.Load() {
		return known
	}
	return nil
}

// Existing is Get for consumers. It queries again if the topic did not exist at the last query.
func (r *Routes) Existing(ctx context.Context, topic string) (*Route, error) {
	known, err := r.Get(ctx, topic)
	if err == nil && known.Template {
		return r.Fresh(ctx, topic)
	}
	return known, err
}

// MarkStale marks the cached route of a topic as stale, unless it was just fetched.
func (r *Routes) MarkStale(topic string) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if known := r.by[topic]; known != nil && (known.Template || time.Since(known.asked) >= soonest) {
		known.stale.Store(true)
	}
}

// Fresh fetches the route of a topic, bypassing the cache.
func (r *Routes) Fresh(ctx context.Context, topic string) (*Route, error) {
	q := r.question(topic, 0)
	if q == nil {
		return nil, errClosed
	}
	select {
	case <-q.done:
		return q.route, q.err
	case <-ctx.Done():
		return nil, fmt.Errorf("find topic %s: %w", topic, ctx.Err())
	}
}

// soonest is how often a topic is asked for at most when sends fail.
const soonest = time.Second

// RefreshAsync refreshes a topic's route in the background, unless it was just fetched.
func (r *Routes) RefreshAsync(topic string) { r.question(topic, soonest) }

// question starts a route query for a topic, or returns the one in flight. It returns nil if the client is closed, or the last response is
// younger than age.
func (r *Routes) question(topic string, age time.Duration) *question {
	r.mu.Lock()
	defer r.mu.Unlock()
	if q := r.asking[topic]; q != nil {
		return q
	}
	known := r.by[topic]
	if r.links.ctx.Err() != nil || known != nil && !known.Template && time.Since(known.asked) < age {
		return nil
	}
	q := &question{done: make(chan struct{})}
	r.asking[topic] = q
	r.running.Go(func() { r.ask(topic, q) })
	return q
}

func (r *Routes) ask(topic string, q *question) {
	data, template, err := r.fetch(topic)
	for began := time.Now(); errors.Is(err, ErrNoServer) && r.awaitsElection(topic, began); {
		data, template, err = r.fetch(topic)
	}
	r.mu.Lock()
	before := r.by[topic]
	switch {
	case err == nil:
		q.route = r.build(topic, data, template)
		r.replicate(data.replicated)
		r.by[topic] = q.route
	case errors.Is(err, ErrNoTopic):
		delete(r.by, topic)
	}
	q.err = err
	delete(r.asking, topic)
	close(q.done)
	r.mu.Unlock()
	if before != nil && q.route != nil && !slices.Equal(before.Read, q.route.Read) {
		r.changed(topic)
	}
}

// routeAnswer is what a name server says of a topic.
type routeAnswer struct {
	protocol.TopicRouteData
	replicated []string        // see protocol.FieldReplicated
	layout     orderkey.Layout // see protocol.FieldKeyLayout
	cutOff     bool            // see protocol.FieldCutOff
}

// fetch asks the name servers where a topic is, and if it is nowhere, where the template lies from which it would be made.
func (r *Routes) fetch(topic string) (data routeAnswer, template bool, err error) {
	err = r.askNames(r.links.ctx, protocol.ReqGetRouteinfoByTopic, &protocol.GetRouteinfoRequest{Topic: []byte(topic)}, &data)
	if !errors.Is(err, ErrNoTopic) || message.IsRetryTopic(topic) || message.IsDLQTopic(topic) {
		return data, false, err
	}
	auto := &protocol.GetRouteinfoRequest{Topic: []byte(message.TopicAutoCreate)}
	if r.askNames(r.links.ctx, protocol.ReqGetRouteinfoByTopic, auto, &data) != nil {
		if r.brokersAway(topic) {
			err = fmt.Errorf("find topic %s: %w: its brokers have left the name server", topic, ErrUnavailable)
		}
		return data, false, err
	}
	return data, true, nil
}

// brokersAway reports whether none of the brokers is registered at which we expect a topic: name servers forget a topic while its brokers
// restart.
func (r *Routes) brokersAway(topic string) bool {
	expected := r.All()
	r.mu.RLock()
	if known := r.by[topic]; known != nil {
		expected = nil
		for _, p := range slices.Concat(known.Write, known.Read) {
			expected = append(expected, p.Broker)
		}
	}
	r.mu.RUnlock()
	if len(expected) == 0 {
		return false
	}
	addrs, err := r.registered(r.links.ctx)
	return errors.Is(err, ErrUnavailable) || err == nil && !slices.ContainsFunc(expected, func(b *Broker) bool { return addrs[b.Name] != "" })
}

// build makes a route. Queues are sorted, for all clients have to see the same list.
func (r *Routes) build(topic string, data routeAnswer, template bool) *Route {
	made := &Route{Topic: topic, Layout: data.layout, Template: template, asked: time.Now()}
	brokers := map[string]*Broker{}
	for _, d := range data.BrokerDatas {
		if addr := master(d.BrokerAddrs); addr != "" {
			b := r.brokers[d.BrokerName]
			if b == nil {
				b = &Broker{Name: d.BrokerName, links: r.links}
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
			write = min(write, DefaultQueues)
		}
		if ordered != nil {
			write = ordered[q.BrokerName]
		}
		if q.Perm&permWrite != 0 {
			made.Write, made.writable = appendLocations(made.Write, b, write), append(made.writable, orderkey.Range{Shard: b.Name, Count: max(write, 0)})
		}
		if q.Perm&permRead != 0 && !template {
			made.Read = appendLocations(made.Read, b, q.ReadQueueNums)
		}
	}
	return made
}

// Bits of a permission.
const (
	permWrite = 2
	permRead  = 4
)

func appendLocations(dst []QueueLocation, b *Broker, n int32) []QueueLocation {
	for id := range n {
		dst = append(dst, QueueLocation{Broker: b, ID: id})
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

// Topics lists the topics whose routes are known.
func (r *Routes) Topics() []string {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return slices.Collect(maps.Keys(r.by))
}

// Broker returns a broker by its name, or nil.
func (r *Routes) Broker(name string) *Broker {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.brokers[name]
}

// All lists the known brokers.
func (r *Routes) All() []*Broker {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return slices.Collect(maps.Values(r.brokers))
}

// Of returns the named broker from the route of a topic.
func (r *Routes) Of(ctx context.Context, topic, broker string) (*Broker, error) {
	if _, err := r.Get(ctx, topic); err != nil {
		return nil, err
	}
	b := r.Broker(broker)
	if b == nil {
		return nil, fmt.Errorf("%s: %w: broker %s is not there", topic, ErrNoQueue, broker)
	}
	return b, nil
}
