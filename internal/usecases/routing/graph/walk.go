package graph

import "github.com/metaqio/metaq/internal/filter/jms"

// Path is a series of bindings from a source on. A [Walk] has one Path for each series.
type Path struct {
	Binding *Binding // the last one
	Parent  *Path    // nil for the first
	Stop    error    // why a binding of the series does not act now
	Stopped *Binding // the first such binding

	first int64 // the ID of the first binding
	to    *visit
	next  map[*Binding]*Path
}

// Count adds copies to the counters of the path's bindings.
func (p *Path) Count(copies int64) {
	for ; p != nil; p = p.Parent {
		p.Binding.Copies.Add(copies)
	}
}

// Match is a topic that gets a message.
type Match struct {
	Path  *Path // one that is not stopped, if there is such a path
	First int64 // the ID of the oldest binding of the source that leads there
	Delay int64 // ms, for which a delayed exchange on a stopped path would have kept the message
}

// visit is how the current message has reached a node.
type visit struct {
	node    Node
	isTopic bool
	message int  // the number of the last message that has reached the node
	open    bool // by a path that is not stopped
	match   int  // the index of a topic's match
}

// Walk routes a series of messages. It asks only once whether a binding may act, so it should be short-lived. It is for one goroutine.
type Walk struct {
	graph    *Graph
	check    func(*Binding) error
	root     Path
	visits   map[Node]*visit
	patterns matcher

	message *Message
	headers jms.Lookup // of the message; nil until a selector needs them
	number  int
	matches []Match
	delays  []Delay
	skipped []skippedDelay
	delay   int64 // of the matches that are found now
}

// NewWalk begins a walk. check says why a binding may not act, and must not use the graph.
func (g *Graph) NewWalk(check func(*Binding) error) *Walk {
	return &Walk{graph: g, check: check, visits: map[Node]*visit{}}
}

// FromTopic returns one match for each topic to which some bindings of a topic lead a message. The result is valid until the next call.
func (w *Walk) FromTopic(bindings []*Binding, m *Message) []Match {
	w.graph.mu.RLock()
	defer w.graph.mu.RUnlock()
	w.begin(m)
	for _, b := range bindings {
		if b == DueBinding {
			w.followDue()
		} else if b.condition.matches(m, &w.patterns) {
			w.follow(nil, b)
		}
	}
	return w.matches
}

// FromExchange is FromTopic for a message that is published to an exchange.
func (w *Walk) FromExchange(name string, m *Message) []Match {
	w.graph.mu.RLock()
	defer w.graph.mu.RUnlock()
	w.begin(m)
	w.reach(w.visitOf(ExchangeNode(name)), nil)
	w.passSkippedDelays()
	return w.matches
}

func (w *Walk) begin(m *Message) {
	w.message, w.headers, w.number, w.matches, w.delays = m, nil, w.number+1, w.matches[:0], w.delays[:0]
}

func (w *Walk) visitOf(n Node) *visit {
	if w.visits[n] == nil {
		w.visits[n] = &visit{node: n, isTopic: n.IsTopic()}
	}
	return w.visits[n]
}

func (w *Walk) follow(parent *Path, b *Binding) {
	owner := parent
	if owner == nil {
		owner = &w.root
	}
	p := owner.next[b]
	if p == nil {
		p = &Path{Binding: b, Parent: parent, Stop: owner.Stop, Stopped: owner.Stopped, first: b.ID, to: w.visitOf(b.To)}
		if parent != nil {
			p.first = parent.first
		}
		if p.Stop == nil {
			if p.Stop = b.StoppedBy(w.check(b)); p.Stop != nil {
				p.Stopped = b
			}
		}
		if owner.next == nil {
			owner.next = map[*Binding]*Path{}
		}
		owner.next[b] = p
	}
	w.reach(p.to, p)
}

// reach passes the message to a node once, or a second time if only stopped paths have led there so far.
func (w *Walk) reach(v *visit, by *Path) {
	open, again := by == nil || by.Stop == nil, v.message == w.number
	if again && (v.open || !open) {
		return
	}
	v.message, v.open = w.number, open
	switch {
	case v.isTopic && again:
		w.matches[v.match].Path, w.matches[v.match].Delay = by, 0
	case v.isTopic:
		v.match, w.matches = len(w.matches), append(w.matches, Match{by, by.first, w.delay})
	default:
		w.exchange(w.graph.nodes[v.node], by)
	}
}

func (w *Walk) exchange(n *node, by *Path) {
	if n == nil || n.exchange == nil || w.waitsAt(n, by) {
		return
	}
	matched := false
	followAll := func(list []*Binding) {
		for _, b := range list {
			if w.passes(n.exchange.Type, b) {
				matched = true
				w.follow(by, b)
			}
		}
	}
	followKey := func(key []byte) {
		if n.exchange.Type == Direct || len(key) == 0 { // the trie has no empty pattern
			followAll(n.out[string(key)])
		}
		if n.exchange.Type == Topic {
			var few [8]*trie // the next exchange uses the matcher again
			for _, end := range append(few[:0], w.patterns.match(&n.patterns, key)...) {
				followAll(n.out[end.pattern])
			}
		}
	}
	switch n.exchange.Type {
	case Direct, Topic:
		followKey(w.message.Tag)
		for _, key := range w.message.FurtherTags {
			followKey([]byte(key))
		}
	case Fanout, Headers, Selector:
		followAll(n.out[""])
	}
	if !matched && n.exchange.Alternate != "" {
		w.reach(w.visitOf(ExchangeNode(n.exchange.Alternate)), by)
	}
}

// passes reports whether the message meets the conditions that a binding of an exchange has besides its key.
func (w *Walk) passes(source Type, b *Binding) bool {
	if source != Selector {
		return source != Headers || b.matchesHeaders(w.message)
	}
	if w.headers == nil {
		w.headers = w.message.headers(w.graph.typed)
	}
	return b.broken != nil || b.condition.selector != nil && b.condition.selector.Match(w.headers) // a broken one reports that it is stopped
}
