package main

import (
	"net/url"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

func newOffset() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{
		Use:     "offset",
		Short:   "Show and change the offsets of a consumer group",
		Example: "  metaq offset show --group billing --topic orders\n  metaq offset reset --group billing --topic orders --to earliest --dry-run",
	})
	cmd.AddCommand(newOffsetShow(), newOffsetReset(), newOffsetSkip(), newOffsetClone(), newOffsetDelete())
	return cmd
}

// offsetFlags select the group or member whose offsets a command uses.
type offsetFlags struct{ group, topic, member string }

func addOffsetFlags(cmd *cobra.Command) *offsetFlags {
	f := &offsetFlags{}
	cmd.Flags().StringVarP(&f.group, "group", "g", "", "consumer `GROUP`")
	cmd.Flags().StringVarP(&f.topic, "topic", "t", "", "`TOPIC`")
	cmd.Flags().StringVar(&f.member, "member", "", "only the broadcast member with that client `ID`; delete also takes a subgroup, as subscription-HASH")
	return f
}

// whose returns the name under which the offsets are stored.
func (f *offsetFlags) whose() string {
	if f.member != "" {
		return admin.MemberOf(f.group, f.member)
	}
	return f.group
}

func (f *offsetFlags) check() error {
	if f.group == "" || f.topic == "" {
		return cli.Usagef("--group and --topic are needed")
	}
	return nil
}

// path is the API's path of the offsets.
func (f *offsetFlags) path() string {
	return cli.Path("groups", f.group, "offsets", f.topic) + "?member=" + url.QueryEscape(f.member)
}
