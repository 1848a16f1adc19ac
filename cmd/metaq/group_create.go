package main

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/cmd/metaq/internal/fallback"
	brokeradmin "github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// groupFlags are the flags by which a group is configured.
type groupFlags struct {
	cmd        *cobra.Command
	broker     string
	config     admin.GroupConfig
	attributes []string
}

func addGroupFlags(cmd *cobra.Command) *groupFlags {
	d := admin.DefaultGroup()
	f := &groupFlags{cmd: cmd}
	flags := cmd.Flags()
	flags.StringVar(&f.broker, "broker", "", "only on the broker of that `NAME`, instead of on all")
	flags.BoolVar(&f.config.ConsumeEnable, "consume", d.ConsumeEnable, "members may consume")
	flags.BoolVar(&f.config.BroadcastEnable, "broadcast", d.BroadcastEnable, "members may consume in broadcast mode")
	flags.BoolVar(&f.config.FromMinEnable, "from-min", d.FromMinEnable, "a new group may begin with the oldest messages")
	flags.BoolVar(&f.config.Orderly, "orderly", d.Orderly, "a FIFO group: gRPC consumers get each message group in order")
	flags.BoolVar(&f.config.NotifyChanges, "notify", d.NotifyChanges, "members are told when others come and go")
	flags.Int32Var(&f.config.RetryMaxTimes, "retry-max", d.RetryMaxTimes, "how often a message is retried before it goes to the dead letters")
	flags.Int32Var(&f.config.RetryQueues, "retry-queues", d.RetryQueues, "queues of the retry topic")
	cli.DurationInVar(flags, &f.config.TimeoutMinutes, "consume-timeout", d.TimeoutMinutes, time.Minute, "minutes, or a time like 2h, after which a message counts as not consumed")
	flags.StringArrayVar(&f.attributes, "attribute", nil, "`NAME=VALUE`, for example broadcast.progress=server; an empty value removes it; may be given more than once")
	return f
}

// change returns the change of the group's configuration that the flags request.
func (f *groupFlags) change() (manage.GroupChange, error) {
	cmd, c := f.cmd, &f.config
	if c.RetryQueues < 0 || c.RetryMaxTimes < -1 || c.TimeoutMinutes < 1 {
		return manage.GroupChange{}, cli.Usagef("--retry-queues must not be negative, --retry-max not below -1 and --consume-timeout at least 1")
	}
	attributes, err := parseAttributes(f.attributes)
	return manage.GroupChange{
		Consume: given(cmd, "consume", c.ConsumeEnable), Broadcast: given(cmd, "broadcast", c.BroadcastEnable), FromMin: given(cmd, "from-min", c.FromMinEnable),
		Orderly: given(cmd, "orderly", c.Orderly), Notify: given(cmd, "notify", c.NotifyChanges), RetryMax: given(cmd, "retry-max", c.RetryMaxTimes),
		RetryQueues: given(cmd, "retry-queues", c.RetryQueues), TimeoutMinutes: given(cmd, "consume-timeout", c.TimeoutMinutes), Attributes: attributes,
	}, err
}

// checkAttributes refuses a misspelt attribute. The server stores any other unknown attribute, so users can add their own metadata.
func (f *groupFlags) checkAttributes() error {
	known := []string{diskbudget.Attribute}
	for _, a := range brokeradmin.GroupAttributes() {
		known = append(known, a.Name)
	}
	for _, a := range f.attributes {
		switch name, value, _ := strings.Cut(a, "="); {
		case value == "" || slices.Contains(known, name):
		case nearHint(name, known) != "":
			return cli.Usagef("a group has no attribute %.100q%s; `metaq help attributes` lists them", name, nearHint(name, known))
		default:
			cli.Done(f.cmd, "warning: the attribute %.100q has no effect; `metaq help attributes` lists those that have one", name)
		}
	}
	return nil
}

// storeGroup has the server create or change a group.
func (f *groupFlags) storeGroup(ctx context.Context, api *cli.UseCases, method, path string, body any) error {
	if err := f.checkAttributes(); err != nil {
		return err
	}
	var stored manage.GroupConfig
	err := api.Do(ctx, method, path, body, &stored)
	cli.Warn(f.cmd, stored.Warnings...)
	if err == nil && f.broker != "" && len(api.Shards) > 1 {
		cli.Done(f.cmd, "note: the configuration of a group applies to all shards; its offsets belong to each shard")
	}
	return err
}

func newGroupCreate() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "create GROUP",
		Short:   "Create a consumer group",
		Example: "  metaq group create billing --retry-max 5\n  metaq group create audit --orderly\n  metaq group create caches --attribute broadcast.progress=server",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	server, flags := cli.AdminFlags(cmd), addGroupFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		name := args[0]
		change, err := flags.change()
		if err != nil {
			return err
		}
		return server.RunOn(cmd, flags.broker, func(ctx context.Context, c *admin.Client, api *cli.UseCases) error {
			if api != nil {
				err = flags.storeGroup(ctx, api, http.MethodPost, "/groups", manage.NewGroup{Name: name, GroupChange: change})
			} else {
				err = fallback.CreateGroup(ctx, c, name, flags.broker, change)
			}
			if err != nil {
				return err
			}
			cli.Done(cmd, "group %s created", name)
			printStoredName(cmd, cli.KindGroup, name)
			return nil
		})
	}
	return cmd
}
