package torture

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

// Bindings copy the messages of each topic to three destinations of its own, which only the auditor reads.

const routingName = "routing"

func init() {
	register(feature{name: routingName, manage: tendBindings})
}

// destination is a topic that bindings lead to. A group without members has the same name.
type destination struct {
	name     string
	bindings []*binding // from the source, the oldest first
	// exchanges and their bindings lie between those and the destination.
	exchanges []graph.Exchange
	onward    []graph.Definition

	// The following are guarded by the history's lock.
	resize   *event
	audit    reading // the latest one
	removals []*shardReading
}

// binding leads the messages with some tags from a topic to a destination.
type binding struct {
	graph.Definition
	tags  []string // that reach the destination; nil: all
	start bindingStart

	// The following are guarded by the history's lock.
	made  *event          // until it has started in all queues; nil before that begins
	since time.Duration   // for fromPast
	idle  []time.Duration // at which it had no lag
	lost  int
}

// bindingStart says when a binding is made, and where it begins.
type bindingStart int

const (
	beforeLoad bindingStart = iota
	fromNow
	fromPast
	fromEarliest
)

func (b *binding) path() string { return "/bindings/" + b.Name }

func (b *binding) selects(m *message) bool { return b.tags == nil || slices.Contains(b.tags, m.tag) }

// newDestinations has two ways for the tag b to the first destination, and two for the tag a to the second.
func newDestinations(t *topic) []*destination {
	if !slices.Contains(t.features, featureNamed(routingName)) || t.name == importedTopic {
		return nil
	}
	source, filtered, exchanged, late := graph.Node(t.name), t.name+"-filtered", t.name+"-exchanged", t.name+"-late"
	direct, fanout := graph.Exchange{Name: t.name + "-direct", Type: graph.Direct}, graph.Exchange{Name: t.name + "-fanout", Type: graph.Fanout}
	byTag, toAll := graph.ExchangeNode(direct.Name), graph.ExchangeNode(fanout.Name)
	define := func(name string, from, to graph.Node, f graph.Filter) graph.Definition {
		return graph.Definition{Name: t.name + "-" + name, From: from, To: to, Filter: f}
	}
	start := pick(t.run.random, fromNow, fromPast)
	if slices.Contains(t.features, featureNamed(shrinkName)) { // a queue that comes back is new to a binding, but has its old messages
		start = fromPast
	}
	return []*destination{
		{name: filtered, bindings: []*binding{
			{Definition: define("tags", source, graph.Node(filtered), graph.Filter{Tags: "a || b"}), tags: []string{"a", "b"}},
			{Definition: define("sql", source, graph.Node(filtered), graph.Filter{SQL: "TAGS IN ('b', 'c')"}), tags: []string{"b", "c"}, start: fromEarliest},
		}},
		{
			name: exchanged, bindings: []*binding{{Definition: define("in", source, byTag, graph.Filter{}), tags: []string{"a", "output"}}},
			exchanges: []graph.Exchange{direct, fanout},
			onward: []graph.Definition{
				define("out", toAll, graph.Node(exchanged), graph.Filter{}), define("a", byTag, graph.Node(exchanged), graph.Filter{Key: "a"}),
				define("a-again", byTag, toAll, graph.Filter{Key: "a"}), define("output", byTag, toAll, graph.Filter{Key: "output"}),
			},
		},
		{name: late, bindings: []*binding{{Definition: define("all", source, graph.Node(late), graph.Filter{}), start: start}}},
	}
}

// createDestination also makes the bindings that precede the load. The destination does not deduplicate, which would hide a second copy.
func (a *actor) createDestination(d *destination) bool {
	change := manage.TopicChange{Queues: new(int32(initialQueues))}
	if a.topic.keptForEver() {
		change.Attributes = map[string]string{"retention.time": "forever"}
	}
	created := a.create("/topics", d.name, manage.NewTopic{Name: d.name, TopicChange: change}) && a.create("/groups", d.name, manage.NewGroup{Name: d.name})
	for _, e := range d.exchanges {
		created = created && a.create("/exchanges", e.Name, e)
	}
	for _, definition := range d.onward {
		created = created && a.create("/bindings", definition.Name, routing.BindRequest{Definition: definition})
	}
	for _, b := range d.bindings {
		created = created && (b.start != beforeLoad || a.bind(b))
	}
	return created
}

// destinationPaths are those of the deletions that remove a topic's destinations, and its bindings with them.
func (t *topic) destinationPaths() (paths []string) {
	for _, d := range t.destinations {
		paths = append(paths, "/topics/"+d.name, "/groups/"+d.name+"?topics=true")
		for _, e := range d.exchanges {
			paths = append(paths, "/exchanges/"+e.Name+"?discard=true")
		}
	}
	return paths
}

