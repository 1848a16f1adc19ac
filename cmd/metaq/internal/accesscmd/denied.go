package accesscmd

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func newDenied() *cobra.Command {
	cmd := &cobra.Command{
		Use: "denied", Short: "List the clients that are refused, or would be", Example: "  metaq access denied",
		Long: "Lists the refusals of the last day by address and reason, the latest first. While require-authentication is observe, these clients are still served.\n" +
			"The list is in the memory of each shard's leader, so a restart or a new leader begins it again.",
	}
	return cli.SetupAPICommand(cmd, cobra.NoArgs, func(ctx context.Context, c cli.Call) error {
		var auth manage.Authentication
		var list manage.Denials
		if err := c.Do(ctx, http.MethodGet, "/access/mode", nil, &auth); err != nil {
			return err
		}
		if err := c.Do(ctx, http.MethodGet, "/access/denials", nil, &list); err != nil {
			return err
		}
		g := cli.Grid{Header: []any{"LAST", "ADDRESS", "USER", "PROTOCOL", "REQUESTS", "OUTCOME", "REASON"}}
		for _, d := range list.Items {
			outcome := map[bool]string{true: "refused", false: "would be refused"}[d.Enforced]
			g.Add(cli.Moment(d.Last.UnixMilli()), cli.OrDash(d.Address), cli.OrDash(d.User), strings.TrimSpace(d.Protocol+" "+d.Binding), d.Count, outcome, oneLine(d.Reason))
		}
		if err := cli.Print(cmd, c.Format, list, g); err != nil {
			return err
		}
		cli.Done(cmd, "require-authentication is %s; %d of %d shown", auth.Mode, len(list.Items), list.Total)
		if auth.Mode == "false" {
			cli.Done(cmd, "classic clients are not checked: `metaq access enable --observe` lists them without refusing any")
		}
		if len(list.Missing) > 0 {
			return fmt.Errorf("the list lacks shard %s, which does not answer or runs an older release: see `metaq cluster status`", strings.Join(list.Missing, ", "))
		}
		return nil
	})
}

func newClients() *cobra.Command {
	cmd := &cobra.Command{
		Use: "clients [USER]", Short: "List connected clients with the user and key that each signs with", Example: "  metaq access clients shop",
		Long: "Lists producers and consumers with the key of their last heartbeat. Keys are known unless require-authentication is false.",
	}
	return cli.SetupAPICommand(cmd, cobra.MaximumNArgs(1), func(ctx context.Context, c cli.Call) error {
		path := "/clients?" + url.Values{"user": {append(c.Args, "")[0]}}.Encode()
		return cli.PrintList(ctx, c, path, 0, []any{"USER", "KEY", "KIND", "GROUP", "CLIENT", "ADDRESS"}, func(k manage.Client) []any {
			return []any{cli.OrDash(k.User), cli.OrDash(k.Key), k.Kind, cell(k.Group), cell(k.ID), k.Address}
		})
	})
}
