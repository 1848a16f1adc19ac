package graph

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// Binding is a compiled [Row]. It is immutable; a change of the row replaces it.
type Binding struct {
	Row
	Copies *atomic.Int64 // that this node has stored through it

	version   uint64
	condition condition
	broken    error // why its filter does not compile, as that of a later release may not
}

// StoppedBy returns the error that says that the binding does not act for a cause; nil for nil.
func (b *Binding) StoppedBy(cause error) error {
	switch {
	case cause == nil:
		return nil
	case errors.Is(cause, ErrPaused):
		return &PausedError{b.Name}
	}
	return fmt.Errorf("binding %s is stopped: %w", b.Name, cause)
}

// PausedError names the paused binding for which copies wait. It matches [ErrPaused].
type PausedError struct{ Binding string }

func (e *PausedError) Error() string { return "binding " + e.Binding + " " + ErrPaused.Error() }

func (e *PausedError) Unwrap() error { return ErrPaused }

// key is the one under which an exchange files the binding.
func (b *Binding) key() string { return b.Key + b.Pattern }

// node is a topic or an exchange with the bindings that have effect.
type node struct {
	exchange *Exchange             // nil for a topic, and for an exchange that does not exist
	out      map[string][]*Binding // by key, each list by ID; all of a topic are under ""
	patterns trie
	count    int // of out
}

// Graph is the exchanges and bindings. It is safe for concurrent use.
type Graph struct {
	typed  TypedHeaders                 // may be nil
	unseal func(sealed string) []string // may be nil

	mu        sync.RWMutex
	nodes     map[Node]*node
	sources   map[Node]struct{} // the topics among nodes
	exchanges map[string]*Exchange
	bindings  map[string]*Binding
	touching  map[Node]map[string]*Binding // all bindings from and to a node, by name
}

// New returns an empty graph.
func New() *Graph {
	return &Graph{
		nodes: map[Node]*node{}, sources: map[Node]struct{}{}, exchanges: map[string]*Exchange{}, bindings: map[string]*Binding{},
		touching: map[Node]map[string]*Binding{},
	}
}

// change edits a node, which exists only while it is in use. REQUIRES: mu.
func (g *Graph) change(name Node, edit func(*node)) {
	n := g.nodes[name]
	if n == nil {
		n = &node{out: map[string][]*Binding{}}
	}
	edit(n)
	if n.exchange == nil && n.count == 0 {
		delete(g.nodes, name)
		delete(g.sources, name)
		return
	}
	g.nodes[name] = n
	if name.IsTopic() {
		g.sources[name] = struct{}{}
	}
}

// SetExchange replaces an exchange, or removes it if e is nil.
func (g *Graph) SetExchange(name string, e *Exchange) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.change(ExchangeNode(name), func(n *node) { n.exchange = e })
	g.exchanges[name] = e
	if e == nil {
		delete(g.exchanges, name)
	}
}

// SetBinding replaces a binding by a version of its row, or removes it if row is nil.
func (g *Graph) SetBinding(name string, row *Row, version uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	old := g.bindings[name]
	if old != nil && row != nil && old.version == version {
		return
	}
	if old != nil {
		g.remove(old)
	}
	if row == nil {
		return
	}
	b := &Binding{Row: *row, Copies: new(atomic.Int64), version: version}
	if old != nil && old.ID == row.ID {
		b.Copies = old.Copies
	}
	if b.From.IsTopic() || b.Selector != "" {
		b.condition, b.broken = compile(&b.Filter)
	}
	g.add(b)
}

func (b *Binding) listKey() string {
	if b.From.IsTopic() {
		return ""
	}
	return b.key()
}

func byID(a, b *Binding) int { return cmp.Compare(a.ID, b.ID) }

func (g *Graph) add(b *Binding) {
	g.bindings[b.Name] = b
	for _, end := range []Node{b.From, b.To} {
		if g.touching[end] == nil {
			g.touching[end] = map[string]*Binding{}
		}
		g.touching[end][b.Name] = b
	}
	if b.AwaitsConsent {
		return
	}
	g.change(b.From, func(n *node) {
		list := n.out[b.listKey()]
		at, _ := slices.BinarySearchFunc(list, b, byID)
		n.out[b.listKey()], n.count = slices.Insert(list, at, b), n.count+1
		if b.Pattern != "" && !b.From.IsTopic() {
			n.patterns.add(b.Pattern)
		}
	})
}

func (g *Graph) remove(b *Binding) {
	delete(g.bindings, b.Name)
	for _, end := range []Node{b.From, b.To} {
		delete(g.touching[end], b.Name)
		if len(g.touching[end]) == 0 {
			delete(g.touching, end)
		}
	}
	if b.AwaitsConsent {
		return
	}
	g.change(b.From, func(n *node) {
		key := b.listKey()
		n.out[key], n.count = slices.DeleteFunc(n.out[key], func(other *Binding) bool { return other == b }), n.count-1
		if len(n.out[key]) > 0 {
			return
		}
		delete(n.out, key)
		if key != "" && key == b.Pattern {
			n.patterns.remove(strings.Split(key, "."))
		}
	})
}

