package routecmd

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

func ofQuery(args []string) url.Values { return url.Values{"of": args} }

func newList() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list [SOURCE|DESTINATION]", Short: "List the bindings with their state, rate and lag", Example: "  metaq route list\n  metaq route list exchange:events",
	}
	return cli.SetupAPICommand(cmd, cobra.MaximumNArgs(1), func(ctx context.Context, c cli.Call) error {
		all, query := []routing.Binding{}, ofQuery(c.Args)
		var missing []string
		query.Set("limit", "1000")
		for more := true; more; {
			var page manage.Page[routing.Binding]
			if err := c.Do(ctx, http.MethodGet, "/bindings?"+query.Encode(), nil, &page); err != nil {
				return err
			}
			all, missing, more = append(all, page.Items...), append(missing, page.Missing...), page.Next != ""
			query.Set("cursor", page.Next)
		}
		g := cli.Grid{Header: []any{"BINDING", "FROM", "TO", "STATE", "COPIES/S", "LAG", "DEAD", "LOST", "FILTER"}}
		for i := range all {
			b := &all[i]
			g.Add(b.Name, shown(b.From), shown(b.To), b.State, rate(b.Rate), lagOf(b), b.DeadLetters, b.Lost, cli.OrDash(b.Filter.String()))
			if b.Problem != "" {
				cli.Warn(cmd, b.Name+": "+b.Problem)
			}
		}
		warnOfMissing(c, manage.Distinct(missing))
		return cli.Print(cmd, c.Format, all, g)
	})
}

func rate(perSecond float64) string {
	if perSecond > 0 && perSecond < 10 {
		return fmt.Sprintf("%.1f", perSecond)
	}
	return cli.Thousands(perSecond)
}

// lagOf is a dash for the binding of an exchange, which stores nothing.
func lagOf(b *routing.Binding) string {
	if !b.From.IsTopic() {
		return "-"
	}
	return cli.Thousands(float64(b.Lag))
}

func newShow() *cobra.Command {
	cmd := &cobra.Command{Use: "show BINDING", Short: "Show a binding", Example: "  metaq route show eu"}
	return cli.SetupAPICommand(cmd, cobra.ExactArgs(1), func(ctx context.Context, c cli.Call) error {
		var b routing.Binding
		if err := c.Do(ctx, http.MethodGet, cli.Path("bindings", c.Args[0]), nil, &b); err != nil {
			return err
		}
		var g cli.Grid
		g.Add("Binding", b.Name)
		g.Add("From", shown(b.From))
		g.Add("To", shown(b.To))
		g.Add("Filter", cli.OrDash(b.Filter.String()))
		g.Add("State", strings.TrimSuffix(string(b.State)+": "+b.Problem, ": "))
		g.Add("Creator", cli.OrDash(b.Creator))
		g.Add("Created", cli.Second(b.Created))
		g.Add("Copies a second", fmt.Sprint(rate(b.Rate), " in the last sample"))
		if b.From.IsTopic() {
			lag := cli.Counted(b.Lag, "message")
			if b.Lag > 0 {
				lag += fmt.Sprintf(", the oldest %v old", (time.Duration(b.LagMillis) * time.Millisecond).Round(time.Second))
			}
			g.Add("Lag", lag)
			g.Add("Lost", b.Lost)
		}
		g.Add("Dead letters", fmt.Sprintf("%d in the last sample, see `metaq dead-letter list --group %s`", b.DeadLetters, names.ShownGroup(b.DeadLetterGroup)))
		warnOfMissing(c, b.Missing)
		return cli.Print(cmd, c.Format, b, g)
	})
}

