package accesscmd

import (
	"context"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

const firstAdministrator = "admin"

func newEnable() *cobra.Command {
	cmd := &cobra.Command{
		Use: "enable", Short: "Require every client to authenticate", Example: "  metaq access enable --observe\n  metaq access enable",
		Long: "Sets require-authentication to true on all nodes, unless that would refuse a client which is active now, or stop a binding.\n" +
			"On a server without users, run it over loopback: it first makes the administrator admin, and prints the password once.",
	}
	observe := cmd.Flags().Bool("observe", false, "refuse nobody, and list who would be refused in 'metaq access denied'")
	force := cmd.Flags().Bool("force", false, "switch although active clients will be refused, or bindings will stop")
	return cli.SetupAPICommand(cmd, cobra.NoArgs, func(ctx context.Context, c cli.Call) error {
		change := manage.AuthenticationChange{Mode: "true", Force: *force}
		done := "authentication is required: every client needs a key"
		if *observe {
			change.Mode, done = "observe", "nobody is refused yet; `metaq access denied` lists who would be"
		}
		var me identity
		if err := c.Do(ctx, http.MethodGet, "/access", nil, &me); err != nil {
			return err
		}
		tellDependents(ctx, c, "/access")
		if !me.Enabled {
			if err := prepareFirstUse(ctx, c, change); err != nil {
				return err
			}
		}
		if err := c.Change(ctx, http.MethodPut, "/access/mode", change, done); err != nil {
			return err
		}
		var keys manage.Page[access.Key]
		if c.Do(ctx, http.MethodGet, "/keys?limit=1", nil, &keys) == nil && keys.Total == 0 { // it is only a hint
			cli.Done(cmd, "there is no key yet; this prints one: metaq access user add shop --role service --pub orders")
		}
		return nil
	})
}

// prepareFirstUse makes the first administrator and signs the call in, if the change will be accepted.
func prepareFirstUse(ctx context.Context, c cli.Call, change manage.AuthenticationChange) error {
	change.DryRun = true
	if err := c.Do(ctx, http.MethodPut, "/access/mode", change, nil); err != nil {
		return err
	}
	login := map[string]string{"name": firstAdministrator}
	if err := c.Do(ctx, http.MethodPost, "/access/init", login, &login); err != nil {
		return err
	}
	cli.Done(c.Cmd, "%s is an administrator; the password is shown only this once. Sign in with: metaq login %[1]s", firstAdministrator)
	if err := printSecret(c, login, login["password"]); err != nil {
		return err
	}
	var session access.Session
	if err := c.Do(ctx, http.MethodPost, "/access/session", login, &session); err != nil {
		return fmt.Errorf("sign in as %s: %w", firstAdministrator, err)
	}
	c.DropCredential()
	c.Token = session.Secret
	return nil
}

func newDisable() *cobra.Command {
	cmd := &cobra.Command{
		Use: "disable", Short: "Serve classic clients without credentials again", Example: "  metaq access disable --yes",
		Long: "Sets require-authentication to false on all nodes. Users, keys and rules stay, and the HTTP API and the console still need a login.",
	}
	yes := cli.YesFlag(cmd)
	cmd.PreRunE = func(*cobra.Command, []string) error {
		return cli.Confirm(cmd, *yes, "let everybody who reaches the server send and consume")
	}
	return cli.SetupAPICommand(cmd, cobra.NoArgs, func(ctx context.Context, c cli.Call) error {
		return c.Change(ctx, http.MethodPut, "/access/mode", manage.AuthenticationChange{Mode: "false"}, "classic clients need no credentials")
	})
}
