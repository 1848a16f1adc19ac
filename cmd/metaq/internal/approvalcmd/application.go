package approvalcmd

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/usecases/approval"
)

// NewApplication returns the command `metaq application`.
func NewApplication() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{
		Use: "application", Short: "List, renew, hand over and end applications",
		Example: "  metaq application list --owner team-shop\n  metaq application transfer topic shop-orders team-pay",
	})
	end := newStep("end", "End or withdraw an application; nothing is deleted", http.MethodPost, "/end")
	yes := cli.YesFlag(end)
	end.PreRunE = func(_ *cobra.Command, args []string) error {
		return cli.Confirm(end, *yes, "end the application for "+strings.Join(args, " ")+", which takes its rights away; a controlled environment then refuses it and a trial lets it expire")
	}
	cmd.AddCommand(end, newList(), newStep("renew", "Begin a new term", http.MethodPost, "/renew"), newStep("show", "Show an application", http.MethodGet, ""),
		newTransfer(), newUnowned())
	return cmd
}

func newStep(name, short, method, suffix string) *cobra.Command {
	cmd := &cobra.Command{Use: name + " KIND NAME", Short: short, Example: "  metaq application " + name + " topic shop-orders"}
	return cli.SetupAPICommand(cmd, kindAnd(1), func(ctx context.Context, c cli.Call) error { return show(ctx, c, method, pathOf(c.Args)+suffix, nil) })
}

func newTransfer() *cobra.Command {
	cmd := &cobra.Command{Use: "transfer KIND NAME OWNER", Short: "Hand an application over", Example: "  metaq application transfer topic shop-orders team-pay"}
	return cli.SetupAPICommand(cmd, kindAnd(2), func(ctx context.Context, c cli.Call) error {
		return show(ctx, c, http.MethodPost, pathOf(c.Args)+"/transfer", map[string]string{"owner": c.Args[2]})
	})
}

func newList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List applications", Example: "  metaq application list --state approved --owner team-shop"}
	f := cmd.Flags()
	kind, state := f.String("kind", "", "only topic, group, producer or subscription"), f.String("state", "", "only pending, approved, rejected or ended")
	owner := f.String("owner", "", "only those of this `USER`")
	return cli.SetupAPICommand(cmd, cobra.NoArgs, func(ctx context.Context, c cli.Call) error {
		return list(ctx, c, url.Values{"kind": {*kind}, "state": {*state}, "owner": {*owner}})
	})
}

func newUnowned() *cobra.Command {
	cmd := &cobra.Command{Use: "unowned", Short: "List what can be adopted, and when it expires", Example: "  metaq application unowned"}
	return cli.SetupAPICommand(cmd, cobra.NoArgs, func(ctx context.Context, c cli.Call) error {
		return cli.PrintList(ctx, c, "/applications/unowned?limit=1000", 0, []any{"KIND", "NAME", "EXPIRES"}, func(r approval.Resource) []any {
			return []any{r.Kind, r.Name, date(r.Expires)}
		})
	})
}

// kindAnd accepts a kind and so many more arguments.
func kindAnd(more int) cobra.PositionalArgs {
	return cobra.MatchAll(cobra.ExactArgs(1+more), func(_ *cobra.Command, args []string) error {
		switch approval.Kind(args[0]) {
		case approval.Topic, approval.Group, approval.Producer, approval.Subscription:
			return nil
		}
		return fmt.Errorf("KIND is topic, group (of consumers), producer or subscription, not %q", args[0])
	})
}

func pathOf(args []string) string { return "/applications/" + args[0] + "/" + url.PathEscape(args[1]) }

var header = []any{"KIND", "NAME", "STATE", "OWNER", "RATE", "BYTES", "MEMBERS", "EXPIRES", "REVIEW FOR", "PURPOSE", "DELIVERIES/S", "VERSION"}

func row(a approval.Application) []any {
	var rules []string
	for _, f := range a.Findings {
		rules = append(rules, f.Rule)
	}
	if a.AwaitsRights() {
		rules = append(rules, "withheld rights")
	}
	return []any{
		a.Kind, a.Name, a.State, a.Owner, a.Rate, a.MessageBytes, a.Members, date(a.Expires), cli.OrDash(strings.Join(rules, ", ")), a.Purpose,
		int64(a.Request.Cost().Deliveries), cli.OrDash(a.Version),
	}
}

func date(t time.Time) any {
	if t.IsZero() {
		return "never"
	}
	return cli.Day(t)
}

func list(ctx context.Context, c cli.Call, q url.Values) error {
	return cli.PrintList(ctx, c, "/applications?"+q.Encode(), 0, header, row)
}

// show makes a request, and prints the application that results.
func show(ctx context.Context, c cli.Call, method, path string, in any) error {
	var a approval.Application
	if err := c.Do(ctx, method, path, in, &a); err != nil {
		return err
	}
	err := cli.Print(c.Cmd, c.Format, a, cli.Grid{Header: header, Rows: [][]any{row(a)}})
	if a.Comment != "" {
		cli.Done(c.Cmd, "the reviewer says: %s", a.Comment)
	}
	for _, u := range a.Usage {
		cli.Done(c.Cmd, "%s: %d approved, %.0f measured", u.Field, u.Declared, u.Measured)
	}
	approve := fmt.Sprintf("metaq approve %s %s", a.Kind, cli.ShellWord(names.Shown(string(a.Kind), a.Name)))
	if a.Version != "" { // an older server has none
		approve += " --if-version " + a.Version
	}
	if a.AwaitsRights() {
		cli.Done(c.Cmd, "once authentication is required, the owner's services need an operator's approval to use it: %s", approve)
	}
	if a.State == approval.Pending {
		describeReview(c, &a)
		cli.Done(c.Cmd, "it waits for an operator: %s", approve)
	}
	return err
}

// describeReview says what a reviewer has to know: the request with its cost, what has changed, and what the rules have found.
func describeReview(c cli.Call, a *approval.Application) {
	cost := a.Request.Cost()
	request := fmt.Sprintf("rate %d, message_bytes %d, members %d", a.Rate, a.MessageBytes, a.Members)
	switch a.Kind {
	case approval.Topic:
		request += fmt.Sprintf(", queues %d, retention_hours %d (0: as it is, or the default)", a.Queues, a.RetentionHours)
	case approval.Group:
		request += fmt.Sprintf(", broadcast %t", a.Broadcast)
	}
	cli.Done(c.Cmd, "request: %s", request)
	cli.Done(c.Cmd, "cost: %.0f deliveries and %.1f MiB a second", cost.Deliveries, cost.Bytes/(1<<20))
	if a.Cost.LogBytes > 0 {
		cli.Done(c.Cmd, "retention: bodies of %.1f GiB on each replica and %.1f GiB in the archive, before compression", a.Cost.LogBytes/(1<<30), a.Cost.ArchiveBytes/(1<<30))
	}
	if list := a.DifferencesFrom(a.Superseded); len(list) > 0 {
		cli.Done(c.Cmd, "changed while it waited: %s", approval.DescribeDifferences(list))
	}
	if list := a.DifferencesFrom(a.Previous); len(list) > 0 {
		cli.Done(c.Cmd, "changes to what is approved: %s", approval.DescribeDifferences(list))
	}
	for _, f := range a.Findings {
		cli.Done(c.Cmd, "%v", f)
	}
}
