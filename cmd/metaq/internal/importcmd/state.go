package importcmd

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/tools/importer"
)

func brokerFlag(cmd *cobra.Command) *string {
	return cmd.Flags().String("broker", "", "only the broker of that `NAME`")
}

func newStatus() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "status",
		Short:   "Show how far each broker is",
		Long:    "Shows the phase of each broker, and what its importer has reported last.",
		Example: "  metaq import rocketmq status",
		Args:    cli.Args(cobra.NoArgs),
	}
	api, output := cli.APIFlags(cmd), cli.OutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return api.Run(cmd, func(ctx context.Context, c *apiclient.Client) error {
			imports, err := importer.List(ctx, c)
			if err != nil {
				return err
			}
			g := cli.Grid{Header: []any{"BROKER", "FROM", "PHASE", "MESSAGES", "LAG", "EXPIRED", "TAKEN OVER", "REPORTED", "PROBLEM"}}
			for _, i := range imports {
				p := i.Progress
				g.Add(i.Shard, i.Address, string(i.Phase), p.Messages, p.Lag, p.Expired, p.Adopted, cli.Moment(i.Reported.UnixMilli()), cli.OrDash(p.Problem))
			}
			return cli.Print(cmd, *output, imports, g)
		})
	}
	return cmd
}

// choose selects imports for a change, and refuses it as a whole if one of them is in another phase.
func choose(ctx context.Context, c apiclient.Doer, only string, fits func(importing.Phase) bool, otherwise string) (imports []importing.Import, names string, err error) {
	imports, err = importer.Select(ctx, c, only)
	var list []string
	for _, i := range imports {
		list = append(list, i.Shard)
		if !fits(i.Phase) {
			return nil, "", fmt.Errorf("%s is %s: %s", i.Shard, i.Phase, otherwise)
		}
	}
	return imports, strings.Join(list, ", "), err
}

func newAbandon() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "abandon",
		Short: "Give up an import before its switch",
		Long: "Drops the shards that the import has added, and deletes all topics of those that it has taken over. Groups and users stay.\n" +
			"If a switch has stopped the consumers of a broker, they go on.",
		Example: "  metaq import rocketmq abandon --yes\n  metaq import rocketmq abandon --broker broker-b",
		Args:    cli.Args(cobra.NoArgs),
	}
	f, yes, only := addFlags(cmd), cli.YesFlag(cmd), brokerFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return f.run(cmd, func(ctx context.Context, im *importer.Importer) error {
			imports, names, err := choose(ctx, im.Target, *only, func(p importing.Phase) bool { return !p.Serves() }, "it serves clients, so it cannot be abandoned; the way back is `metaq export rocketmq`")
			if err != nil {
				return err
			}
			if err := cli.Confirm(cmd, *yes, "delete the topics and messages of "+names+" in MetaQ"); err != nil {
				return err
			}
			for _, i := range imports {
				if err := im.Abandon(ctx, i); err != nil {
					return fmt.Errorf("%s: %w", i.Shard, err)
				}
				im.Say("the import of %s is abandoned", i.Shard)
			}
			return nil
		})
	}
	return cmd
}

func newFinish() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "finish",
		Short:   "End the registration with RocketMQ's name servers",
		Long:    "Makes moved brokers ordinary shards. Run it when all clients use MetaQ's name servers, or when the setting nameservers names RocketMQ's.",
		Example: "  metaq import rocketmq finish --yes",
		Args:    cli.Args(cobra.NoArgs),
	}
	api, yes, only := cli.SlowAPIFlags(cmd, requestTime), cli.YesFlag(cmd), brokerFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return api.Run(cmd, func(ctx context.Context, c *apiclient.Client) error {
			imports, names, err := choose(ctx, c, *only, func(p importing.Phase) bool { return p == importing.Moved }, "switch it to the end first")
			if err != nil {
				return err
			}
			if err := cli.Confirm(cmd, *yes, "cut off the clients that find "+names+" through RocketMQ's name servers"); err != nil {
				return err
			}
			for _, i := range imports {
				if err := c.Do(ctx, http.MethodPost, importer.Path(i.Shard, "/finish"), nil, nil); err != nil {
					return fmt.Errorf("%s: %w", i.Shard, err)
				}
				cli.Done(cmd, "the import of %s is finished", i.Shard)
			}
			return nil
		})
	}
	return cmd
}
