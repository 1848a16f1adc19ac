package importcmd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/tools/importer"
	"github.com/metaqio/metaq/internal/tools/importer/source"
)

// New returns the command `metaq import`.
func New() *cobra.Command {
	const example = "  metaq import rocketmq check --from old-ns:9876\n  metaq import rocketmq follow --from old-ns:9876\n" +
		"  metaq import rocketmq switch --from old-ns:9876 --broker broker-a"
	rocketmq := cli.Parent(&cobra.Command{
		Use:     "rocketmq",
		Short:   "Take over a running Apache RocketMQ, with its messages and offsets",
		Long:    "Each broker becomes a shard with the same name, queues and offsets. The steps are check, follow, switch, verify and finish.",
		Example: example,
	})
	rocketmq.AddCommand(newCheck(), newFollow(), newSwitch(), newVerify(), newStatus(), newAbandon(), newFinish())
	kafka := newKafka()
	cmd := cli.Parent(&cobra.Command{Use: "import", Short: "Move in from another broker", Example: example + "\n" + kafka.Example})
	cmd.AddCommand(rocketmq, kafka)
	return cmd
}

// requestTime is the default of --timeout. Adding a shard or thousands of topics takes a while.
const requestTime = 2 * time.Minute

// flags identify the source and the target of an import.
type flags struct {
	*cli.API
	from    *rocketMQFlags
	without []string
	rate    int64
}

func addFlags(cmd *cobra.Command) *flags {
	const help = "`ADDRESS` of each of RocketMQ's name servers, as MetaQ's nodes reach them too; default: those of the running import"
	return &flags{API: cli.SlowAPIFlags(cmd, requestTime), from: addRocketMQFlags(cmd, "from", help)}
}

// addCopyFlags adds the extra flags of the commands check and follow.
func (f *flags) addCopyFlags(cmd *cobra.Command) {
	cmd.Flags().StringSliceVar(&f.without, "without", nil, "leave these `TOPICS` behind")
	cli.SizeVar(cmd.Flags(), &f.rate, "rate", 64<<20, "bytes a second that are read from each broker; 0: no limit")
}

// run calls fn with an importer that reports to the terminal.
func (f *flags) run(cmd *cobra.Command, fn func(context.Context, *importer.Importer) error) error {
	o, err := f.from.options(cmd)
	if err != nil {
		return err
	}
	return f.Run(cmd, func(ctx context.Context, api *apiclient.Client) error {
		if len(o.Nameservers) == 0 {
			begun, err := importer.List(ctx, api)
			if err != nil {
				return err
			}
			if len(begun) == 0 {
				return cli.Usagef("--from is needed: the address of RocketMQ's name server")
			}
			o.Nameservers = begun[0].Nameservers
		}
		from, t := source.New(o), &terminal{cmd: cmd, line: cli.NewStatusLine(cmd), progress: map[string]importing.Progress{}, printed: time.Now()}
		defer from.Close()
		defer t.clear()
		return fn(ctx, &importer.Importer{Source: from, Target: api, Without: f.without, Rate: f.rate, Say: t.say, Progress: t.show})
	})
}

// printPeriod is how often progress is printed where there is no terminal.
const printPeriod = 10 * time.Second

// terminal shows the steps and the progress of several brokers.
type terminal struct {
	cmd *cobra.Command

	mu       sync.Mutex
	line     *cli.StatusLine
	progress map[string]importing.Progress
	printed  time.Time
}

func (t *terminal) say(format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.line.Clear()
	cli.Done(t.cmd, format, args...)
}

func (t *terminal) clear() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.line.Clear()
}

func (t *terminal) show(shard string, p importing.Progress) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.progress[shard] = p
	var all importing.Progress
	for _, p := range t.progress {
		all.Messages, all.Lag, all.Adopted = all.Messages+p.Messages, all.Lag+p.Lag, all.Adopted+p.Adopted
	}
	text := fmt.Sprintf("%s of %s to go", number(all.Lag), cli.Counted(all.Messages, "message"))
	if all.Adopted > 0 {
		text += "; " + number(all.Adopted) + " taken over since the switch"
	}
	t.line.Set("%s %s", cli.Bar(1-float64(all.Lag)/float64(max(all.Messages, 1))), text)
	if !t.line.Live() && time.Since(t.printed) >= printPeriod {
		t.printed = time.Now()
		fmt.Fprintf(t.cmd.ErrOrStderr(), "%s: %s\n", strings.Join(slices.Sorted(maps.Keys(t.progress)), ", "), text)
	}
}

func number(n int64) string { return cli.Thousands(float64(n)) }
