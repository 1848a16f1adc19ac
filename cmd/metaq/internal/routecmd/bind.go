package routecmd

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

var filterFlagNames = []string{"tags", "sql", "pattern", "routing-key", "header", "any", "selector"}

// filterFlags adds the flags of a filter, and returns the function that reads them.
func filterFlags(cmd *cobra.Command) func() (graph.Filter, error) {
	var f graph.Filter
	var headers []string
	flags := cmd.Flags()
	flags.StringVar(&f.Tags, "tags", "", "from a topic: only these `TAGS`, like 'paid || shipped'")
	flags.StringVar(&f.Selector, "selector", "", "from a selector exchange: a JMS selector, as the `TEXT` of the Erlang term that RabbitMQ's JMS client makes of it")
	flags.StringVar(&f.SQL, "sql", "", "from a topic: only the messages that meet an SQL92 `CONDITION`")
	flags.StringVar(&f.Pattern, "pattern", "", "from a topic or a topic exchange: a `PATTERN` for the tag, with * for one word and # for any number")
	flags.StringVar(&f.Key, "routing-key", "", "from a direct exchange: the routing `KEY`, which is the tag")
	flags.StringArrayVar(&headers, "header", nil, "from a headers exchange: `NAME=VALUE` of a property, or only its name; may be given more than once")
	flags.BoolVar(&f.Any, "any", false, "one of the headers is enough")
	return func() (_ graph.Filter, err error) {
		for _, name := range []string{"tags", "sql", "pattern"} { // an unset variable of a script would select all messages
			if flag := flags.Lookup(name); flag.Changed && strings.TrimSpace(flag.Value.String()) == "" {
				return f, cli.Usagef("--%s is empty", name)
			}
		}
		f.Headers, err = parsePairs("header", headers, true)
		return f, err
	}
}

func newBind() *cobra.Command {
	cmd := &cobra.Command{
		Use: "bind SOURCE DESTINATION", Short: "Have the server copy the matching messages of a topic or an exchange",
		Long: "Makes a binding. The source and the destination are each a topic, or exchange:NAME.\n" +
			"Each matching message is copied once, in the order of its key, and with your current rights. Repeating the command changes nothing.",
		Example: "  metaq route bind orders orders-eu --sql \"region = 'eu'\" --name eu\n  metaq route bind payments audit --tags failed --since 2d\n" +
			"  metaq route bind exchange:events mail --pattern 'user.*.created'",
	}
	var r routing.BindRequest
	filter, dryRun := filterFlags(cmd), cli.DryRunFlag(cmd)
	cmd.Flags().StringVar(&r.Name, "name", "", "the binding's `NAME`; default: one that is made from the rest")
	cmd.Flags().StringVar(&r.Since, "since", "", "from a topic: also copy the stored messages from this `TIME` on, from an age like 2h, or from earliest")
	cmd.Flags().BoolVar(&r.Paused, "paused", false, "begin paused; see metaq route pause --help")
	return cli.SetupAPICommand(cmd, cobra.ExactArgs(2), func(ctx context.Context, c cli.Call) (err error) {
		r.From, r.To, r.DryRun = graph.Node(c.Args[0]), graph.Node(c.Args[1]), *dryRun
		if r.Filter, err = filter(); err != nil {
			return err
		}
		if r.Since != "" {
			if r.Since, err = cli.PositionText(r.Since, time.Now()); err != nil {
				return err
			}
		}
		var b routing.Binding
		if err := c.Do(ctx, http.MethodPost, "/bindings", r, &b); err != nil {
			return err
		}
		if r.DryRun {
			return report(c, &b, "dry run, nothing was changed: binding %s would lead from %s to %s")
		}
		return report(c, &b, "binding %s leads from %s to %s")
	})
}

// report prints the result of a change. format takes the binding's name, source and destination.
func report(c cli.Call, b *routing.Binding, format string) error {
	if c.Format == cli.FormatJSON {
		return cli.Print(c.Cmd, c.Format, b, cli.Grid{})
	}
	cli.Done(c.Cmd, format, b.Name, shown(b.From), shown(b.To))
	if b.State != routing.Active && b.Problem != "" {
		cli.Warn(c.Cmd, "it makes no copies yet: "+b.Problem)
	}
	warnOfMissing(c, b.Missing)
	return nil
}

func warnOfMissing(c cli.Call, shards []string) {
	if len(shards) > 0 {
		cli.Warn(c.Cmd, "these shards have not answered, and their lag is not counted: "+strings.Join(shards, ", "))
	}
}

