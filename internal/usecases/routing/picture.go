package routing

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/usecases/definitions"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

// The bounds of a [Picture].
const (
	maxDrawn          = 500
	maxGroupsPerTopic = 10
)

// PictureQuery selects a part of the graph.
type PictureQuery struct {
	Of graph.Node `query:"of" maxLength:"300" doc:"Only the ways that lead through a topic, or exchange:NAME."`
}

// Picture is the graph of topics, exchanges and groups.
type Picture struct {
	Nodes    []Node    `json:"nodes" doc:"By name."`
	Bindings []Binding `json:"bindings" doc:"By name; 500 at most."`
	Omitted  int       `json:"omitted" doc:"Further bindings."`
	Missing  []string  `json:"missing,omitempty" doc:"Shards that did not answer."`
}

// Node is a topic or an exchange in a [Picture].
type Node struct {
	Name      graph.Node `json:"name"`
	Type      graph.Type `json:"type,omitempty" doc:"Of an exchange."`
	Alternate string     `json:"alternate,omitempty"`
	Delayed   bool       `json:"delayed,omitempty"`
	Rate      float64    `json:"rate" doc:"Messages a second into a topic."`
	Groups    []Group    `json:"groups,omitempty" doc:"That consume a topic; 10 at most."`
	// MoreGroups counts those that are left out.
	MoreGroups int `json:"more_groups,omitempty"`
}

// Group is a consumer group of a topic.
type Group struct {
	Name string  `json:"name"`
	Rate float64 `json:"rate"`
	Lag  int64   `json:"lag"`
}

// Picture returns the graph, with the rates of the last sample and the present lag of each binding.
func (s *Service) Picture(ctx context.Context, c *broker.Caller, q PictureQuery) (p Picture, _ error) {
	if err := s.admitView(c); err != nil {
		return p, err
	}
	of := graph.Definition{Name: "-", From: q.Of}
	Normalize(&of)
	bindings, nodes := s.graph().Bindings(""), map[graph.Node]*Node{}
	if q.Of != "" {
		if _, _, err := s.resolve(of.From); err != nil {
			return p, err
		}
		bindings = s.through(of.From)
		s.addNode(nodes, of.From)
	} else if exchanges := s.graph().Exchanges(); len(exchanges) <= maxDrawn {
		for _, e := range exchanges {
			s.addNode(nodes, graph.ExchangeNode(e.Name))
		}
	}
	slices.SortFunc(bindings, func(a, b *graph.Binding) int { return strings.Compare(a.Name, b.Name) })
	var rows []*graph.Row
	for _, b := range bindings[:min(len(bindings), maxDrawn)] {
		rows = append(rows, &b.Row)
		s.addNode(nodes, b.From)
		s.addNode(nodes, b.To)
	}
	addFigures(nodes, s.opts.Samples.Latest())
	p.Nodes, p.Omitted = make([]Node, 0, len(nodes)), len(bindings)-len(rows)
	for _, name := range slices.Sorted(maps.Keys(nodes)) {
		p.Nodes = append(p.Nodes, *nodes[name])
	}
	p.Bindings, p.Missing = s.measureAll(ctx, rows)
	return p, nil
}

// addNode adds a node with its chain of alternates.
func (s *Service) addNode(nodes map[graph.Node]*Node, n graph.Node) {
	for nodes[n] == nil {
		nodes[n] = &Node{Name: n}
		name, _ := n.Exchange()
		if e := s.graph().Exchange(name); e != nil && !n.IsTopic() {
			nodes[n].Type, nodes[n].Alternate, nodes[n].Delayed = e.Type, e.Alternate, e.Delayed
		}
		if nodes[n].Alternate != "" {
			n = graph.ExchangeNode(nodes[n].Alternate)
		}
	}
}

// through lists the bindings that lead to a node, and those to which it leads.
func (s *Service) through(center graph.Node) []*graph.Binding {
	found := map[*graph.Binding]bool{}
	for _, forward := range []bool{true, false} {
		seen := map[graph.Node]bool{}
		for pending := []graph.Node{center}; len(pending) > 0; pending = pending[1:] {
			at := pending[0]
			if seen[at] {
				continue
			}
			seen[at] = true
			for _, b := range s.graph().Bindings(at) {
				if forward && b.From == at {
					found[b], pending = true, append(pending, b.To)
				} else if !forward && b.To == at {
					found[b], pending = true, append(pending, b.From)
				}
			}
			pending = append(pending, s.alternates(at, forward)...)
		}
	}
	return slices.Collect(maps.Keys(found))
}

// alternates returns the alternate of an exchange or, unless forward, the exchanges whose alternate it is.
func (s *Service) alternates(n graph.Node, forward bool) (list []graph.Node) {
	name, ok := n.Exchange()
	if e := s.graph().Exchange(name); !ok || e == nil {
		return nil
	} else if forward && e.Alternate != "" {
		return []graph.Node{graph.ExchangeNode(e.Alternate)}
	} else if forward {
		return nil
	}
	for _, other := range s.graph().Exchanges() {
		if other.Alternate == name {
			list = append(list, graph.ExchangeNode(other.Name))
		}
	}
	return list
}

func addFigures(nodes map[graph.Node]*Node, latest *sample.Sample) {
	for name, n := range nodes {
		if t := latest.Topic(string(name)); t != nil {
			n.Rate = t.InRate
		}
	}
	for i := range latest.Groups {
		g := &latest.Groups[i]
		for _, t := range g.Topics {
			switch n := nodes[graph.Node(t.Topic)]; {
			case n == nil || t.Dropped || definitions.IsSystemGroup(g.Name):
			case len(n.Groups) == maxGroupsPerTopic:
				n.MoreGroups++
			default:
				n.Groups = append(n.Groups, Group{g.Name, t.OutRate, t.Lag})
			}
		}
	}
}
