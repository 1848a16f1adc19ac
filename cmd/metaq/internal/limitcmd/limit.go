package limitcmd

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/units"
	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
	"github.com/metaqio/metaq/internal/usecases/limiting"
)

// New returns the command `metaq limit`.
func New() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{
		Use: "limit", Short: "Limit the rates of topics, groups and users, and see who is slowed",
		Example: "  metaq limit set topic clicks --messages 5000 --importance low\n  metaq limit slowed",
	})
	cmd.AddCommand(newList(), newSet(), newRemove(), newSlowed(), newDegradation(), newPin())
	return cmd
}

// checkKind refuses a first argument that is no kind.
func checkKind(count cobra.PositionalArgs) cobra.PositionalArgs {
	return cobra.MatchAll(count, func(_ *cobra.Command, args []string) (err error) {
		if len(args) > 0 {
			_, err = limiting.Change{}.Checked(args[0])
		}
		return err
	})
}

// filtered adds the arguments [KIND [NAME]] to the path of a list.
func filtered(path string, args []string) string {
	query := url.Values{}
	for i, name := range []string{"kind", "name"}[:len(args)] {
		query.Set(name, args[i])
	}
	return (&url.URL{Path: path, RawQuery: query.Encode()}).String()
}

func newList() *cobra.Command {
	cmd := &cobra.Command{Use: "list [KIND [NAME]]", Short: "List the limits of topics, groups and users", Example: "  metaq limit list\n  metaq limit list topic clicks"}
	return cli.SetupAPICommand(cmd, checkKind(cobra.MaximumNArgs(2)), func(ctx context.Context, c cli.Call) error {
		return cli.PrintList(ctx, c, filtered("/limits", c.Args), 0, header, func(l limiting.Limits) []any {
			if l.Warning != "" {
				cli.Warn(cmd, "group "+l.Name+": "+l.Warning)
			}
			return row(l)
		})
	})
}

var header = []any{"KIND", "NAME", "MESSAGES/S", "BYTES/S", "SIZE", "IMPORTANCE", "DISK BYTES/S"}

func row(l limiting.Limits) []any {
	if l.Shard != "" {
		l.Name += " on " + l.Shard
	}
	return []any{l.Kind, l.Name, cli.OrDash(l.MessagesText()), size(l.Bytes), size(l.Size), cli.OrDash(l.Importance), size(l.DiskBytes)}
}

func size(bytes int64) string {
	if bytes == 0 {
		return "-"
	}
	return units.FormatSize(bytes)
}

// none is the value of a flag that removes a limit.
const none = "none"

// limitFlags are the flags of set. With _ for -, each is also a field of the request.
var limitFlags = []struct{ name, attribute, usage string }{
	{"messages", limitconfig.Messages, "`COUNT` of messages a second, like 1000, or a minute or an hour, like 20/m and 100/h"},
	{"bytes", limitconfig.Bytes, "`SIZE` a second, like 10MiB"},
	{"size", limitconfig.Size, "of a topic: `SIZE` of the largest body, like 256KiB"},
	{"importance", limitconfig.Importance, "of a topic: `LEVEL` low, normal or high, which decides when an overloaded node paces it"},
	{"disk-bytes", diskbudget.Attribute, "of a group: `SIZE` a second that it may read from the disk of each node"},
}

func newSet() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set KIND NAME", Short: "Set limits of a topic, group or user; what is not given stays, and none removes a limit",
		Long: "Limits the sends to a topic, the reads of a group, or the sends and, separately, the reads of a user.\n" +
			"A rate is for the whole cluster. What is not given stays, and the value none removes a limit.\n" +
			"The limits of a group do not act on Kafka's consumers; that of their user does.",
		Example: "  metaq limit set topic clicks --messages 5000 --size 64KiB --importance low\n  metaq limit set group reports --bytes 20MiB\n" +
			"  metaq limit set group robot --messages 20/m\n  metaq limit set user crawler --messages none",
	}
	for _, f := range limitFlags {
		cmd.Flags().String(f.name, "", f.usage)
	}
	_ = cmd.RegisterFlagCompletionFunc("importance", cli.Keywords(limitconfig.Low, limitconfig.Normal, limitconfig.High, none).Complete) // the flag exists
	return cli.SetupAPICommand(cmd, checkKind(cobra.ExactArgs(2)), func(ctx context.Context, c cli.Call) error {
		change, request := limiting.Change{}, map[string]string{}
		for _, f := range limitFlags {
			flag := cmd.Flags().Lookup(f.name)
			value := flag.Value.String()
			switch {
			case !flag.Changed:
				continue
			case value == "": // as from a variable that is not set
				return cli.Usagef("--%s is empty: give a value, or none to remove the limit", f.name)
			case value == none:
				value = ""
			}
			change[f.attribute], request[strings.ReplaceAll(f.name, "-", "_")] = value, value
		}
		if len(change) == 0 {
			return cli.Usagef("nothing to set: give a limit, like --messages 1000 or --bytes 10MiB")
		}
		if _, err := change.Checked(c.Args[0]); err != nil {
			return cli.Usagef("%w", err)
		}
		var l limiting.Limits
		if err := c.Do(ctx, http.MethodPatch, cli.Path("limits", c.Args[0], c.Args[1]), request, &l); err != nil {
			return err
		}
		cli.Warn(cmd, l.Warning)
		return cli.Print(cmd, c.Format, l, cli.Grid{Header: header, Rows: [][]any{row(l)}})
	})
}

func newRemove() *cobra.Command {
	cmd := &cobra.Command{Use: "remove KIND NAME", Short: "Remove all limits of a topic, group or user, and a topic's importance", Example: "  metaq limit remove topic clicks"}
	return cli.SetupAPICommand(cmd, checkKind(cobra.ExactArgs(2)), func(ctx context.Context, c cli.Call) error {
		return c.Change(ctx, http.MethodDelete, cli.Path("limits", c.Args[0], c.Args[1]), nil, fmt.Sprintf("%s %s has no limits", c.Args[0], c.Args[1]))
	})
}
