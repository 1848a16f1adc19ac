package exportcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/compress"
	"github.com/metaqio/metaq/internal/base/objectstore"
	"github.com/metaqio/metaq/internal/tools/export"
	"github.com/metaqio/metaq/internal/tools/export/table"
	"github.com/metaqio/metaq/message"
)

// New returns the command `metaq export`, with the subcommand for RocketMQ.
func New(rocketmq *cobra.Command) *cobra.Command {
	cmd := cli.Parent(&cobra.Command{
		Use: "export", Short: "Copy messages into files for offline analysis, or to RocketMQ",
		Example: "  metaq export parquet --topic orders --to ./orders\n  metaq export rocketmq --to new-ns:9876 --dry-run",
	})
	cmd.AddCommand(newParquet(), rocketmq)
	return cmd
}

type parquetFlags struct {
	export.Options
	to, from, until, bodies string
	follow                  bool
	interval                time.Duration
}

func newParquet() *cobra.Command {
	cmd := &cobra.Command{
		Use: "parquet", Short: "Write a topic's messages as Parquet files, exactly once",
		Long: "Writes date=DAY/hour=HOUR/SHARD-NUMBER.parquet, by store time in UTC, and _SUCCESS when an hour is complete.\n" +
			"A later run into the same place goes on where the last one has stopped, also after a crash.\n" +
			"The keys of a bucket are in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. `metaq message send --from-parquet` replays the files.",
		Example: "  metaq export parquet --topic orders --to ./orders --from 2026-11-30T00:00:00Z --until 2026-12-01T00:00:00Z\n" +
			"  metaq export parquet --topic orders --to s3://lake/orders --follow --filter 'paid || refunded'",
		Args: cli.Args(cobra.NoArgs),
	}
	server, format, f, flags := cli.RemoteFlags(cmd), cli.OutputFlag(cmd), new(parquetFlags), cmd.Flags()
	flags.StringVarP(&f.Topic, "topic", "t", "", "`TOPIC`")
	flags.StringVar(&f.to, "to", "", "the `LOCATION` of this topic's files: a folder, s3://BUCKET/PREFIX or https://HOST/BUCKET/PREFIX")
	flags.StringVar(&f.from, "from", "", "the first run begins at this `TIME`: a date, or how long ago; default: with the oldest message")
	flags.StringVar(&f.until, "until", "", "end before this `TIME`")
	flags.StringVar(&f.Filter, "filter", "", "`EXPRESSION`: tags that are joined by ||, or a SQL92 condition")
	flags.BoolVar(&f.follow, "follow", false, "go on with new messages, as a consumer group")
	flags.StringVarP(&f.Group, "group", "g", "", "the consumer `GROUP` whose offsets show the progress; with --follow, export-TOPIC by default")
	cli.DurationVar(flags, &f.interval, "interval", time.Minute, "with --follow, how often new messages are written")
	cli.DurationVar(flags, &f.Grace, "grace", time.Minute, "how long after its end an hour without later messages is complete; more than the clocks differ")
	cli.SizeVar(flags, &f.FileBytes, "file-size", 256<<20, "a file ends at about this size before compression")
	flags.StringVar(&f.Compression, "compression", table.Compressions[0], "`CODEC`: "+strings.Join(table.Compressions, ", "))
	flags.StringVar(&f.bodies, "bodies", "", "the `LOCATION` in which producers keep large bodies, if they use a store of their own")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		target, err := f.resolve(cmd)
		if err != nil {
			return err
		}
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error { return f.run(ctx, cmd, c, target, *format) })
	}
	return cmd
}

// resolve checks the flags, and completes the options.
func (f *parquetFlags) resolve(cmd *cobra.Command) (target objectstore.Store, err error) {
	for _, name := range []string{"from", "until", "filter", "group", "bodies"} { // an unset variable of a script
		if flag := cmd.Flags().Lookup(name); flag.Changed && flag.Value.String() == "" {
			return nil, cli.Usagef("--%s is empty", name)
		}
	}
	f.Now, f.Filter = time.Now, strings.TrimSpace(f.Filter)
	if f.follow {
		f.Group = cmp.Or(f.Group, "export-"+f.Topic)
	}
	if err := cmp.Or(parseTime("from", f.from, &f.From), parseTime("until", f.until, &f.Until), f.check(cmd)); err != nil {
		return nil, err
	}
	if _, err := export.ParseFilter(f.Filter); err != nil {
		return nil, cli.Usagef("--filter: %w", err)
	}
	if target, err = objectstore.Open(f.to, objectstore.Shared, os.Getenv); err != nil {
		return nil, cli.Usagef("--to: %w", err)
	}
	f.Bodies, err = bodyStore(f.bodies)
	return target, err
}

func (f *parquetFlags) check(cmd *cobra.Command) error {
	switch {
	case f.Topic == "":
		return cli.Usagef("--topic is needed")
	case f.From.After(time.Now()):
		return cli.Usagef("--from is in the future")
	case !f.Until.IsZero() && !f.Until.After(f.From):
		return cli.Usagef("--until has to be after --from")
	case cmd.Flags().Changed("interval") && !f.follow:
		return cli.Usagef("--interval needs --follow")
	case f.interval < 100*time.Millisecond || f.interval > time.Hour:
		return cli.Usagef("--interval must be 100ms to 1h")
	case f.Grace < 0:
		return cli.Usagef("--grace cannot be negative")
	case f.FileBytes < 64<<10 || f.FileBytes > 4<<30:
		return cli.Usagef("--file-size must be 64KiB to 4GiB")
	case !slices.Contains(table.Compressions, f.Compression):
		return cli.Usagef("--compression is one of %s", strings.Join(table.Compressions, ", "))
	}
	if err := message.ValidGroup(f.Group); f.Group != "" && err != nil {
		return cli.Usagef("--group: %w", err)
	}
	return nil
}

func parseTime(flag, text string, into *time.Time) error {
	if text == "" {
		return nil
	}
	ms, err := cli.ParseMoment(text, time.Now())
	if err != nil {
		return cli.Usagef("--%s: %w", flag, err)
	}
	*into = time.UnixMilli(ms)
	return nil
}

// bodyStore reads the folders and buckets of package client/bodies.
func bodyStore(address string) (func(context.Context, string) ([]byte, error), error) {
	if address == "" {
		return func(context.Context, string) ([]byte, error) {
			return nil, errors.New("the body is in a store outside of the servers: name its folder or bucket with --bodies")
		}, nil
	}
	store, err := objectstore.Open(address, objectstore.Private, os.Getenv)
	if err == nil && !strings.Contains(address, "://") {
		_, err = os.Stat(address) // else each body would count as lost
	}
	if err != nil {
		return nil, cli.Usagef("--bodies: %w", err)
	}
	return func(ctx context.Context, ref string) ([]byte, error) {
		if !filepath.IsLocal(ref) || filepath.Base(ref) != ref { // a producer must not choose what is read here
			return nil, fmt.Errorf("%q is no file name: %w", ref, os.ErrNotExist)
		}
		return store.Get(ctx, ref, compress.MaxSize)
	}, nil
}
