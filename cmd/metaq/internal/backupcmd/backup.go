package backupcmd

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/objectstore"
	"github.com/metaqio/metaq/internal/tools/archive"
)

// Progress is shown so often on a terminal, and otherwise printed so often.
const livePeriod, printPeriod = 100 * time.Millisecond, 30 * time.Second

// New returns the command `metaq backup`.
func New() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{
		Use: "backup", Short: "Back up a running server or cluster, and restore it",
		Long:    "A place is a folder on this machine, or an S3 bucket: s3://BUCKET/PREFIX or https://HOST/BUCKET/PREFIX, with the keys in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.",
		Example: "  metaq backup create --to /backup/metaq\n  metaq backup restore --from /backup/metaq --data ./restored",
	})
	cmd.AddCommand(newCreate(), newList(), newVerify(), newRestore(), newRelease())
	return cmd
}

// locationFlag adds the flag that names the backup location. The returned function opens the location, and calls run with a context that a
// signal cancels.
func locationFlag(cmd *cobra.Command, name, doing string) func(run func(context.Context, *archive.Archive, *cli.StatusLine) error) error {
	address := cmd.Flags().String(name, "", "the `LOCATION` of the backups: a folder, s3://BUCKET/PREFIX or https://HOST/BUCKET/PREFIX")
	cmd.Args = cli.Args(cobra.NoArgs)
	return func(run func(context.Context, *archive.Archive, *cli.StatusLine) error) error {
		p, err := objectstore.Open(*address, objectstore.Private, os.Getenv)
		if err != nil {
			return cli.Usagef("--%s: %w", name, err)
		}
		line, shown := cli.NewStatusLine(cmd), time.Now()
		a := &archive.Archive{Store: p, Progress: func(done, total int64) {
			switch since := time.Since(shown); {
			case line.Live() && since > livePeriod:
				line.Set("%s %s %s of %s", doing, cli.Bar(float64(done)/float64(max(total, 1))), cli.Size(done), cli.Size(total))
			case since > printPeriod:
				fmt.Fprintf(cmd.ErrOrStderr(), "%s: %s of %s\n", doing, cli.Size(done), cli.Size(total))
			default:
				return
			}
			shown = time.Now()
		}}
		return cli.Interruptible(cmd, func(ctx context.Context) error {
			defer line.Clear()
			return run(ctx, a, line)
		})
	}
}

func moment(t time.Time) cli.Time { return cli.Moment(t.UnixMilli()) }

// summary is a backup as the commands print it.
type summary struct {
	ID          string    `json:"id"`
	Time        time.Time `json:"time,omitzero"`
	Since       time.Time `json:"since,omitzero"`
	Shards      int       `json:"shards"`
	Bytes       int64     `json:"bytes"`
	StoredBytes int64     `json:"stored_bytes"`
	Problem     string    `json:"problem,omitempty"`
}

func summarize(m *archive.Manifest) summary {
	s := summary{ID: m.ID(), Time: m.Time, Since: m.Since(), Shards: len(m.Shards)}
	s.Bytes, s.StoredBytes = m.Size()
	return s
}
