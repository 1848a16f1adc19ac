package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/internal/protocols/apiclient"
)

// Call is one run of a command that talks to the HTTP API.
type Call struct {
	*apiclient.Client
	Cmd    *cobra.Command
	Args   []string
	Format Format
}

// SetupAPICommand sets up a command that calls the HTTP API: its argument check, the connection flags, --output, and the function to run.
func SetupAPICommand(cmd *cobra.Command, args cobra.PositionalArgs, run func(context.Context, Call) error) *cobra.Command {
	api, format := APIFlags(cmd), OutputFlag(cmd)
	cmd.Args = Args(args)
	cmd.RunE = withReport(format, func(cmd *cobra.Command, args []string) error {
		return api.Run(cmd, func(ctx context.Context, c *apiclient.Client) error { return run(ctx, Call{c, cmd, args, *format}) })
	})
	return cmd
}

// Change makes a request that has no result, and prints a confirmation.
func (c Call) Change(ctx context.Context, method, path string, in any, done string) error {
	if err := c.Do(ctx, method, path, in, nil); err != nil {
		return err
	}
	Done(c.Cmd, "%s", done)
	return nil
}

// PrintList prints up to limit items (0: all) of a list of the HTTP API. An empty list for a name that does not exist is an error.
func PrintList[T any](ctx context.Context, c Call, path string, limit int, header []any, row func(T) []any) error {
	items, err := apiclient.All[T](ctx, c.Client, path, limit)
	if err == nil && len(items) == 0 {
		err = APIDirectory(c.Client).Require(ctx)
	}
	if err != nil {
		return err
	}
	g := Grid{Header: header}
	for _, item := range items {
		g.Add(row(item)...)
	}
	return Print(c.Cmd, c.Format, items, g)
}
