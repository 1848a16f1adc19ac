package alarmcmd

import (
	"context"
	"fmt"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/alarm"
)

// parent returns a parent command that shows the examples of its first two subcommands.
func parent(use, short string, children ...*cobra.Command) *cobra.Command {
	cmd := cli.Parent(&cobra.Command{Use: use, Short: short, Example: children[0].Example + "\n" + children[1].Example})
	cmd.AddCommand(children...)
	return cmd
}

func leaf(use, short, example string, args int) *cobra.Command {
	return &cobra.Command{Use: use, Short: short, Example: "  metaq alarm " + example, Args: cli.Args(cobra.ExactArgs(args))}
}

func subjectFlag(cmd *cobra.Command) *string {
	return cmd.Flags().String("subject", "", "only for the group, shard or node of this `NAME`; * at its end stands for any rest")
}

// subjectCell shows the subject of a rule or silence as people know it. Without a kind, it may be that of any alarm.
func subjectCell(kind alarm.Kind, subject string) string {
	for _, k := range alarm.Kinds() {
		if k.Kind == kind && k.SubjectKind == cli.KindGroup {
			return cli.OrDash(names.ShownGroup(subject))
		}
	}
	return cli.OrDash(names.ShownKey(subject))
}

// remote makes a command talk to a server.
func remote(cmd *cobra.Command, run func(ctx context.Context, c *apiclient.Client, args []string) error) *cobra.Command {
	api := cli.APIFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return api.Run(cmd, func(ctx context.Context, c *apiclient.Client) error { return run(ctx, c, args) })
	}
	return cmd
}

// call makes a command send one request. Its argument is the %s in path and done.
func call(cmd *cobra.Command, method, path, done string) *cobra.Command {
	return remote(cmd, func(ctx context.Context, c *apiclient.Client, args []string) error {
		if err := c.Do(ctx, method, fmt.Sprintf(path, url.PathEscape(args[0])), nil, nil); err != nil {
			return err
		}
		cli.Done(cmd, done, args[0])
		return nil
	})
}

// list makes a command print all pages of a list, with those filters that are set.
func list[T any](cmd *cobra.Command, path string, filters map[string]*string, header []any, row func(T) []any) *cobra.Command {
	format := cli.OutputFlag(cmd)
	return remote(cmd, func(ctx context.Context, c *apiclient.Client, _ []string) error {
		query := url.Values{}
		for name, value := range filters {
			if *value != "" {
				query.Set(name, *value)
			}
		}
		items, err := apiclient.All[T](ctx, c, (&url.URL{Path: path, RawQuery: query.Encode()}).String(), 0)
		if err == nil && len(items) == 0 {
			err = cli.APIDirectory(c).Require(ctx)
		}
		if err != nil {
			return err
		}
		if subject := query.Get("subject"); subject != "" && len(items) == 0 {
			cli.Done(cmd, "no such alarm has the subject %q; `metaq alarm list` shows all", subject)
		}
		grid := cli.Grid{Header: header}
		for _, item := range items {
			grid.Add(row(item)...)
		}
		return cli.Print(cmd, *format, items, grid)
	})
}
