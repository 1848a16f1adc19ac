package accesscmd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/problem"
)

func newImport() *cobra.Command {
	cmd := &cobra.Command{
		Use: "import FILE", Short: "Take over the accounts of RocketMQ's plain_acl.yml",
		Long: "Makes a user with a key and rules of each account in a file of ACL 1.0, and says what each line became. Clients keep their credentials.\n" +
			"An account is imported whole or not at all. The command can be repeated; it removes no user, key or rule.",
		Example: "  metaq access import conf/plain_acl.yml --dry-run\n  metaq access import conf/plain_acl.yml",
	}
	dryRun := cli.DryRunFlag(cmd)
	return cli.SetupAPICommand(cmd, cobra.ExactArgs(1), func(ctx context.Context, c cli.Call) error {
		text, err := cli.ReadText(cmd, c.Args[0])
		if err != nil {
			return err
		}
		f, err := readACL(text)
		if err != nil {
			return fmt.Errorf("%s: %w", c.Args[0], err)
		}
		var me identity
		if err := c.Do(ctx, http.MethodGet, "/access", nil, &me); err != nil {
			return err
		}
		for i, a := range f.accounts {
			switch a.DryRun = *dryRun; {
			case a.hasFailed():
			case !me.Enabled && a.DryRun:
				a.lines[0].Result = "user " + strings.ToLower(a.Name) + ", after `metaq access init`"
			case !me.Enabled:
				return errors.New("this server has no users yet: make the first one with `metaq access init`, sign in, and import again")
			default:
				if err := importAccount(ctx, c, a); err != nil {
					return fmt.Errorf("account %d of %d, in line %d: %w", i+1, len(f.accounts), a.lines[0].Line, err)
				}
			}
		}
		return printImport(c, f, *dryRun)
	})
}

// importAccount records the result in the account's first line. It returns only errors that would recur with the next account.
func importAccount(ctx context.Context, c cli.Call, a *aclAccount) error {
	var result access.ImportResult
	err := c.Do(ctx, http.MethodPost, "/access/import", a.ImportedAccount, &result)
	if p, ok := errors.AsType[*problem.Problem](err); ok && (p.Status == http.StatusConflict || p.Code == "invalid-parameter") {
		a.fail(p.Cause)
		return nil
	}
	a.lines[0].Result = fmt.Sprintf("user %s, %s", strings.ToLower(a.Name), result.Outcome)
	for _, r := range result.Other {
		a.lines[0].Result += "; keeps a rule that is not in the file: " + r.String()
	}
	if result.Warning != "" {
		cli.Done(c.Cmd, "warning: %s: %s", strings.ToLower(a.Name), result.Warning)
	}
	return err
}

func printImport(c cli.Call, f *aclFile, dryRun bool) error {
	lines, g := f.report(), cli.Grid{Header: []any{"LINE", "ENTRY", "STATUS", "RESULT"}}
	var omitted, done int
	for _, l := range lines {
		g.Add(l.Line, cell(l.Entry), l.Status, oneLine(l.Result))
		if l.Status == leftOut {
			omitted++
		}
	}
	for _, a := range f.accounts {
		if !a.hasFailed() {
			done++
		}
	}
	if err := cli.Print(c.Cmd, c.Format, lines, g); err != nil {
		return err
	}
	summary := fmt.Sprintf("%d of %s imported, %s left out", done, cli.Counted(len(f.accounts), "account"), cli.Counted(omitted, "line"))
	if dryRun {
		summary = "dry run, nothing was changed: " + summary
	}
	if done < len(f.accounts) {
		return errors.New(summary + "; correct the lines that have failed, and import again")
	}
	cli.Done(c.Cmd, "%s", summary)
	return nil
}
