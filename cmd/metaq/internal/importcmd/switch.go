package importcmd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/tools/importer"
)

func newSwitch() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "switch",
		Short: "Move the clients of one broker to its shard",
		Long: "Stops the broker's consumers, copies the rest, and has the shard take the broker's name. Clients follow with their next route poll.\n" +
			"It then takes over delayed messages, late arrivals and open transactions. If it is interrupted, run it again.",
		Example: "  metaq import rocketmq switch --broker broker-a --dry-run\n  metaq import rocketmq switch --broker broker-a --ordered payments --yes",
		Args:    cli.Args(cobra.NoArgs),
	}
	f, yes, dryRun := addFlags(cmd), cli.YesFlag(cmd), cli.DryRunFlag(cmd)
	shard := cmd.Flags().String("broker", "", "`NAME` of the broker")
	ordered := cmd.Flags().StringSlice("ordered", nil, "`TOPICS` that must keep their order although no flag, type or connected consumer says so")
	anonymous := cmd.Flags().Bool("allow-anonymous", false, "switch although MetaQ would serve clients that RocketMQ refuses for their keys or rules")
	var settle, quiet time.Duration
	cli.DurationVar(cmd.Flags(), &settle, "settle", 6*time.Second, "how long the offsets must stay the same; more than the consumers take to commit")
	cli.DurationVar(cmd.Flags(), &quiet, "quiet", 40*time.Second, "how long nothing may reach the old broker; more than the clients take to poll routes")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *shard == "" {
			return cli.Usagef("--broker is needed: brokers are switched one at a time")
		}
		return f.run(cmd, func(ctx context.Context, im *importer.Importer) error {
			s, err := im.PlanSwitch(ctx, *shard, *ordered, *anonymous)
			if err != nil {
				return err
			}
			s.Settle, s.Quiet = settle, quiet
			if s.State.Phase != importing.Moved {
				printRemarks(cmd, s.Notes)
				cli.PrintStatement(cmd, describe(s))
				if *dryRun {
					cli.Done(cmd, "nothing was changed")
					return nil
				}
				if err := cli.Confirm(cmd, *yes || s.State.Phase.Serves(), "switch "+*shard); err != nil {
					return err
				}
				err := im.Run(ctx, s)
				if ctx.Err() != nil {
					return errors.New("the switch is not complete, and clients may be waiting: run the command again")
				} else if err != nil {
					return err
				}
			}
			im.Say("%s has moved: run `metaq import rocketmq verify --broker %[1]s`, then stop %s for good",
				*shard, strings.Join(append([]string{s.State.Address}, s.Slaves...), ", "))
			return nil
		})
	}
	return cmd
}

// describe lists the steps that are left.
func describe(s *importer.Switch) string {
	if s.State.Phase.Serves() {
		return s.State.Shard + " serves its clients already. What is left: delayed messages, late arrivals and open transactions.\n"
	}
	ordered := "No topic seems to be ordered; name any that is with --ordered."
	if len(s.Ordered) > 0 {
		ordered = "Producers of these ordered topics get errors until their next route poll: " + names.ShownTopic(strings.Join(s.Ordered, ", ")) + "."
	}
	return fmt.Sprintf(`To switch %s at %s:
1. Its groups are disabled, so consumers pause.
2. The rest is copied, now %s, and the offsets.
   Up to here, abandon undoes everything.
3. The shard opens and takes the broker's name. THIS STEP CANNOT BE UNDONE; the way back is a copy by `+"`metaq export rocketmq`"+`.
   %s
4. Delayed messages and late arrivals are taken over, until none has come for %v.
5. The old broker refuses all sends, and its open transactions are taken over.
`, s.State.Shard, s.State.Address, cli.Counted(s.Lag, "message"), ordered, s.Quiet)
}
