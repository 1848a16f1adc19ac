package queuecmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/queues"
	"github.com/metaqio/metaq/internal/usecases/routing"
)

func newList() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Short: "List the queues with their ready and unacknowledged messages", Example: "  metaq queue list\n  metaq queue list --vhost shop --contains mail",
	}
	host := cmd.Flags().String("vhost", "", "only those of a virtual `HOST`")
	part := cmd.Flags().String("contains", "", "only those whose names contain a `TEXT`, in any case")
	return cli.SetupAPICommand(cmd, cobra.NoArgs, func(ctx context.Context, c cli.Call) error {
		query := url.Values{"vhost": {*host}, "search": {*part}, "limit": {"1000"}}
		list := []queues.Summary{}
		var missing []string
		for more := true; more; { // a shard that is down must not hide the other queues
			var page manage.Page[queues.Summary]
			if err := c.Do(ctx, http.MethodGet, "/queues?"+query.Encode(), nil, &page); err != nil {
				return err
			}
			list, missing, more = append(list, page.Items...), append(missing, page.Missing...), page.Next != ""
			query.Set("cursor", page.Next)
		}
		g := cli.Grid{Header: []any{"VHOST", "QUEUE", "READY", "UNACKED", "CONSUMERS", "SETTINGS"}}
		for i := range list {
			q := &list[i]
			g.Add(q.Host, q.Name, count(q, q.Ready), count(q, q.Unacknowledged), q.Consumers, settings(q))
		}
		warnOfMissing(c, manage.Distinct(missing))
		return cli.Print(cmd, c.Format, list, g)
	})
}

// count is a dash if a shard of the queue has not answered.
func count(q *queues.Summary, messages int64) any {
	if len(q.Missing) > 0 {
		return "-"
	}
	return messages
}

func warnOfMissing(c cli.Call, shards []string) {
	if len(shards) > 0 {
		cli.Warn(c.Cmd, "these shards have not answered, and their messages are not counted: "+strings.Join(shards, ", "))
	}
}

func settings(q *queues.Summary) string {
	list := q.Flags()
	for _, name := range slices.Sorted(maps.Keys(q.Settings)) {
		list = append(list, name+"="+cmp.Or(q.Settings[name], "''"))
	}
	return cli.OrDash(strings.Join(list, " "))
}

func newShow() *cobra.Command {
	cmd := &cobra.Command{Use: "show QUEUE", Short: "Show a queue with its settings, bindings and consumers", Example: "  metaq queue show mail --vhost shop"}
	queue := targetFlag(cmd)
	return cli.SetupAPICommand(cmd, cobra.ExactArgs(1), func(ctx context.Context, c cli.Call) error {
		var d queues.Description
		if err := c.Do(ctx, http.MethodGet, queue.path(c, ""), nil, &d); err != nil {
			return err
		}
		topic := names.ShownTopic(d.Topic)
		if d.Adopted {
			topic += " (adopted: they outlive the queue)"
		}
		var g cli.Grid
		g.Add("Queue", d.Name)
		g.Add("Virtual host", d.Host)
		g.Add("Topic and group", topic)
		g.Add("Shards", strings.Join(d.Shards, ", "))
		g.Add("Declared by", cli.OrDash(d.Creator))
		g.Add("Settings", settings(&d.Summary))
		g.Add("Ready", count(&d.Summary, d.Ready))
		g.Add("Unacknowledged", count(&d.Summary, d.Unacknowledged))
		addList(&g, "Bindings", d.Bindings, d.BindingsOmitted, describeBinding)
		addList(&g, "Consumers", d.Clients, d.Consumers-len(d.Clients), describeConsumer)
		warnOfMissing(c, d.Missing)
		return cli.Print(cmd, c.Format, d, g)
	})
}

// addList adds a line for each item, of which the first has the label.
func addList[T any](g *cli.Grid, label string, items []T, omitted int, describe func(*T) string) {
	if len(items) == 0 {
		g.Add(label, "-")
	}
	for i := range items {
		g.Add(label, describe(&items[i]))
		label = ""
	}
	if omitted > 0 {
		g.Add("", fmt.Sprintf("and %d more", omitted))
	}
}

func describeBinding(b *routing.Binding) string {
	text := "topic " + names.ShownTopic(string(b.From))
	if stored, isExchange := b.From.Exchange(); isExchange {
		text = "exchange " + stored
		if _, name, ok := queues.DeclaredExchange(stored); ok {
			text = "exchange " + name
		}
	}
	return strings.TrimSuffix(text+" ["+b.Filter.String()+"]", " []") + fmt.Sprintf(" (%s, %s)", b.Name, b.State)
}

func describeConsumer(c *queues.ListedConsumer) string {
	facts := []string{c.Protocol + " from " + c.Address}
	add := func(applies bool, fact ...any) {
		if applies {
			facts = append(facts, fmt.Sprint(fact...))
		}
	}
	add(c.User != "", "user ", c.User)
	add(c.Prefetch > 0, "prefetch ", c.Prefetch)
	add(c.Priority != 0, "priority ", c.Priority)
	add(c.Exclusive, "exclusive")
	add(!c.Active, "standing by")
	return c.Tag + " (" + strings.Join(facts, ", ") + ")"
}
