package accesscmd

import (
	"context"
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/usecases/access"
)

func newKey() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{Use: "key", Short: "Create, list and revoke the access keys of clients", Example: "  metaq access key list"})
	cmd.AddCommand(newKeyCreate(), newKeyList(), newKeyRevoke())
	return cmd
}

func newKeyCreate() *cobra.Command {
	cmd := &cobra.Command{
		Use: "create USER", Short: "Create a key, and print its secret once", Example: "  metaq access key create shop\n  metaq access key create shop --secret-stdin",
		Long: "Creates a key. Clients give the user's name as their access key, with this secret. A user has up to two keys, so that one can replace the other.",
	}
	secret := secretFlag(cmd)
	return cli.SetupAPICommand(cmd, cobra.ExactArgs(1), func(ctx context.Context, c cli.Call) error {
		given, err := secret(ctx)
		if err != nil {
			return err
		}
		return postForKey(ctx, c, userPath(c.Args[0])+"/keys", map[string]string{"secret": given})
	})
}

// secretFlag gives a command --secret-stdin. The result reads the secret, which is empty without the flag.
func secretFlag(cmd *cobra.Command) func(context.Context) (string, error) {
	given := cmd.Flags().Bool("secret-stdin", false, "take a secret that clients have already from standard input, in place of a generated one")
	return func(ctx context.Context) (string, error) {
		if !*given {
			return "", nil
		}
		return newPrompter(cmd).askTwice(ctx, "secret")
	}
}

// postForKey makes a request that creates a key, and prints a generated secret alone on stdout.
func postForKey(ctx context.Context, c cli.Call, path string, in any) error {
	var k access.CreatedKey
	if err := c.Do(ctx, http.MethodPost, path, in, &k); err != nil {
		return err
	}
	done := fmt.Sprintf("key %s created; the access key is %s", k.ID, k.User)
	if k.Secret != "" {
		done += ", and the secret is shown only this once"
	}
	cli.Done(c.Cmd, "%s", done)
	if k.Warning != "" {
		cli.Done(c.Cmd, "warning: %s", k.Warning)
	}
	if k.Secret == "" && c.Format != cli.FormatJSON {
		return nil
	}
	return printSecret(c, k, k.Secret)
}

// userFilter is the query that limits a list to the user in the arguments, if there is one.
func userFilter(args []string) string {
	return "?" + url.Values{"user": {append(args, "")[0]}}.Encode()
}

func newKeyList() *cobra.Command {
	cmd := &cobra.Command{Use: "list [USER]", Short: "List keys, without their secrets", Example: "  metaq access key list shop"}
	return cli.SetupAPICommand(cmd, cobra.MaximumNArgs(1), func(ctx context.Context, c cli.Call) error {
		return cli.PrintList(ctx, c, "/keys"+userFilter(c.Args), 0, []any{"USER", "ID", "CREATED"}, func(k access.Key) []any {
			return []any{k.User, k.ID, cli.Moment(k.Created.UnixMilli())}
		})
	})
}

func newKeyRevoke() *cobra.Command {
	cmd := &cobra.Command{
		Use: "revoke USER ID", Short: "Revoke a key", Example: "  metaq access key revoke shop k3tq7mzp",
		Long: "Revokes a key, also on open connections. `metaq access clients USER` shows who still uses it.",
	}
	return cli.SetupAPICommand(cmd, cobra.ExactArgs(2), func(ctx context.Context, c cli.Call) error {
		return c.Change(ctx, http.MethodDelete, cli.Path("users", c.Args[0], "keys", c.Args[1]), nil, "key revoked")
	})
}
