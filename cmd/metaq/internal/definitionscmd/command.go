package definitionscmd

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/usecases/definitions"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// New returns the command `metaq definitions`.
func New() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{
		Use: "definitions", Short: "Keep topics, groups and rules in a file",
		Example: "  metaq definitions export > metaq.yaml\n  metaq definitions import metaq.yaml --dry-run",
	})
	cmd.AddCommand(newExport(), newImport())
	return cmd
}

func newExport() *cobra.Command {
	cmd := &cobra.Command{
		Use: "export", Short: "Print topics, groups, queues, bindings, access rules, applications and alarm rules as YAML",
		Long:    "Prints what `metaq definitions import` reads. It has no messages, offsets, temporary queues, passwords or keys.",
		Example: "  metaq definitions export > metaq.yaml",
	}
	return cli.SetupAPICommand(cmd, cobra.NoArgs, func(ctx context.Context, c cli.Call) error {
		s, err := readState(ctx, c)
		if err != nil {
			return err
		}
		f := file{Definitions: s.defined, Access: s.exportAccess(), AlarmRules: s.exportAlarmRules()}
		var withheld []string
		if f.Applications, withheld = s.exportApplications(); len(withheld) > 0 {
			cli.Done(cmd, "left out, because an import would grant their withheld rights: the applications for %s", strings.Join(withheld, ", "))
		}
		if dormant := s.dormantRules(); len(dormant) > 0 {
			cli.Done(cmd, "these rules are dormant, and an import puts them into force: %s", strings.Join(dormant, ", "))
		}
		if c.Format == cli.FormatJSON {
			return cli.Print(cmd, c.Format, f, cli.Grid{})
		}
		text, err := daemon.WriteDocument(f)
		if err == nil {
			_, err = fmt.Fprint(cmd.OutOrStdout(), text)
		}
		return err
	})
}

func newImport() *cobra.Command {
	cmd := &cobra.Command{
		Use: "import FILE", Short: "Create or change what a file defines, and list the differences",
		Long: "Reads a file of `metaq definitions export`, RabbitMQ's definitions.json, or RocketMQ's topics.json, subscriptionGroup.json or output of `mqadmin exportMetadata`; - is standard input.\n" +
			"What the file names becomes as the file says, and all else stays. If the check refuses one entry, nothing is changed.",
		Example: "  metaq definitions import metaq.yaml --dry-run\n  metaq definitions import store/config/topics.json\n  metaq definitions import definitions.json",
	}
	dryRun := cli.DryRunFlag(cmd)
	discard := cmd.Flags().Bool("discard", false, "give up the pending messages that fewer queues or a shorter retention would lose")
	renamed := cmd.Flags().StringToString("rename-shard", nil, "`OLD=NEW`: put what the file has on one shard on another")
	host := cmd.Flags().String("vhost", "", "`NAME` of the virtual host, for RabbitMQ's export of a single one (default: the one that the file names)")
	cli.SetupAPICommand(cmd, cobra.ExactArgs(1), func(ctx context.Context, c cli.Call) error {
		f, rabbit, err := readFile(ctx, c, c.Args[0])
		if err == nil {
			err = f.renameShards(*renamed)
		}
		var p *plan
		switch {
		case err != nil:
		case rabbit != nil:
			p, err = planRabbitMQ(ctx, c, rabbit, *host)
		case *host != "":
			err = cli.Usagef("--vhost is for RabbitMQ's files, and %s is none", c.Args[0])
		default:
			p, err = makePlan(ctx, c, &f, *discard)
		}
		if err != nil {
			return err
		}
		refused := slices.IndexFunc(p.Changes, func(c definitions.Change) bool { return c.Action == definitions.Refuse })
		if refused < 0 && !*dryRun {
			if err := p.CarryOut(ctx); err != nil {
				return fmt.Errorf("%w; the changes before this one are made, and --dry-run lists the rest", err)
			}
		}
		if err := printChanges(c, p.Changes); err != nil {
			return err
		}
		skipped := ""
		if n := p.Count(definitions.Skip); n > 0 {
			skipped = fmt.Sprintf(", %d skipped", n)
		}
		switch created, updated := p.Count(definitions.Create), p.Count(definitions.Update); {
		case refused >= 0:
			first := p.Changes[refused]
			err := fmt.Errorf("nothing was changed: %s refused, first %s %s: %s", cli.Counted(p.Count(definitions.Refuse), "definition"), first.Kind, shownName(first), first.Details[0])
			return explainShards(ctx, c, &f, err)
		case created+updated == 0:
			cli.Done(cmd, "nothing differs%s", skipped)
		case *dryRun:
			cli.Done(cmd, "dry run, nothing was changed: %d to create, %d to update%s", created, updated, skipped)
		default:
			cli.Done(cmd, "%d created, %d updated%s", created, updated, skipped)
			noteResizes(ctx, c, p.Changes)
		}
		return nil
	})
	timeout := cmd.Flags().Lookup("timeout") // one request stores all topics and groups
	_ = timeout.Value.Set("5m")              // it is a duration
	timeout.DefValue = timeout.Value.String()
	return cmd
}

// noteResizes names the first updated topic whose new queues are not in force yet.
func noteResizes(ctx context.Context, c cli.Call, changes []definitions.Change) {
	for _, change := range changes {
		var t manage.Topic
		ofQueues := slices.ContainsFunc(change.Details, func(detail string) bool { return strings.Contains(detail, "queues") })
		if change.Kind == "topic" && change.Action == definitions.Update && ofQueues &&
			c.Do(ctx, http.MethodGet, cli.Path("topics", change.Name), nil, &t) == nil && t.Resize != nil {
			cli.Done(c.Cmd, "note: topics such as %s get their queues in steps that keep the order of keys; `metaq topic show` names the step", shownName(change))
			return
		}
	}
}

func printChanges(c cli.Call, changes []definitions.Change) error {
	if len(changes) == 0 && c.Format == cli.FormatTable {
		return nil
	}
	g := cli.Grid{Header: []any{"ACTION", "KIND", "NAME", "DETAILS"}}
	for _, change := range changes {
		change.Name = shownName(change)
		if change.Shard != "" {
			change.Name += " on " + change.Shard
		}
		if len(change.Details) == 0 {
			change.Details = []string{""}
		}
		g.Add(change.Action, change.Kind, change.Name, change.Details[0])
		for _, detail := range change.Details[1:] {
			g.Add("", "", "", detail)
		}
	}
	return cli.Print(c.Cmd, c.Format, changes, g)
}

// shownName returns the display name of the resource that a change affects.
func shownName(c definitions.Change) string {
	switch c.Kind {
	case "application":
		kind, name, _ := strings.Cut(c.Name, " ")
		return kind + " " + names.Shown(kind, name)
	case "alarm-rule":
		return strings.ReplaceAll(c.Name, "|", ".")
	}
	return names.Shown(c.Kind, c.Name)
}