// bind returns when a binding has started in all queues.
func (a *actor) bind(b *binding) bool {
	request, e := routing.BindRequest{Definition: b.Definition}, a.event(operation, nil, "makes "+b.Name)
	since := a.topic.born + a.upTo(a.now()-a.topic.born+time.Millisecond)
	switch b.start {
	case fromEarliest:
		request.Since = "earliest"
	case fromPast:
		request.Since = a.began.Add(since).Format(time.RFC3339Nano)
		e.note += fmt.Sprintf(" since %.3f", since.Seconds())
	case beforeLoad, fromNow:
	}
	a.locked(func() { b.made, b.since = e, since })
	return a.complete(e, func() error {
		var shown routing.Binding
		return cmp.Or(a.administer(http.MethodPost, "/bindings", request, &shown), checkStarted(&shown))
	})
}

func checkStarted(b *routing.Binding) error {
	if b.State == routing.Starting || b.Missing != nil {
		return fmt.Errorf("the binding %s is %s, and lacks the shards %q", b.Name, b.State, b.Missing)
	}
	return nil
}

// tendBindings makes a further binding, and then holds up the copies for one destination, or moves its keys.
func tendBindings(a *actor) {
	d := pick(a.random, a.topic.destinations...)
	for _, other := range a.topic.destinations {
		if b := other.bindings[len(other.bindings)-1]; b.made == nil && (other == d || a.oneIn(2)) && !a.bind(b) {
			return
		}
	}
	b, limit := pick(a.random, d.bindings...), "/limits/topic/"+d.name
	switch choice := a.below(4); {
	case choice == 0:
		a.interrupt(a.operation("limits "+d.name), limit,
			func() error { return a.administer(http.MethodPatch, limit, map[string]int{"messages": 1}, nil) },
			func() error { return a.administer(http.MethodDelete, limit, nil, nil) })
	case choice == 1 && d.resize == nil:
		e, request := a.operation("resizes "+d.name), manage.ResizeRequest{Queues: initialQueues + 1, KeepOrder: a.oneIn(2)}
		a.locked(func() { d.resize = e })
		a.complete(e, func() error {
			return ignoreStatus(a.administer(http.MethodPost, "/topics/"+d.name+"/resize", request, nil), http.StatusConflict)
		})
	default:
		a.interrupt(a.operation("pauses "+b.Name), b.path(), func() error { return a.setPaused(b, true) }, func() error { return a.setPaused(b, false) })
	}
}

func (a *actor) setPaused(b *binding, paused bool) error {
	return a.administer(http.MethodPatch, b.path(), routing.BindingChange{Paused: &paused}, nil)
}

// watchBindings notes when the bindings have no lag, and reads the shard of each removal, until life ends.
func (a *actor) watchBindings(life context.Context) {
	for a.topic.destinations != nil && period.Sleep(life, shardAuditPause) {
		_, _ = a.measureBindings() // the next round repeats it
		for _, d := range a.topic.destinations {
			a.auditDestinationShard(life, d)
		}
	}
}

// measureBindings returns those of the topic's bindings that have lag.
func (a *actor) measureBindings() (behind []routing.Binding, _ error) {
	var page manage.Page[routing.Binding]
	asked := a.now()
	if err := a.administer(http.MethodGet, "/bindings?of="+a.topic.name, nil, &page); err != nil {
		return nil, err
	}
	if page.Missing != nil {
		return nil, fmt.Errorf("the bindings lack the shards %q", page.Missing)
	}
	for i := range page.Items {
		shown := &page.Items[i]
		idle := shown.Lag == 0 && shown.State != routing.Starting
		if !idle {
			behind = append(behind, *shown)
		}
		a.locked(func() { a.topic.noteProgress(shown.Name, int(shown.Lost), idle, asked) })
	}
	return behind, nil
}

func (t *topic) noteProgress(name string, lost int, idle bool, asked time.Duration) {
	for _, d := range t.destinations {
		for _, b := range d.bindings {
			if b.Name != name {
				continue
			}
			b.lost = max(b.lost, lost) // the count of a removed shard goes with it
			if idle {
				b.idle = append(b.idle, asked)
			}
		}
	}
}

// checkBindingsIdle fails while a binding has lag. It resumes one that a late request has paused.
func (a *actor) checkBindingsIdle() error {
	if a.topic.destinations == nil {
		return nil
	}
	behind, err := a.measureBindings()
	for i := range behind {
		if b := &behind[i]; b.Paused {
			_ = a.setPaused(&binding{Definition: b.Definition}, false) // the next audit repeats it
		}
	}
	if behind != nil {
		return fmt.Errorf("bindings have lag: %+v", behind)
	}
	return err
}
