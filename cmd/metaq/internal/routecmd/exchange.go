package routecmd

import (
	"context"
	"net/http"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

// exchangeName accepts an exchange also as bindings name it.
func exchangeName(given string) string {
	name, _ := graph.Node(given).Exchange()
	return name
}

func newExchange() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{
		Use: "exchange", Short: "Create, list, change and delete exchanges", Example: "  metaq route exchange create events --type topic\n  metaq route exchange list",
	})
	cmd.AddCommand(newExchangeCreate(), newExchangeList(), newExchangeUpdate(), newExchangeDelete())
	return cmd
}

const alternateUsage = "the `EXCHANGE` that gets the messages which match no binding"

func newExchangeCreate() *cobra.Command {
	cmd := &cobra.Command{
		Use: "create EXCHANGE", Short: "Create an exchange, which passes messages on by its bindings and stores none",
		Example: "  metaq route exchange create events --type topic --alternate unrouted",
	}
	kind := cmd.Flags().String("type", string(graph.Direct), "`TYPE` direct (by the tag), topic (by patterns of the tag), headers (by properties), selector (by JMS selectors) or fanout (all)")
	alternate := cmd.Flags().String("alternate", "", alternateUsage)
	delayed := cmd.Flags().Bool("delayed", false, "route a message of an AMQP client when the milliseconds in its header x-delay have passed")
	return cli.SetupAPICommand(cmd, cobra.ExactArgs(1), func(ctx context.Context, c cli.Call) error {
		e := graph.Exchange{Name: exchangeName(c.Args[0]), Type: graph.Type(*kind), Alternate: exchangeName(*alternate), Delayed: *delayed}
		return c.Change(ctx, http.MethodPost, "/exchanges", e, "exchange "+e.Name+" of the type "+*kind+" is there; bindings name it "+string(graph.ExchangeNode(e.Name)))
	})
}

func newExchangeList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List the exchanges", Example: "  metaq route exchange list"}
	return cli.SetupAPICommand(cmd, cobra.NoArgs, func(ctx context.Context, c cli.Call) error {
		return cli.PrintList(ctx, c, "/exchanges?limit=1000", 0, []any{"EXCHANGE", "TYPE", "BINDINGS", "ALTERNATE", "DECLARED AS"}, func(e routing.Exchange) []any {
			return []any{e.Name, e.Type.Describe(e.Delayed), e.Bindings, cli.OrDash(e.Alternate), cli.OrDash(declaredAs(e.Name))}
		})
	})
}

func newExchangeUpdate() *cobra.Command {
	cmd := &cobra.Command{Use: "update EXCHANGE", Short: "Change the alternate of an exchange", Example: "  metaq route exchange update events --alternate unrouted"}
	alternate := cmd.Flags().String("alternate", "", alternateUsage+"; '' removes it")
	return cli.SetupAPICommand(cmd, cobra.ExactArgs(1), func(ctx context.Context, c cli.Call) error {
		if !cmd.Flags().Changed("alternate") {
			return cli.Usagef("--alternate is needed")
		}
		name := exchangeName(c.Args[0])
		return c.Change(ctx, http.MethodPatch, cli.Path("exchanges", name), routing.ExchangeChange{Alternate: exchangeName(*alternate)}, "exchange "+name+" updated")
	})
}

func newExchangeDelete() *cobra.Command {
	cmd := &cobra.Command{Use: "delete EXCHANGE", Short: "Delete an exchange", Example: "  metaq route exchange delete events --yes"}
	yes, discard := cli.YesFlag(cmd), cmd.Flags().Bool("discard", false, "also remove the bindings from and to it")
	return cli.SetupAPICommand(cmd, cobra.ExactArgs(1), func(ctx context.Context, c cli.Call) error {
		name := exchangeName(c.Args[0])
		if err := cli.Confirm(cmd, *yes, "delete the exchange "+name); err != nil {
			return err
		}
		return c.Change(ctx, http.MethodDelete, cli.Path("exchanges", name)+"?discard="+strconv.FormatBool(*discard), nil, "exchange "+name+" deleted")
	})
}
