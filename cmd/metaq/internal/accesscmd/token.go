package accesscmd

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/usecases/access"
)

func newToken() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{Use: "token", Short: "Create, list and revoke API tokens", Example: "  metaq access token list"})
	cmd.AddCommand(newTokenCreate(), newTokenList(), newTokenRevoke())
	return cmd
}

func newTokenCreate() *cobra.Command {
	cmd := &cobra.Command{Use: "create NAME", Short: "Create an API token, and print it once", Example: "  metaq access token create deploy --scope developer --days 30"}
	scope, days := cmd.Flags().String("scope", "viewer", "its highest "+roleUsage), cmd.Flags().Uint16("days", 90, "how many `DAYS` it is valid")
	return cli.SetupAPICommand(cmd, cobra.ExactArgs(1), func(ctx context.Context, c cli.Call) error {
		end := time.Now().AddDate(0, 0, int(*days))
		return postForSecret(ctx, c, "/tokens", map[string]any{"name": c.Args[0], "scope": *scope, "expires": end}, "secret", "token valid until "+cli.Day(end).String())
	})
}

func newTokenList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List your API tokens; as an administrator, all", Example: "  metaq access token list"}
	return cli.SetupAPICommand(cmd, cobra.NoArgs, func(ctx context.Context, c cli.Call) error {
		return cli.PrintList(ctx, c, "/tokens", 0, []any{"ID", "NAME", "USER", "SCOPE", "EXPIRES"}, func(t access.Token) []any {
			return []any{t.ID, t.Name, t.User, t.Scope, cli.Moment(t.Expires.UnixMilli())}
		})
	})
}

func newTokenRevoke() *cobra.Command {
	cmd := &cobra.Command{Use: "revoke ID", Short: "Revoke an API token", Example: "  metaq access token revoke k3tq7mzp2xvb"}
	return cli.SetupAPICommand(cmd, cobra.ExactArgs(1), func(ctx context.Context, c cli.Call) error {
		return c.Change(ctx, http.MethodDelete, "/tokens/"+url.PathEscape(c.Args[0]), nil, "token revoked")
	})
}
