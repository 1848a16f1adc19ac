package accesscmd

import (
	"context"
	"maps"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/operations/access"
)

const (
	roleUsage  = "`ROLE`: viewer, developer, operator or administrator"
	emailUsage = "`ADDRESS` for alarms about what the user owns"
)

func newUser() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{Use: "user", Short: "Add, list, change and remove users", Example: "  metaq access user list"})
	cmd.AddCommand(newUserAdd(), newUserList(), newUserRemove(), newUserUpdate())
	return cmd
}

func newUserAdd() *cobra.Command {
	cmd := &cobra.Command{Use: "add NAME", Short: "Add a user, and print the password once", Example: "  metaq access user add team-shop --role developer --email team-shop@example.com"}
	role, email := cmd.Flags().String("role", "viewer", roleUsage), cmd.Flags().String("email", "", emailUsage)
	return cli.Calling(cmd, cobra.ExactArgs(1), func(ctx context.Context, c cli.Call) error {
		return postForSecret(ctx, c, "/users", map[string]string{"name": c.Args[0], "role": *role, "email": *email}, "password", "user "+c.Args[0]+" added")
	})
}

func newUserList() *cobra.Command {
	return cli.Calling(&cobra.Command{Use: "list", Short: "List users", Example: "  metaq access user list"}, cobra.NoArgs, func(ctx context.Context, c cli.Call) error {
		return cli.PrintList(ctx, c, "/users", 0, []any{"USER", "ROLE", "E-MAIL", "DISABLED"}, func(u access.User) []any {
			return []any{u.Name, u.Role, cli.OrDash(u.Email), u.Disabled}
		})
	})
}

func newUserUpdate() *cobra.Command {
	cmd := &cobra.Command{Use: "update NAME", Short: "Change a user", Example: "  metaq access user update team-shop --role operator"}
	f := cmd.Flags()
	change := map[string]any{
		"role": f.String("role", "", roleUsage), "email": f.String("email", "", emailUsage),
		"disabled": f.Bool("disabled", false, "end the user's sessions and suspend the tokens; --disabled=false undoes it"),
	}
	return cli.Calling(cmd, cobra.ExactArgs(1), func(ctx context.Context, c cli.Call) error {
		if maps.DeleteFunc(change, func(name string, _ any) bool { return !f.Changed(name) }); len(change) == 0 {
			return cli.Usagef("nothing to change: give --role, --email or --disabled")
		}
		return c.Change(ctx, http.MethodPatch, userPath(c.Args[0]), change, "user "+c.Args[0]+" updated")
	})
}

func newUserRemove() *cobra.Command {
	cmd := &cobra.Command{Use: "remove NAME", Short: "Remove a user with all sessions and tokens", Example: "  metaq access user remove team-shop --yes"}
	yes := cli.YesFlag(cmd)
	cmd.PreRunE = func(_ *cobra.Command, args []string) error { return cli.Confirm(cmd, *yes, "remove user "+args[0]) }
	return cli.Calling(cmd, cobra.ExactArgs(1), func(ctx context.Context, c cli.Call) error {
		return c.Change(ctx, http.MethodDelete, userPath(c.Args[0]), nil, "user removed; to be handed over: metaq application list --owner "+c.Args[0])
	})
}
