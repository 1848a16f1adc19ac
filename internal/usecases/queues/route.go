package queues

import (
	"slices"
	"strconv"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
	"github.com/metaqio/metaq/message"
)

const (
	// cacheTime is how long a router relies on the rights of bindings. A change of a queue or a topic ends that time early.
	cacheTime = 100 * time.Millisecond
	// addedPropertyBytes is about what a stored message has besides the properties of its publisher.
	addedPropertyBytes = 160
)

// destination is a topic to which a message is routed.
type destination struct {
	topic  []byte
	id     uint64 // of the topic
	queue  *Queue // nil: it is a plain topic
	route  *gateway.Route
	levels int32 // of priority; 0: it has none
	err    error // why it takes no messages
}

// routedCopy is a message on its way to one destination.
type routedCopy struct {
	gateway.Outgoing
	request  sending.Request
	to       *destination
	path     *graph.Path // nil for the default exchange
	reserved size        // towards the length of its queue
	withheld bool        // it becomes a dead letter of a binding, and does not reach its destination
	delayed  bool        // it waits for a delayed exchange; such copies come last
}

// router makes the copies of one sender's messages. It is for one goroutine.
type router struct {
	s      *Service
	host   string
	caller *broker.Caller

	since                       time.Time // of the following
	rowsChanged, catalogChanged <-chan struct{}
	walk                        *graph.Walk
	byTopic, byName             map[string]*destination // nil values: there is no such topic
	senders                     map[*graph.Binding]*broker.Identity
	withholder                  *broker.Identity
	storedExchanges             map[string]string
	timers                      *destination // nil until it is needed
}

func (r *router) refresh() {
	select {
	case <-r.rowsChanged:
	case <-r.catalogChanged:
	default:
		if time.Since(r.since) < cacheTime {
			return
		}
	}
	r.since, r.rowsChanged, r.catalogChanged = time.Now(), table.Changed(r.s.control.Records), r.s.control.CatalogChanged()
	r.walk, r.storedExchanges = r.s.opts.Graph.Graph().NewWalk(r.s.opts.Graph.Check), map[string]string{}
	r.byTopic, r.byName, r.senders = map[string]*destination{}, map[string]*destination{}, map[*graph.Binding]*broker.Identity{}
	r.timers = nil
}

// exchange finds an exchange other than the default one to which the sender may publish.
func (r *router) exchange(name string) (*graph.Exchange, error) {
	stored, ok := r.storedExchanges[name]
	if !ok {
		stored = StoredExchange(r.host, name)
		if err := r.s.opts.Manage.Admit(r.caller, admission.Send, admission.Exchange.Named(stored)); err != nil {
			return nil, err
		}
		r.storedExchanges[name] = stored
	}
	if e := r.s.opts.Graph.Graph().Exchange(stored); e != nil {
		return e, nil
	}
	return r.s.exchange(r.host, name)
}

// copies routes a message. A copy that cannot be sent has an error. An error of copies itself concerns the exchange.
func (r *router) copies(m *Message, byClient bool) (list []*routedCopy, _ error) {
	r.refresh()
	properties := m.appendProperties(make([]byte, 0, len(m.Properties)+len(m.RoutingKey)+addedPropertyBytes))
	if m.Exchange == "" {
		return r.copiesByName(m, properties), nil
	}
	e, err := r.exchange(m.Exchange)
	if err != nil {
		return nil, err
	}
	if byClient && e.Declaration.Internal {
		return nil, refusal.New(refusal.NoPermission, "cannot publish to internal exchange '%s' in vhost '%s'", m.Exchange, r.host)
	}
	matches := r.walk.FromExchange(e.Name, &graph.Message{
		Tag: []byte(m.RoutingKey), FurtherTags: m.FurtherKeys, FurtherHeaders: m.FurtherHeaders, Properties: properties, MayWait: true,
	})
	if n := len(matches) + len(r.walk.Delays()); n > routing.MaxFanOut {
		return nil, refusal.New(refusal.InvalidParameter, "the message would have %d copies, the limit is %d", n, routing.MaxFanOut)
	}
	for i := range matches {
		b := matches[i].Path.Binding
		if to := r.destination(string(b.To)); to != nil && to.id == b.ToID {
			list = append(list, r.boundCopy(m, properties, to, &matches[i]))
		}
	}
	for _, d := range r.walk.Delays() {
		timer, err := r.newTimer(m, &d)
		if err != nil {
			return nil, err
		}
		list = append(list, timer)
	}
	return list, nil
}