func newGraph() *cobra.Command {
	cmd := &cobra.Command{
		Use: "graph [SOURCE|DESTINATION]", Short: "Draw the ways of messages through topics, exchanges and groups",
		Long:    "Draws each source with what follows it. With an argument, only the ways through that topic or exchange are drawn. Rates are those of the last sample.",
		Example: "  metaq route graph\n  metaq route graph orders",
	}
	return cli.SetupAPICommand(cmd, cobra.MaximumNArgs(1), func(ctx context.Context, c cli.Call) error {
		var p routing.Picture
		if err := c.Do(ctx, http.MethodGet, "/routing?"+ofQuery(c.Args).Encode(), nil, &p); err != nil {
			return err
		}
		warnOfMissing(c, p.Missing)
		switch {
		case c.Format == cli.FormatJSON:
			return cli.Print(cmd, c.Format, p, cli.Grid{})
		case len(p.Nodes) == 0:
			cli.Done(cmd, "there are no bindings: `metaq route bind` makes one")
		case p.Omitted > 0:
			cli.Warn(cmd, fmt.Sprintf("%s left out: name a topic or an exchange", cli.Counted(p.Omitted, "binding")))
		}
		_, err := fmt.Fprint(cmd.OutOrStdout(), cli.EscapeLines(draw(&p)))
		return err
	})
}

// drawing writes a picture as trees. A node is expanded where it first appears.
type drawing struct {
	strings.Builder
	nodes    map[graph.Node]*routing.Node
	out      map[graph.Node][]*routing.Binding
	expanded map[graph.Node]bool
}

func draw(p *routing.Picture) string {
	d := drawing{nodes: map[graph.Node]*routing.Node{}, out: map[graph.Node][]*routing.Binding{}, expanded: map[graph.Node]bool{}}
	reached := map[graph.Node]bool{}
	for i := range p.Nodes {
		d.nodes[p.Nodes[i].Name], reached[graph.ExchangeNode(p.Nodes[i].Alternate)] = &p.Nodes[i], true
	}
	for i := range p.Bindings {
		b := &p.Bindings[i]
		d.out[b.From], reached[b.To] = append(d.out[b.From], b), true
	}
	for _, onlyRoots := range []bool{true, false} { // a cycle of exchanges has no root
		for _, n := range p.Nodes {
			if !d.expanded[n.Name] && (!onlyRoots || !reached[n.Name]) {
				d.node(n.Name, "")
			}
		}
	}
	return d.String()
}

// node finishes the current line with a node, and draws what follows it below.
func (d *drawing) node(name graph.Node, indent string) {
	n := d.nodes[name]
	if exchange, ok := name.Exchange(); ok {
		fmt.Fprintf(d, "%s (%s)", name, strings.TrimSuffix(n.Type.Describe(n.Delayed)+", "+cli.Escape(declaredAs(exchange)), ", "))
	} else {
		fmt.Fprintf(d, "%s (%s/s)", shown(name), rate(n.Rate))
	}
	branches := d.branches(n)
	if d.expanded[name] && len(branches) > 0 {
		d.WriteString(", see above")
		branches = nil
	}
	d.WriteString("\n")
	d.expanded[name] = true
	for i, b := range branches {
		fork, below := "├─ ", "│  "
		if i == len(branches)-1 {
			fork, below = "└─ ", "   "
		}
		d.WriteString(indent + fork + b.text)
		if b.to == "" {
			d.WriteString("\n")
		} else {
			d.WriteString(" ─▶ ")
			d.node(b.to, indent+below)
		}
	}
}

type branch struct {
	text string
	to   graph.Node // empty for a group
}

func (d *drawing) branches(n *routing.Node) (list []branch) {
	for _, b := range d.out[n.Name] {
		facts := []string{rate(b.Rate) + "/s"}
		if b.From.IsTopic() {
			facts = append(facts, "lag "+lagOf(b))
		}
		if b.State != routing.Active {
			facts = append(facts, string(b.State))
		}
		text := strings.TrimSuffix(fmt.Sprintf("%s [%s]", b.Name, b.Filter.String()), " []")
		list = append(list, branch{text + " (" + strings.Join(facts, ", ") + ")", b.To})
	}
	if n.Alternate != "" {
		list = append(list, branch{"without a match", graph.ExchangeNode(n.Alternate)})
	}
	for _, g := range n.Groups {
		list = append(list, branch{text: fmt.Sprintf("group %s (%s/s, lag %s)", names.ShownGroup(g.Name), rate(g.Rate), cli.Thousands(float64(g.Lag)))})
	}
	if n.MoreGroups > 0 {
		list = append(list, branch{text: cli.Counted(n.MoreGroups, "more group")})
	}
	return list
}
