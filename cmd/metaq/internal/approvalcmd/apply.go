package approvalcmd

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/usecases/approval"
)

// NewApply returns the command `metaq apply`.
func NewApply() *cobra.Command {
	cmd := &cobra.Command{
		Use: "apply KIND NAME", Short: "Apply for a topic, a consumer group, a producer group or a subscription",
		Long: "Applies for a topic, a group (of consumers), a producer (group) or a subscription (TOPIC@GROUP), or changes your application.\n" +
			"The environment's rules approve it at once, leave it to a reviewer, or refuse it and say what would pass. Only a refusal makes the command fail.\n" +
			"The owner's services may use what is approved.",
		Example: "  metaq apply topic shop-orders --purpose 'Orders from the web shop' --rate 200\n" +
			"  metaq apply group shop-caches --purpose 'Invalidate caches' --rate 200 --broadcast --members 40\n" +
			"  metaq apply subscription shop-orders@billing --purpose 'Bill the orders' --rate 200",
	}
	var r approval.Request
	f := cmd.Flags()
	f.StringVar(&r.Owner, "owner", "", "`USER` who answers for it, and gets its rights and alarms (default: you)")
	f.StringVar(&r.Purpose, "purpose", "", "what it is for (required)")
	f.Int64Var(&r.Rate, "rate", 0, "expected messages a second (required)")
	cli.SizeVar(f, &r.MessageBytes, "message-bytes", 0, "expected size of a message (default 1024)")
	f.Int64Var(&r.Members, "members", 0, "expected number of clients (default 1)")
	f.Int64Var(&r.Queues, "queues", 0, "queues of the topic on each shard (default: the server's)")
	cli.DurationInVar(f, &r.RetentionHours, "retention-hours", 0, time.Hour, "how long the topic keeps messages (default: the server's)")
	f.BoolVar(&r.Broadcast, "broadcast", false, "each member of the group gets every message; needs --members")
	adopt := f.Bool("adopt", false, "it exists already, and keeps its configuration")
	return cli.SetupAPICommand(cmd, kindAnd(1), func(ctx context.Context, c cli.Call) error {
		if r.Purpose == "" || r.Rate == 0 {
			return cli.Usagef("an application needs --purpose and --rate (messages a second); see metaq apply --help")
		}
		r.Kind, r.Name = approval.Kind(c.Args[0]), c.Args[1]
		if *adopt {
			return show(ctx, c, http.MethodPost, "/applications/adopt", r)
		}
		return show(ctx, c, http.MethodPost, "/applications", r)
	})
}

// NewApprove returns the command `metaq approve`.
func NewApprove() *cobra.Command {
	cmd := &cobra.Command{
		Use: "approve [KIND NAME]", Short: "Approve or reject an application, or list those that wait",
		Long: "Decides on the version of an application that you have seen. On a terminal, the command shows the application and asks.\n" +
			"Elsewhere, --if-version names the version that `metaq approve` or `metaq application show` has printed.\n" +
			"Without it, an application that was changed while it waited is not approved.",
		Example: "  metaq approve\n  metaq approve group shop-caches --if-version 5b1d3c0a7e9f2d44\n  metaq approve topic logs --reject --comment 'Use the log cluster'",
	}
	var v approval.Verdict
	reject, yes := cmd.Flags().Bool("reject", false, "turn it down"), cli.YesFlag(cmd)
	cmd.Flags().StringVar(&v.Comment, "comment", "", "for the applicant")
	cmd.Flags().StringVar(&v.Version, "if-version", "", "decide only if the application still has this `VERSION`")
	args := func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 && !*reject {
			return nil
		}
		return kindAnd(1)(cmd, args)
	}
	return cli.SetupAPICommand(cmd, args, func(ctx context.Context, c cli.Call) error {
		if len(c.Args) == 0 {
			return list(ctx, c, url.Values{"state": {string(approval.Pending)}})
		}
		if cmd.Flags().Changed("if-version") && v.Version == "" {
			return cli.Usagef("--if-version is empty: `metaq application show` prints the version")
		}
		verb := "approve"
		if *reject {
			verb = "reject"
		}
		if v.Version == "" && !*yes && cli.CanConfirm(cmd, false, verb) == nil {
			var err error
			if v.Version, err = confirmDecision(ctx, c, verb); err != nil {
				return err
			}
		}
		return show(ctx, c, http.MethodPost, pathOf(c.Args)+"/"+verb, v)
	})
}

// confirmDecision shows an application, asks the reviewer, and returns the version that it has shown.
func confirmDecision(ctx context.Context, c cli.Call, verb string) (version string, err error) {
	var a approval.Application
	if err := c.Do(ctx, http.MethodGet, pathOf(c.Args), nil, &a); err != nil || !a.AwaitsReview() { // the server says why nothing can be decided
		return a.Version, err
	}
	cli.Done(c.Cmd, "%s %s of %s: %s", a.Kind, a.Name, a.Owner, a.Purpose)
	describeReview(c, &a)
	return a.Version, cli.Confirm(c.Cmd, false, verb+" it")
}
