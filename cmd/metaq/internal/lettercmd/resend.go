package lettercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/usecases/deadletters"
	"github.com/metaqio/metaq/message"
)

// row is a dead letter in the result of a change.
type row struct {
	Broker string `json:"broker"`
	Offset int64  `json:"offset"` // among the dead letters
	ID     string `json:"id"`
	Topic  string `json:"topic"`        // that it came from
	To     string `json:"to,omitempty"` // the retry topic that has the copy; empty in a dry run
}

func rowsOf(list []deadletters.DeadLetter, routes []letters.ResendRoute) []row {
	to := map[string][]string{}
	for _, r := range routes {
		if !slices.Contains(to[r.Topic], r.To) {
			to[r.Topic] = append(to[r.Topic], r.To)
		}
	}
	rows := make([]row, len(list))
	for i, d := range list {
		rows[i] = row{d.Shard, d.Offset, d.ID, d.OriginTopic, strings.Join(to[d.OriginTopic], " or ")}
	}
	return rows
}

// resend is one run of the command.
type resend struct {
	*choice
	cmd         *cobra.Command
	output      *cli.Format
	yes, dryRun *bool
	rate        int
}

// NewResend returns the subcommand resend for a parent command.
func NewResend(parent string) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "resend [ID…]",
		Short: "Send new dead letters to their group again",
		Long: "Sends new dead letters of a consumer group to its retry topic: those with the given ids, or all from a place on. Only that group gets them,\n" +
			"with their ids and properties, and with all attempts anew. They are then in the state resent, so a second run leaves them out.\n" +
			"The server does the work, and goes on after a restart or a change of leader. An interrupt stops it.",
		Example: fmt.Sprintf("  metaq %[1]s resend --group billing --from earliest --dry-run\n  metaq %[1]s resend --group billing --from 2h --yes\n"+
			"  metaq %[1]s resend --group billing 7F00000100002A9F0000000000003F29 --yes", parent),
	}
	server := cli.AdminFlags(cmd)
	r := &resend{choice: choiceFlags(cmd), cmd: cmd, output: cli.OutputFlag(cmd), yes: cli.YesFlag(cmd), dryRun: cli.DryRunFlag(cmd)}
	r.stateFlag(cmd)
	cmd.Flags().IntVar(&r.rate, "rate", 1000, "messages a second, at most; up to 10000")
	cmd.RunE = func(cmd *cobra.Command, ids []string) error {
		if err := r.parseForChange(ids); err != nil {
			return err
		}
		if r.rate < 1 || r.rate > 10_000 {
			return cli.Usagef("--rate must be 1 to 10000")
		}
		if err := cli.CanConfirm(cmd, *r.yes || *r.dryRun, "send dead letters of group "+r.group+" again"); err != nil {
			return err
		}
		return run(cmd, server, r.run)
	}
	return cmd
}

func (r *resend) run(ctx context.Context, c *admin.Client, api *cli.UseCases) error {
	if err := r.pin(ctx, api); errors.Is(err, errNoStates) {
		return r.oneByOne(ctx, c)
	} else if err != nil {
		return err
	}
	found, err := r.find(ctx, api, true)
	if err != nil {
		return err
	}
	cli.Warn(r.cmd, api.GroupOrNone(ctx, r.group).Caveats.Resend)
	if goOn, err := r.confirm(rowsOf(found, nil)); !goOn {
		return err
	}
	var all deadletters.Resend
	for _, sel := range r.selections(found) {
		job, err := r.runJob(ctx, api, sel)
		if err != nil {
			return err
		}
		all.Sent, all.Failed, all.Routes, all.Problem = all.Sent+job.Sent, all.Failed+job.Failed, append(all.Routes, job.Routes...), cmp.Or(job.Problem, all.Problem)
	}
	if total := len(found); all.Sent != int64(total) {
		if found, err = r.nowIn(ctx, api, found, letters.Resent); err != nil {
			return err
		}
		if all.Failed > 0 {
			return errors.Join(r.print(rowsOf(found, all.Routes)), fmt.Errorf("%d of %d dead letters cannot be sent; the last one: %s", all.Failed, total, all.Problem))
		}
	}
	r.done(all.Sent)
	return r.print(rowsOf(found, all.Routes))
}

// confirm ends a dry run, or asks whether to send some letters.
func (r *resend) confirm(rows []row) (goOn bool, _ error) {
	what := fmt.Sprintf("send %s to %s again", cli.Counted(len(rows), "dead letter"), r.destination())
	if *r.dryRun {
		cli.Done(r.cmd, "would %s", what)
		return false, r.print(rows)
	}
	err := cli.Confirm(r.cmd, *r.yes || len(rows) == 0, what)
	return err == nil, err
}

// runJob starts a resend in the server, and follows it to its end.
func (r *resend) runJob(ctx context.Context, api *cli.UseCases, sel deadletters.DeadLetterSelection) (job deadletters.Resend, _ error) {
	// Not repeated: a second job for letters that are not new would send them again.
	request := deadletters.ResendRequest{DeadLetterSelection: sel, Rate: r.rate}
	if err := api.Client.Do(ctx, http.MethodPost, r.path("resend"), request, &job); err != nil {
		return job, err
	}
	status, path := cli.NewStatusLine(r.cmd), cli.Path("resends", job.ID)
	defer status.Clear()
	for pause := 10 * time.Millisecond; job.State == deadletters.ResendRunning; pause = min(2*pause, 250*time.Millisecond) {
		status.Set("%s %d sent %s", cli.Bar(float64(job.Examined)/float64(max(job.Total, 1))), job.Sent, cli.Escape(job.Waiting))
		period.Sleep(ctx, pause)
		var next deadletters.Resend
		err := api.Do(ctx, http.MethodGet, path, nil, &next)
		if ctx.Err() != nil {
			if err = api.Do(context.WithoutCancel(ctx), http.MethodDelete, path, nil, nil); err == nil {
				return job, fmt.Errorf("stopped after at least %s; `metaq dead-letter list` shows the rest", cli.Counted(job.Sent, "dead letter"))
			}
		}
		if err != nil {
			return job, fmt.Errorf("resend %s goes on in the server, but its progress is not known: %w", job.ID, err)
		}
		job = next
	}
	if job.State != deadletters.ResendDone {
		return job, fmt.Errorf("the resend has ended after %s: %s", cli.Counted(job.Sent, "dead letter"), cmp.Or(job.Problem, job.State))
	}
	return job, nil
}

func (r *resend) destination() string {
	if letters.ReturnsToTopics(r.group) {
		return "their topics"
	}
	return "group " + r.group
}

func (r *resend) done(sent int64) {
	cli.Done(r.cmd, "%s sent to %s again; the originals stay in %s", cli.Counted(sent, "dead letter"), r.destination(), message.DLQTopic(r.group))
}

func (r *resend) print(rows []row) error {
	g := cli.Grid{Header: []any{"BROKER", "OFFSET", "ID", "TOPIC", "SENT TO"}}
	for _, row := range rows {
		g.Add(row.Broker, row.Offset, row.ID, row.Topic, cli.OrDash(row.To))
	}
	return cli.Print(r.cmd, *r.output, rows, g)
}