// Exchange returns an exchange, or nil.
func (g *Graph) Exchange(name string) *Exchange {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return g.exchanges[name]
}

// Exchanges lists all exchanges by name.
func (g *Graph) Exchanges() []*Exchange {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return slices.SortedFunc(maps.Values(g.exchanges), func(a, b *Exchange) int { return strings.Compare(a.Name, b.Name) })
}

// Binding returns a binding, or nil.
func (g *Graph) Binding(name string) *Binding {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return g.bindings[name]
}

// Bindings lists the bindings from and to a node or, for "", all of them, in no order.
func (g *Graph) Bindings(of Node) []*Binding {
	g.mu.RLock()
	defer g.mu.RUnlock()
	if of == "" {
		return slices.Collect(maps.Values(g.bindings))
	}
	return slices.Collect(maps.Values(g.touching[of]))
}

// Sources lists the topics from which bindings lead, in no order.
func (g *Graph) Sources() []Node {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return slices.Collect(maps.Keys(g.sources))
}

// From lists the bindings of a topic that have effect, the oldest first.
func (g *Graph) From(topic string) []*Binding {
	g.mu.RLock()
	defer g.mu.RUnlock()
	if n := g.nodes[Node(topic)]; n != nil {
		return slices.Clone(n.out[""])
	}
	return nil
}

// Size counts what the limits bound.
type Size struct {
	Exchanges, Bindings, Sources int
	FromNode, WithKey            int // the bindings that share the source of a definition, and also its key
}

// SizeWith returns the size of the graph around a definition.
func (g *Graph) SizeWith(d *Definition) Size {
	g.mu.RLock()
	defer g.mu.RUnlock()
	s := Size{Exchanges: len(g.exchanges), Bindings: len(g.bindings), Sources: len(g.sources)}
	if n := g.nodes[d.From]; n != nil {
		s.FromNode, s.WithKey = n.count, len(n.out[d.Key+d.Pattern])
	}
	return s
}

// Fan is a node with some of its bindings counted.
type Fan struct {
	From     Node
	Bindings int
}

// Widest returns the topic with the most bindings, the headers or selector exchange with the most, and the other exchange with the most
// for one key.
func (g *Graph) Widest() (topic, headers, key Fan) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	for name, n := range g.nodes {
		widest := &key
		if name.IsTopic() {
			widest = &topic
		} else if n.exchange != nil && (n.exchange.Type == Headers || n.exchange.Type == Selector) {
			widest = &headers
		}
		for _, list := range n.out {
			if len(list) > widest.Bindings {
				*widest = Fan{name, len(list)}
			}
		}
	}
	return topic, headers, key
}

// successors calls f for each node to which a node may pass messages. b is nil for an alternate exchange. REQUIRES: mu.
func (g *Graph) successors(from Node, f func(to Node, b *Binding)) {
	n := g.nodes[from]
	if n == nil {
		return
	}
	for _, list := range n.out {
		for _, b := range list {
			f(b.To, b)
		}
	}
	if n.exchange != nil && n.exchange.Alternate != "" {
		f(ExchangeNode(n.exchange.Alternate), nil)
	}
}

// Destinations returns the topics to which a binding may lead, with the IDs that their bindings name.
func (g *Graph) Destinations(b *Binding) map[string]uint64 {
	g.mu.RLock()
	defer g.mu.RUnlock()
	topics, seen := map[string]uint64{}, map[Node]bool{}
	var visit func(Node, *Binding)
	visit = func(to Node, by *Binding) {
		if to.IsTopic() {
			topics[string(to)] = by.ToID
		} else if !seen[to] {
			seen[to] = true
			g.successors(to, visit)
		}
	}
	visit(b.To, b)
	if b == DueBinding {
		for name, e := range g.exchanges {
			if e.Delayed {
				visit(ExchangeNode(name), b)
			}
		}
	}
	return topics
}

// CycleWith returns the nodes of a cycle through a topic that a further edge would close, from the edge's source back to that source. It
// returns nil if there is none; exchanges alone may form cycles.
func (g *Graph) CycleWith(from, to Node) []Node {
	g.mu.RLock()
	defer g.mu.RUnlock()
	type state struct {
		Node
		viaTopic bool
	}
	start := state{to, from.IsTopic() || to.IsTopic()}
	previous := map[state]state{start: {}}
	for pending := []state{start}; len(pending) > 0; pending = pending[1:] {
		at := pending[0]
		if at.Node == from && at.viaTopic {
			var cycle []Node
			for ; at.Node != ""; at = previous[at] {
				cycle = append(cycle, at.Node)
			}
			cycle = append(cycle, from)
			slices.Reverse(cycle)
			return cycle
		}
		g.successors(at.Node, func(to Node, _ *Binding) {
			next := state{to, at.viaTopic || to.IsTopic()}
			if _, seen := previous[next]; !seen && (g.nodes[to] != nil || to == from) {
				previous[next], pending = at, append(pending, next)
			}
		})
	}
	return nil
}