func change(ctx context.Context, c cli.Call, what routing.BindingChange, format string) error {
	var b routing.Binding
	if err := c.Do(ctx, http.MethodPatch, cli.Path("bindings", c.Args[0]), what, &b); err != nil {
		return err
	}
	if err := report(c, &b, format); err != nil {
		return err
	}
	if b.DeadLetters > 0 && b.State == routing.Active {
		cli.Done(c.Cmd, "%s not delivered yet: `metaq dead-letter resend --group %s --from earliest`", cli.Counted(b.DeadLetters, "dead letter"), names.ShownGroup(b.DeadLetterGroup))
	}
	return nil
}

func newUpdate() *cobra.Command {
	cmd := &cobra.Command{
		Use: "update BINDING", Short: "Replace the filter of a binding, or let it act with your rights",
		Long:    "The binding keeps its place in its source. The flags replace the whole filter, also for the messages that wait, and you become the binding's creator.",
		Example: "  metaq route update eu --sql \"region IN ('eu', 'uk')\"\n  metaq route update eu --adopt",
	}
	filter, adopt := filterFlags(cmd), cmd.Flags().Bool("adopt", false, "keep the filter, and act with your rights, as after its creator has left")
	all := cmd.Flags().Bool("no-filter", false, "remove the filter")
	return cli.SetupAPICommand(cmd, cobra.ExactArgs(1), func(ctx context.Context, c cli.Call) error {
		f, err := filter()
		what, hasFilter := routing.BindingChange{Adopt: *adopt}, slices.ContainsFunc(filterFlagNames, cmd.Flags().Changed)
		switch {
		case err != nil:
			return err
		case hasFilter && *all, !hasFilter && !*all && !*adopt:
			return cli.Usagef("give a filter, --no-filter or --adopt; see %s --help", cmd.CommandPath())
		case hasFilter || *all:
			what.Filter = &f
		}
		return change(ctx, c, what, "binding %s from %s to %s updated")
	})
}

func newPause() *cobra.Command {
	cmd := &cobra.Command{
		Use: "pause BINDING", Short: "Stop the copies of a binding for a time",
		Long:    "The messages of a topic wait there. A binding from an exchange keeps its copies as dead letters, which an administrator can resend.",
		Example: "  metaq route pause eu",
	}
	return cli.SetupAPICommand(cmd, cobra.ExactArgs(1), func(ctx context.Context, c cli.Call) error {
		return change(ctx, c, routing.BindingChange{Paused: new(true)}, "binding %s from %s to %s paused")
	})
}

func newResume() *cobra.Command {
	cmd := &cobra.Command{Use: "resume BINDING", Short: "Let a paused binding go on where it stopped", Example: "  metaq route resume eu"}
	return cli.SetupAPICommand(cmd, cobra.ExactArgs(1), func(ctx context.Context, c cli.Call) error {
		return change(ctx, c, routing.BindingChange{Paused: new(false)}, "binding %s from %s to %s resumed")
	})
}

func newConsent() *cobra.Command {
	cmd := &cobra.Command{Use: "consent BINDING", Short: "Agree to somebody's binding to a topic that you own", Example: "  metaq route consent eu"}
	return cli.SetupAPICommand(cmd, cobra.ExactArgs(1), func(ctx context.Context, c cli.Call) error {
		var b routing.Binding
		if err := c.Do(ctx, http.MethodPost, cli.Path("bindings", c.Args[0], "consent"), nil, &b); err != nil {
			return err
		}
		return report(c, &b, "binding %s leads from %s to %s")
	})
}

func newUnbind() *cobra.Command {
	cmd := &cobra.Command{Use: "unbind BINDING", Short: "Remove a binding; its copies and dead letters stay", Example: "  metaq route unbind eu --yes"}
	yes, discard := cli.YesFlag(cmd), cmd.Flags().Bool("discard", false, "give up the messages that it has not forwarded")
	return cli.SetupAPICommand(cmd, cobra.ExactArgs(1), func(ctx context.Context, c cli.Call) error {
		if err := cli.Confirm(cmd, *yes, "remove the binding "+c.Args[0]); err != nil {
			return err
		}
		return c.Change(ctx, http.MethodDelete, cli.Path("bindings", c.Args[0])+"?discard="+strconv.FormatBool(*discard), nil, "binding "+c.Args[0]+" removed")
	})
}
