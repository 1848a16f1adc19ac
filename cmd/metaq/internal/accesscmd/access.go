package accesscmd

import (
	"context"
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/usecases/access"
)

// New returns the command `metaq access`.
func New() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{
		Use: "access", Short: "Manage users, keys, rules and API tokens",
		Example: "  metaq access init\n  metaq login admin\n  metaq access user add team-shop --role developer",
	})
	cmd.AddCommand(newInit(), newLogin(), newLogout(), newPassword(), newRecover(), newToken(), newUser(), newWhoami())
	cmd.AddCommand(newClients(), newDenied(), newDisable(), newEnable(), newImport(), newKey(), newRule(), newWhy())
	return cmd
}

const afterInit = `From now on people sign in: metaq login %s
Until authentication is required ("metaq access enable"), the classic protocol accepts administration without a login, but only from loopback and classic-admin-from.
Sending and consuming stay open until then to every classic client that can reach the server; over HTTP they need a token or key.`

func newInit() *cobra.Command {
	return cli.SetupAPICommand(&cobra.Command{
		Use: "init [NAME]", Short: "Make the first administrator, and print the password once", Example: "  metaq access init",
		Long: "Makes the first administrator (default: admin). Run it on the server's machine, over loopback.\n\n" + fmt.Sprintf(afterInit, "NAME"),
	}, cobra.MaximumNArgs(1), func(ctx context.Context, c cli.Call) error {
		return makeAdministrator(ctx, c, "/access/init", map[string]string{"name": append(c.Args, "admin")[0]})
	})
}

func newRecover() *cobra.Command {
	return cli.SetupAPICommand(&cobra.Command{
		Use: "recover DIR [NAME]", Short: "Let a locked-out administrator back in", Example: "  metaq access recover /var/lib/metaq",
		Long: "Makes NAME (default: admin) an administrator with a new password, and ends that user's sessions, tokens and keys. The server keeps running.\n" +
			"In place of a login it needs write access to the server's data folder DIR; in a cluster, to that of the node which leads the control shard.",
	}, cobra.RangeArgs(1, 2), func(ctx context.Context, c cli.Call) error {
		if _, err := daemon.ReadNode(c.Args[0]); err != nil {
			return fmt.Errorf("read the data folder: %w", err)
		}
		proof, withdraw, err := access.Prove(c.Args[0])
		if err != nil {
			return err
		}
		defer withdraw()
		return makeAdministrator(ctx, c, "/access/recover", map[string]string{"name": append(c.Args, "admin")[1], "proof": proof})
	})
}

func makeAdministrator(ctx context.Context, c cli.Call, path string, in map[string]string) error {
	c.DropCredential()
	if err := postForSecret(ctx, c, path, in, "password", in["name"]+" is an administrator"); err != nil {
		return err
	}
	cli.DoneLines(c.Cmd, fmt.Sprintf(afterInit, cli.Escape(in["name"])))
	return nil
}

func newLogin() *cobra.Command {
	return cli.SetupAPICommand(&cobra.Command{
		Use: "login NAME", Short: "Sign in for 12 hours, and print the secret for $METAQ_TOKEN", Example: "  export METAQ_TOKEN=$(metaq access login team-shop)",
		Long: "Signs in for 12 hours. It asks for the password on a terminal, and otherwise reads it from standard input.",
	}, cobra.ExactArgs(1), func(ctx context.Context, c cli.Call) error {
		password, err := newPrompter(c.Cmd).ask(ctx, "password")
		if err != nil {
			return err
		}
		c.DropCredential()
		return postForSecret(ctx, c, "/access/session", map[string]string{"name": c.Args[0], "password": password}, "secret", "signed in")
	})
}

func newLogout() *cobra.Command {
	cmd := &cobra.Command{Use: "logout [NAME]", Short: "End this session or, with a name, all sessions of that user", Example: "  metaq access logout\n  metaq access logout team-shop"}
	return cli.SetupAPICommand(cmd, cobra.MaximumNArgs(1), func(ctx context.Context, c cli.Call) error {
		if len(c.Args) > 0 {
			return c.Change(ctx, http.MethodDelete, userPath(c.Args[0])+"/sessions", nil, c.Args[0]+" is signed out everywhere; API tokens stay valid")
		}
		return c.Change(ctx, http.MethodDelete, "/access/session", nil, "signed out; API tokens stay valid")
	})
}

type identity struct {
	Enabled bool   `json:"enabled"`
	User    string `json:"user"`
	Role    string `json:"role"`
}

func newWhoami() *cobra.Command {
	cmd := &cobra.Command{Use: "whoami", Short: "Show your name and role", Example: "  metaq access whoami"}
	return cli.SetupAPICommand(cmd, cobra.NoArgs, func(ctx context.Context, c cli.Call) error {
		var me identity
		if err := c.Do(ctx, http.MethodGet, "/access", nil, &me); err != nil {
			return err
		}
		return cli.Print(cmd, c.Format, me, cli.Grid{Header: []any{"USER", "ROLE", "SERVER HAS USERS"}, Rows: [][]any{{cli.OrDash(me.User), cli.OrDash(me.Role), me.Enabled}}})
	})
}

func userPath(name string) string { return "/users/" + url.PathEscape(name) }

// postForSecret makes a request, and prints a field of the answer alone on stdout, so that a script can take it.
func postForSecret(ctx context.Context, c cli.Call, path string, in any, field, done string) error {
	var out map[string]any
	if err := c.Do(ctx, http.MethodPost, path, in, &out); err != nil {
		return err
	}
	if out[field] == nil {
		cli.Done(c.Cmd, "%s", done)
		return nil
	}
	cli.Done(c.Cmd, "%s; the %s is shown only this once", done, field)
	return printSecret(c, out, out[field])
}

// printSecret prints the secret alone or, as JSON, the whole answer.
func printSecret(c cli.Call, answer, secret any) error {
	if c.Format == cli.FormatJSON {
		return cli.Print(c.Cmd, c.Format, answer, cli.Grid{})
	}
	_, err := fmt.Fprintln(c.Cmd.OutOrStdout(), secret)
	return err
}
