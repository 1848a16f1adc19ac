package console

import (
	"cmp"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

// In a graph with more than maxUnfolded bindings, a fan shows keptOfFan of them, so that the shape of the whole stays in view.
const maxUnfolded, keptOfFan = 30, 2

// fan is active bindings between a hub and topics that have no other binding and no group.
type fan struct {
	hub      graph.Node
	inward   bool
	bindings []routing.Binding
}

// fansOf groups the bindings of a picture that belong to fans, except those of some nodes.
func fansOf(p *routing.Picture, except []graph.Node) (fans []*fan) {
	ties := map[graph.Node]int{}
	for _, n := range p.Nodes {
		ties[n.Name] = len(n.Groups)
	}
	for i := range p.Bindings {
		ties[p.Bindings[i].From]++
		ties[p.Bindings[i].To]++
	}
	isEnd := func(n graph.Node) bool { return n.IsTopic() && ties[n] == 1 }
	for i := range p.Bindings {
		b := &p.Bindings[i]
		if b.State != routing.Active || isEnd(b.From) == isEnd(b.To) || slices.Contains(except, b.From) || slices.Contains(except, b.To) {
			continue
		}
		own := &fan{hub: b.From, inward: isEnd(b.From)}
		if own.inward {
			own.hub = b.To
		}
		if known := slices.IndexFunc(fans, func(f *fan) bool { return f.hub == own.hub && f.inward == own.inward }); known >= 0 {
			own = fans[known]
		} else {
			fans = append(fans, own)
		}
		own.bindings = append(own.bindings, *b)
	}
	return fans
}

// foldFans takes most of each large fan out of a picture, and returns what it has taken.
func foldFans(p *routing.Picture, except ...graph.Node) []*fan {
	fans := slices.DeleteFunc(fansOf(p, except), func(f *fan) bool { return len(f.bindings) <= 2*keptOfFan })
	folded := map[graph.Node]bool{}
	for _, f := range fans {
		f.bindings = f.bindings[keptOfFan:]
		for i := range f.bindings {
			folded[f.bindings[i].From], folded[f.bindings[i].To] = f.inward, !f.inward
		}
	}
	p.Nodes = slices.DeleteFunc(p.Nodes, func(n routing.Node) bool { return folded[n.Name] })
	p.Bindings = slices.DeleteFunc(p.Bindings, func(b routing.Binding) bool { return folded[b.From] || folded[b.To] })
	return fans
}

func (v *view) fanBox(f *fan) ui.Box {
	var rate float64
	var lag int64
	for i := range f.bindings {
		rate, lag = rate+f.bindings[i].Rate, lag+f.bindings[i].Lag
	}
	box := ui.Box{Title: v.T("%s more bindings", kit.Count(len(f.bindings))), Text: kit.Rate(rate), URL: routingOf(f.hub), Shape: ui.Bare}
	if f.bindings[0].From.IsTopic() {
		box.Text = v.rateAndLag(rate, lag)
	}
	return box
}

func (v *view) drawPicture(p *routing.Picture, fans []*fan) *ui.Graph {
	var boxes []ui.Box
	var arrows []ui.Arrow
	index := map[graph.Node]int{}
	for i := range p.Nodes {
		index[p.Nodes[i].Name], boxes = i, append(boxes, v.nodeBox(&p.Nodes[i]))
	}
	join := func(from graph.Node, box ui.Box, to graph.Node) {
		arrows = append(arrows, ui.Arrow{From: index[from], To: len(boxes), Tone: box.Tone})
		boxes = append(boxes, box)
		if to != "" {
			arrows = append(arrows, ui.Arrow{From: len(boxes) - 1, To: index[to], Tone: box.Tone})
		}
	}
	for i := range p.Bindings {
		join(p.Bindings[i].From, v.bindingBox(&p.Bindings[i]), p.Bindings[i].To)
	}
	for _, f := range fans {
		if f.inward {
			arrows = append(arrows, ui.Arrow{From: len(boxes), To: index[f.hub]})
			boxes = append(boxes, v.fanBox(f))
		} else {
			join(f.hub, v.fanBox(f), "")
		}
	}
	for _, n := range p.Nodes {
		if n.Alternate != "" {
			join(n.Name, ui.Box{Title: v.T("Alternate"), Text: v.T("Without a match"), Shape: ui.Bare}, graph.ExchangeNode(n.Alternate))
		}
		for _, g := range n.Groups {
			join(n.Name, ui.Box{Title: names.ShownGroup(g.Name), Text: v.rateAndLag(g.Rate, g.Lag), URL: at("groups", g.Name), Shape: ui.Dashed}, "")
		}
		if n.MoreGroups > 0 {
			join(n.Name, ui.Box{Title: v.T("Groups"), Text: "+" + kit.Count(n.MoreGroups), URL: at("topics", string(n.Name)), Shape: ui.Dashed}, "")
		}
	}
	return ui.Draw(v.T("The graph of topics, exchanges and groups. The tab Bindings has it as a table."), boxes, arrows)
}

func (v *view) nodeBox(n *routing.Node) ui.Box {
	box := ui.Box{Title: shownNode(n.Name), Text: kit.Rate(n.Rate), URL: at("topics", string(n.Name)), Shape: ui.Square}
	declared, remark := v.declaredAs(n.Name)
	if name, ok := n.Name.Exchange(); ok {
		box = ui.Box{Title: name, Text: v.exchangeType(n.Type, false), URL: routingOf(n.Name), Shape: ui.Round}
		if n.Delayed { // the whole name of the type would not fit
			box.Text = v.T("%s, delayed", string(n.Type))
		} else if declared != "" {
			box.Text = string(n.Type)
		}
	}
	if declared != "" {
		box.Title, box.Hint = declared, box.Title+", "+remark
		if !n.Delayed {
			box.Text += " · " + remark
		}
	}
	return box
}

func (v *view) rateAndLag(rate float64, lag int64) string {
	return kit.Rate(rate) + " · " + v.T("lag %s", kit.Count(lag))
}

func (v *view) bindingBox(b *routing.Binding) ui.Box {
	box := ui.Box{Title: b.Name, Text: kit.Rate(b.Rate), Hint: strings.TrimSpace(b.Filter.String() + "\n" + b.Problem), URL: bindingAt(b.Name), Shape: ui.Bare}
	if b.Declared { // its name tells nothing
		box.Title, box.Hint = cmp.Or(b.Filter.Key, b.Filter.Pattern, b.Filter.String(), v.T("Binding")), strings.TrimSpace(b.Name+"\n"+b.Problem)
	}
	if b.State != routing.Active {
		box.Text, box.Tone = v.T(bindingStates[b.State]), bindingTones[b.State]
	}
	if b.From.IsTopic() && b.State != routing.AwaitingConsent {
		box.Text += " · " + v.T("lag %s", kit.Count(b.Lag))
	}
	return box
}
