package accesscmd

import (
	"context"
	"maps"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/usecases/access"
)

const (
	roleUsage     = "`ROLE`: viewer, developer, operator or administrator"
	userRoleUsage = "`ROLE`: service, viewer, developer, operator or administrator"
	ownerUsage    = "the `USER` who manages a service's keys, and whose approved applications count for it"
	emailUsage    = "`ADDRESS` for alarms about what the user owns"
)

func newUser() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{Use: "user", Short: "Add, list, change and remove users", Example: "  metaq access user list"})
	cmd.AddCommand(newUserAdd(), newUserList(), newUserRemove(), newUserUpdate())
	return cmd
}

func newUserAdd() *cobra.Command {
	cmd := &cobra.Command{
		Use: "add NAME", Short: "Add a person or a service, and print the password or the secret of its key once",
		Example: "  metaq access user add team-shop --role developer --email team-shop@example.com\n" +
			"  metaq access user add billing --role service --sub orders --group billing --pub invoices",
	}
	f := cmd.Flags()
	role, email, owner := f.String("role", "viewer", userRoleUsage), f.String("email", "", emailUsage), f.String("owner", "", ownerUsage)
	secret, rules := secretFlag(cmd), firstRuleFlags(cmd)
	return cli.SetupAPICommand(cmd, cobra.ExactArgs(1), func(ctx context.Context, c cli.Call) error {
		if *role != "service" {
			if flag := slices.IndexFunc(serviceFlags, f.Changed); flag >= 0 {
				return cli.Usagef("--%s is only for a service: add --role service", serviceFlags[flag])
			}
			return postForSecret(ctx, c, "/users", map[string]string{"name": c.Args[0], "role": *role, "email": *email}, "password", "user "+c.Args[0]+" added")
		}
		given, err := secret(ctx)
		if err == nil {
			err = postForKey(ctx, c, "/services", access.NewService{Name: c.Args[0], Owner: *owner, Email: *email, Secret: given, Rules: rules()})
		}
		if err == nil && f.Changed("sub") != f.Changed("group") {
			cli.Done(cmd, "note: consuming needs the right to both the topic (--sub) and the group (--group); `metaq access rule set` adds the other")
		}
		return err
	})
}

var serviceFlags = []string{"owner", "secret-stdin", "pub", "sub", "group"}

func newUserList() *cobra.Command {
	return cli.SetupAPICommand(&cobra.Command{Use: "list", Short: "List users", Example: "  metaq access user list"}, cobra.NoArgs, func(ctx context.Context, c cli.Call) error {
		return cli.PrintList(ctx, c, "/users", 0, []any{"USER", "ROLE", "E-MAIL", "DISABLED", "OWNER"}, func(u access.User) []any {
			return []any{u.Name, u.Role, cli.OrDash(u.Email), u.Disabled, cli.OrDash(u.Owner)}
		})
	})
}

func newUserUpdate() *cobra.Command {
	cmd := &cobra.Command{Use: "update NAME", Short: "Change a user", Example: "  metaq access user update team-shop --role operator"}
	f := cmd.Flags()
	change := map[string]any{
		"role": f.String("role", "", userRoleUsage), "email": f.String("email", "", emailUsage), "owner": f.String("owner", "", ownerUsage),
		"disabled": f.Bool("disabled", false, "end the user's sessions and suspend the tokens and keys; --disabled=false undoes it"),
	}
	return cli.SetupAPICommand(cmd, cobra.ExactArgs(1), func(ctx context.Context, c cli.Call) error {
		maps.DeleteFunc(change, func(name string, _ any) bool { return !f.Changed(name) })
		if len(change) == 0 {
			return cli.Usagef("nothing to change: give --role, --email, --owner or --disabled")
		}
		return c.Change(ctx, http.MethodPatch, userPath(c.Args[0]), change, "user "+c.Args[0]+" updated")
	})
}

func newUserRemove() *cobra.Command {
	cmd := &cobra.Command{Use: "remove NAME", Short: "Remove a user with all sessions, tokens, keys and rules", Example: "  metaq access user remove team-shop --yes"}
	yes := cli.YesFlag(cmd)
	cmd.Long = "First lists the bindings and dead-letter exchanges that the user has made. Those that a client has declared go on."
	return cli.SetupAPICommand(cmd, cobra.ExactArgs(1), func(ctx context.Context, c cli.Call) error {
		question := "remove user " + c.Args[0]
		if tellDependents(ctx, c, userPath(c.Args[0])) > 0 {
			question += ", and stop what needs its rights"
		}
		if err := cli.Confirm(cmd, *yes, question); err != nil {
			return err
		}
		return c.Change(ctx, http.MethodDelete, userPath(c.Args[0]), nil, "user removed; to be handed over: metaq application list --owner "+c.Args[0])
	})
}
