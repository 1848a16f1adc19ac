package alarmcmd

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/units"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/alarm"
)

func newRule() *cobra.Command {
	header := []any{"KIND", "SUBJECT", "ABOVE", "FOR", "SEVERITY", "DISABLED", "DEFAULT"}
	return parent("rule", "Decide when alarms fire",
		list(leaf("list", "List the rules in force", "rule list", 0), "/alarm-rules", nil, header, func(r alarm.Rule) []any {
			return []any{r.Kind, subjectCell(r.Kind, r.Subject), threshold(r), time.Duration(r.ForSeconds) * time.Second, r.Severity, r.Disabled, r.Default}
		}), newRuleSet(), newRuleReset())
}

func threshold(r alarm.Rule) string {
	if unit := unitOf(r.Kind); unit != "" {
		return strconv.FormatFloat(r.Threshold, 'f', -1, 64) + " " + unit
	}
	return "-"
}

func unitOf(kind alarm.Kind) string {
	for _, k := range alarm.Kinds() {
		if k.Kind == kind {
			return k.Unit
		}
	}
	return ""
}

func newRuleSet() *cobra.Command {
	cmd := leaf("set KIND", "Add or change a rule; what is not given stays", "rule set lag --subject billing --above 1000 --for 10m", 1)
	flags, subject := cmd.Flags(), subjectFlag(cmd)
	above, wait := flags.String("above", "", "`THRESHOLD` in the unit that rule list shows; for seconds and bytes also like 10m or 1GiB"), new(time.Duration)
	cli.DurationVar(flags, wait, "for", 0, "how long it must be exceeded")
	severity, disabled := flags.String("severity", "", "warning or critical"), flags.Bool("disabled", false, "never fire")
	return remote(cmd, func(ctx context.Context, c *apiclient.Client, args []string) error {
		rules, err := apiclient.All[alarm.Rule](ctx, c, "/alarm-rules", 0)
		if err != nil {
			return err
		}
		r := alarm.Rule{Kind: alarm.Kind(args[0])}
		for _, old := range rules { // the one for all subjects comes first
			if old.Kind == r.Kind && (old.Subject == "" || subjectCell(r.Kind, old.Subject) == subjectCell(r.Kind, *subject)) {
				r = old
			}
		}
		r.Subject, r.Default = *subject, false
		if flags.Changed("above") {
			if r.Threshold, err = units.ParseQuantity(*above, unitOf(r.Kind)); err != nil {
				return cli.Usagef("--above: %w", err)
			}
		}
		if flags.Changed("for") {
			r.ForSeconds = int(wait.Seconds())
		}
		if flags.Changed("severity") {
			r.Severity = *severity
		}
		if flags.Changed("disabled") {
			r.Disabled = *disabled
		}
		if err := c.Do(ctx, http.MethodPost, "/alarm-rules", r, nil); err != nil {
			return err
		}
		cli.Done(cmd, "rule for %s set", r.Kind)
		return nil
	})
}

func newRuleReset() *cobra.Command {
	cmd := leaf("reset KIND", "Remove a rule, or restore the default", "rule reset lag --subject billing", 1)
	subject := subjectFlag(cmd)
	return remote(cmd, func(ctx context.Context, c *apiclient.Client, args []string) error {
		if err := c.Do(ctx, http.MethodDelete, "/alarm-rules/"+url.PathEscape(args[0])+"?subject="+url.QueryEscape(*subject), nil, nil); err != nil {
			return err
		}
		cli.Done(cmd, "rule for %s reset", args[0])
		return nil
	})
}
