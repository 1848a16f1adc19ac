package accesscmd

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"github.com/jedib0t/go-pretty/v6/text"
	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
)

// NewAudit returns the command `metaq audit`. Without a subcommand it runs `metaq audit list`.
func NewAudit() *cobra.Command {
	cmd := newAuditList("audit", "audit")
	cmd.AddCommand(newAuditList("list", "audit list"))
	return cmd
}

func newAuditList(name, path string) *cobra.Command {
	cmd := &cobra.Command{
		Use: name + " [KIND [NAME]]", Short: "List who changed what, newest first",
		Long: "Lists changes. KIND is topic, group, setting, user, key, rule, token, application, environment and so on.\n" +
			"--id shows one change with its whole state before and after, which is what undoing it needs.",
		Example: fmt.Sprintf("  metaq %[1]s topic orders\n  metaq %[1]s --user team-shop --output json", path),
	}
	user, limit := cmd.Flags().String("user", "", "only changes by this `USER`"), cmd.Flags().Int("limit", 50, "how many at most; 0: all")
	class := cmd.Flags().String("class", "", "only this `CLASS` of events: changes, reads (of bodies) or routine (of clients)")
	id := cmd.Flags().String("id", "", "show only the change with this `ID`, in full")
	return cli.SetupAPICommand(cmd, cobra.MaximumNArgs(2), func(ctx context.Context, c cli.Call) error {
		if *id != "" {
			return showChange(ctx, c, *id)
		}
		if *limit < 0 {
			return cli.Usagef("--limit must not be negative")
		}
		args := append(c.Args, "", "")
		q := url.Values{"kind": args[:1], "name": args[1:2], "user": {*user}}
		if *class != "" {
			q.Set("class", *class)
		}
		return cli.PrintList(ctx, c, "/audit?"+q.Encode(), *limit, []any{"TIME", "USER", "FROM", "ACTION", "KIND", "NAME", "CHANGE", "ID"}, func(e audit.Event) []any {
			return []any{cli.Moment(e.Time.UnixMilli()), cli.OrDash(e.User), cli.OrDash(e.Address), e.Action, e.Kind, cell(e.ShownName()), cell(difference(e.Before, e.After)), e.ID}
		})
	})
}

// showChange prints one change without shortening it.
func showChange(ctx context.Context, c cli.Call, id string) error {
	var e audit.Event
	if err := c.Do(ctx, http.MethodGet, "/audit/"+url.PathEscape(id), nil, &e); err != nil {
		return err
	}
	if e.Cut {
		cli.Done(c.Cmd, "the state was large, and only its beginning is still kept")
	}
	if c.Format != cli.FormatTable {
		return cli.Print(c.Cmd, c.Format, e, cli.Grid{})
	}
	for _, line := range [][2]string{
		{"time", cli.Moment(e.Time.UnixMilli()).String()}, {"user", e.User}, {"from", e.Address}, {"shard", e.Shard}, {"change", e.Action + " " + e.Kind + " " + e.ShownName()},
		{"before", e.Before}, {"masked", e.Personal}, {"after", e.After},
	} {
		if line[1] != "" {
			fmt.Fprintf(c.Cmd.OutOrStdout(), "%-7s %s\n", line[0], cli.Escape(line[1]))
		}
	}
	return nil
}

// difference names the fields in which two JSON objects differ, and shows other values as they are.
func difference(before, after string) string {
	var old, now map[string]json.RawMessage
	if before == "" || after == "" {
		return before + after
	}
	if json.Unmarshal([]byte(before), &old) != nil || json.Unmarshal([]byte(after), &now) != nil {
		return before + " → " + after
	}
	fields := slices.AppendSeq(slices.Collect(maps.Keys(old)), maps.Keys(now))
	slices.Sort(fields)
	var parts []string
	for _, name := range slices.Compact(fields) {
		if a, b := string(old[name]), string(now[name]); a != b {
			parts = append(parts, fmt.Sprintf("%s: %s → %s", name, cli.OrDash(a), cli.OrDash(b)))
		}
	}
	return strings.Join(parts, ", ")
}

// cell shortens untrusted text for a table, and removes characters that could control the terminal.
func cell(s string) string { return text.Snip(oneLine(s), 100, "…") }

// oneLine replaces control characters by spaces.
func oneLine(s string) string { return strings.Join(strings.FieldsFunc(s, unicode.IsControl), " ") }
