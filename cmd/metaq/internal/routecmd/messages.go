package routecmd

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/cmd/metaq/internal/feed"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
	"github.com/metaqio/metaq/internal/usecases/problem"
	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

// messageFlags adds the flags for what bindings look at, and returns the function that reads them.
func messageFlags(cmd *cobra.Command) func() (messaging.Outgoing, error) {
	var m messaging.Outgoing
	var properties []string
	cmd.Flags().StringVar(&m.Tag, "tag", "", "the `TAG`, which is the routing key")
	cmd.Flags().StringArrayVarP(&m.Keys, "key", "k", nil, "`KEY` without spaces, by which messages are found; may be given more than once")
	cmd.Flags().StringArrayVarP(&properties, "property", "p", nil, "`NAME=VALUE`; may be given more than once")
	return func() (_ messaging.Outgoing, err error) {
		m.Properties, err = parsePairs("property", properties, false)
		return m, err
	}
}

func newExplain() *cobra.Command {
	cmd := &cobra.Command{
		Use: "explain [SOURCE]", Short: "Say where a message would go",
		Long:    "Lists the copies that today's bindings would make of a message that you describe, or of a stored one. It stores nothing.",
		Example: "  metaq route explain orders --tag paid --property region=eu\n  metaq route explain --id C0A8006400002A9F0000018C2F3B0001",
	}
	typed, id := messageFlags(cmd), cmd.Flags().String("id", "", "the `ID` of a stored message, in place of a description")
	return cli.SetupAPICommand(cmd, cobra.MaximumNArgs(1), func(ctx context.Context, c cli.Call) error {
		m, err := typed()
		q := routing.Question{From: graph.Node(strings.Join(c.Args, "")), Tag: m.Tag, Keys: m.Keys, Properties: m.Properties}
		switch {
		case err != nil:
			return err
		case *id == "" && q.From == "":
			return cli.Usagef("name a topic or exchange:NAME, or give --id")
		case *id != "":
			if q.Message, err = find(ctx, c, *id, q.From); err != nil {
				return err
			}
		}
		var a routing.Answer
		if err := c.Do(ctx, http.MethodPost, "/routing/explain", q, &a); err != nil {
			return err
		}
		if len(a.Copies) == 0 && c.Format == cli.FormatTable {
			cli.Done(cmd, "no binding of %s leads the message to a topic", shown(a.From))
			return nil
		}
		g := cli.Grid{Header: []any{"FROM", "TOPIC", "BINDINGS", "PROBLEM"}}
		for _, way := range a.Copies {
			g.Add(shown(way.From), way.Topic, strings.Join(way.Bindings, " → "), cli.OrDash(way.Problem))
		}
		if a.More {
			cli.Warn(cmd, "there would be more copies than are listed")
		}
		return cli.Print(cmd, c.Format, a, g)
	})
}

// find looks a message up, in a node if that is a topic.
func find(ctx context.Context, c cli.Call, id string, in graph.Node) (*manage.Ref, error) {
	var m browse.Message
	path := cli.Path("messages", id)
	if in != "" && in.IsTopic() {
		path += "?" + url.Values{"topic": {string(in)}}.Encode()
	}
	err := c.Do(ctx, http.MethodGet, path, nil, &m)
	return &m.Ref, err
}

func newPublish() *cobra.Command {
	cmd := &cobra.Command{
		Use: "publish EXCHANGE", Short: "Give a message to an exchange, and list its copies",
		Long:    "Routes a message by its tag or its properties. The exit code is 1 if no binding matches, or if a copy is not stored.",
		Example: "  metaq route publish events --tag user.eu.created --body '{\"id\":7}'",
	}
	typed, body := messageFlags(cmd), cmd.Flags().StringP("body", "b", "", "`TEXT` of the body")
	file := cmd.Flags().StringP("file", "f", "", "`FILE` that is the body, byte for byte; - is standard input")
	orderKey := cmd.Flags().String("order-key", "", "messages with the same `KEY` go to the same queue of each topic")
	return cli.SetupAPICommand(cmd, cobra.ExactArgs(1), func(ctx context.Context, c cli.Call) error {
		m, err := typed()
		switch m.OrderKey, m.BodyBase64 = *orderKey, []byte(*body); {
		case cmd.Flags().Changed("body") == (*file != ""):
			return cli.Usagef("give either --body or --file")
		case *file != "" && err == nil:
			m.BodyBase64, err = cli.ReadFile(cmd, *file, feed.MaxBody)
		}
		if err != nil {
			return err
		}
		var answer manage.Page[routing.Published]
		exchange := exchangeName(c.Args[0])
		err = c.Do(ctx, http.MethodPost, cli.Path("exchanges", exchange, "publish"), map[string]any{"messages": []messaging.Outgoing{m}}, &answer)
		if err != nil && !problem.DecodeItems(err, &answer.Items) || len(answer.Items) == 0 {
			return err
		}
		return printPublished(c, exchange, &answer.Items[0])
	})
}

func printPublished(c cli.Call, exchange string, p *routing.Published) (failed error) {
	g := cli.Grid{Header: []any{"TOPIC", "BINDING", "ID", "RESULT"}}
	for _, one := range p.Copies {
		result := one.Skipped
		if one.Problem != nil {
			result = one.Problem.Error()
		}
		if one.DeadLetter != nil {
			failed = cmp.Or(failed, fmt.Errorf("the copy for %s is not delivered: %s", shown(graph.Node(one.Topic)), result))
		} else if one.Sent == nil {
			failed = cmp.Or(failed, fmt.Errorf("the copy for %s is not stored: %s", shown(graph.Node(one.Topic)), result))
		}
		g.Add(one.Topic, one.Binding, p.ID, cmp.Or(result, "stored"))
	}
	if len(p.Copies) == 0 {
		failed = fmt.Errorf("no binding of exchange %s matches, so the message is stored nowhere: its routing key is the tag (--tag); see `metaq route graph %s`", exchange, graph.ExchangeNode(exchange))
		if c.Format == cli.FormatTable {
			return failed
		}
	}
	return cmp.Or(cli.Print(c.Cmd, c.Format, p, g), failed)
}