// copiesByName routes a message of the default exchange.
func (r *router) copiesByName(m *Message, properties []byte) (list []*routedCopy) {
	if to := r.named(m.RoutingKey); to != nil {
		list = append(list, r.newCopy(m, properties, to, nil))
	}
	for _, key := range slices.Compact(slices.Sorted(slices.Values(m.FurtherKeys))) {
		if to := r.named(key); to != nil && key != m.RoutingKey {
			list = append(list, r.newCopy(m, properties, to, nil))
		}
	}
	return list
}

// named finds the destination of a routing key in the default exchange.
func (r *router) named(name string) *destination {
	to, ok := r.byName[name]
	if !ok {
		to = r.destination(TopicOf(r.host, name))
		r.byName[name] = to
	}
	return to
}

func (r *router) destination(topic string) *destination {
	to, ok := r.byTopic[topic]
	if ok {
		return to
	}
	row, _ := table.Get(r.s.control.Records, topic)
	inTransition := row.Value.State != ready && !row.Value.Adopted
	if t, exists := r.s.control.CatalogTopic(topic); exists && !inTransition && !r.s.opts.Manage.SystemTopics()(topic) {
		to = &destination{topic: []byte(topic), id: t.ID, queue: r.s.queue(topic)}
		to.route, to.err = r.s.session.RouteTo(t)
		if own := t.Any(); sending.RequiredType(&own) == sending.TypePriority {
			to.levels = own.WriteQueues
		}
	}
	r.byTopic[topic] = to
	return to
}

func (r *router) newCopy(m *Message, properties []byte, to *destination, path *graph.Path) *routedCopy {
	c := &routedCopy{to: to, path: path}
	c.request = sending.Request{Topic: to.topic, MaxReconsume: -1, SysFlag: m.SysFlag, Properties: properties, Body: m.Body}
	c.Request, c.Err = &c.request, to.err
	want := gateway.Queue{ID: -1}
	if to.levels > 0 {
		want.ID = min(int32(m.Priority), to.levels-1)
		if r.s.control.Config().CheckTypes || r.caller.Traits().ChecksMessageTypes || path != nil { // without the property, messages can share a batch
			c.request.Properties = message.AppendProperty(slices.Clip(c.request.Properties), message.PropertyPriority, strconv.Itoa(int(want.ID)))
		}
	}
	if c.Err == nil {
		c.To, c.Err = to.route.Choose(want, "")
	}
	if path != nil {
		c.request.Properties = message.AppendProperty(slices.Clip(c.request.Properties), message.PropertyBinding, path.Binding.Name)
	}
	c.request.AllowLargeProperties()
	return c
}

// boundCopy returns the copy that a binding makes. If its path is stopped, that is a dead letter.
func (r *router) boundCopy(m *Message, properties []byte, to *destination, match *graph.Match) *routedCopy {
	c := r.newCopy(m, properties, to, match.Path)
	switch {
	case match.Path.Stop != nil:
		if r.withholder == nil {
			r.withholder = routing.Withholder(r.caller)
		}
		c.withheld = true
		r.s.opts.Routing.Withhold(&c.Outgoing, match, r.withholder)
	case c.Err == nil:
		c.Sender, c.Err = r.sender(match.Path.Binding)
	}
	return c
}

// sender returns the identity with which a binding stores the sender's messages.
func (r *router) sender(b *graph.Binding) (*broker.Identity, error) {
	if id := r.senders[b]; id != nil {
		return id, nil
	}
	id, err := r.s.opts.Graph.Sender(b)
	if err != nil {
		return nil, err
	}
	id.Addr, r.senders[b] = r.caller.Addr, &id
	return &id, nil
}

// finish counts a stored copy, and returns the error of another. A queue that was deleted meanwhile is no error.
func (c *routedCopy) finish(s *Service) error {
	switch {
	case c.Err == nil:
		c.path.Count(1)
	case c.to.queue != nil && !s.exists(c.to.queue):
		return nil
	}
	return c.Err
}
