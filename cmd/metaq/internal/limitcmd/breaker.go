package limitcmd

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/usecases/limiting"
)

// NewBreaker returns the command `metaq breaker`.
func NewBreaker() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{
		Use: "breaker", Short: "See whose deliveries fail, and hold or resume the delivery to a group",
		Example: "  metaq group update billing --attribute breaker.mode=hold\n  metaq breaker list",
	})
	list := &cobra.Command{Use: "list", Short: "List the breakers that are not closed", Example: "  metaq breaker list"}
	cmd.AddCommand(
		cli.SetupAPICommand(list, cobra.NoArgs, func(ctx context.Context, c cli.Call) error {
			return cli.PrintList(ctx, c, "/breakers", 0, breakerHeader, breakerRow)
		}),
		newBreakerView("show", "Show the state of a group's breaker in each shard", breakerStates),
		newBreakerView("history", "Show when a group's breaker has tripped, recovered, and was opened or closed", breakerHistory),
		newBreakerOpen(), newBreakerClose())
	return cmd
}

var breakerHeader = []any{"GROUP", "SHARD", "STATE", "SINCE", "FAILED", "FAILED PROBES", "NEXT PROBE"}

func breakerRow(b sample.Breaker) []any {
	if b.State == sample.BreakerOpen && b.Since.IsZero() {
		b.State = "kept open"
	}
	return []any{b.Group, cli.OrDash(b.Shard), b.State, cli.Second(b.Since), share(b.Failed, b.Delivered), b.Probes, cli.Second(b.NextProbe)}
}

func share(failed, delivered int64) string {
	if delivered == 0 {
		return "-"
	}
	return fmt.Sprintf("%d of %d", failed, delivered)
}

func breakerStates(b *limiting.GroupBreaker) cli.Grid {
	g := cli.Grid{Header: append([]any{"MODE"}, breakerHeader[1:]...)}
	for _, shard := range b.Shards {
		g.Add(append([]any{b.Mode}, breakerRow(shard)[1:]...)...)
	}
	return g
}

func breakerHistory(b *limiting.GroupBreaker) cli.Grid {
	g := cli.Grid{Header: []any{"TIME", "SHARD", "EVENT", "USER", "FAILED"}}
	for _, e := range b.History {
		g.Add(cli.Second(e.At), e.Shard, e.What, cli.OrDash(e.User), share(e.Failed, e.Delivered))
	}
	return g
}

func newBreakerView(verb, short string, grid func(*limiting.GroupBreaker) cli.Grid) *cobra.Command {
	cmd := &cobra.Command{Use: verb + " GROUP", Short: short, Example: "  metaq breaker " + verb + " billing"}
	return cli.SetupAPICommand(cmd, cobra.ExactArgs(1), func(ctx context.Context, c cli.Call) error {
		var b limiting.GroupBreaker
		if err := c.Do(ctx, http.MethodGet, cli.Path("groups", c.Args[0], "breaker"), nil, &b); err != nil {
			return err
		}
		if len(b.Missing) > 0 {
			cmd.PrintErrln("no answer from " + strings.Join(b.Missing, ", "))
		}
		if b.KeptOpen {
			cli.Warn(cmd, b.Caveats.Hold)
		}
		cli.Warn(cmd, b.Caveats.Breaker)
		return cli.Print(cmd, c.Format, b, grid(&b))
	})
}

func newBreakerOpen() *cobra.Command {
	cmd := &cobra.Command{
		Use: "open GROUP", Short: "Hold the delivery to a group until its breaker is closed", Example: "  metaq breaker open billing",
		Long: "Holds the delivery to a group until its breaker is closed. The members of a Kafka group lose their partitions meanwhile.\n" +
			"Kafka's consumers that assign partitions themselves are not held.",
	}
	return cli.SetupAPICommand(cmd, cobra.ExactArgs(1), func(ctx context.Context, c cli.Call) error {
		path := cli.Path("groups", c.Args[0], "breaker")
		if err := c.Change(ctx, http.MethodPost, path+"/open", nil, fmt.Sprintf("the delivery to group %s is held", c.Args[0])); err != nil {
			return err
		}
		var b limiting.GroupBreaker
		_ = c.Do(ctx, http.MethodGet, path, nil, &b) // a key may have permission to block a group, but not to view it
		cli.Warn(cmd, b.Caveats.Hold)
		return nil
	})
}

func newBreakerClose() *cobra.Command {
	cmd := &cobra.Command{Use: "close GROUP", Short: "Resume the delivery to a group", Example: "  metaq breaker close billing"}
	return cli.SetupAPICommand(cmd, cobra.ExactArgs(1), func(ctx context.Context, c cli.Call) error {
		return c.Change(ctx, http.MethodPost, cli.Path("groups", c.Args[0], "breaker", "close"), nil, fmt.Sprintf("the breaker of group %s is closed", c.Args[0]))
	})
}
