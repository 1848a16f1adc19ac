package exportcmd

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/objectstore"
	"github.com/metaqio/metaq/internal/tools/export"
)

// Progress is shown so often on a terminal, and otherwise printed so often.
const livePeriod, printPeriod = 200 * time.Millisecond, 30 * time.Second

// display keeps warnings and the status line apart.
type display struct {
	cmd  *cobra.Command
	mu   sync.Mutex
	line *cli.StatusLine
}

func (d *display) print(text string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.line.Clear()
	fmt.Fprintln(d.cmd.ErrOrStderr(), cli.EscapeLines(text))
}

func (d *display) showProgress(ctx context.Context, e *export.Exporter) {
	period := printPeriod
	if d.line.Live() {
		period = livePeriod
	}
	tick := time.NewTicker(period)
	defer tick.Stop()
	for printed := ""; ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		s := e.Status()
		text := fmt.Sprintf("%s read, %s left, %s written", cli.Counted(s.Read, "message"), cli.Thousands(float64(s.Left)), cli.Counted(s.Files, "file"))
		if d.line.Live() {
			d.mu.Lock()
			d.line.Set("%s %s", cli.Bar(1-float64(s.Left)/float64(max(s.Read+s.Left, 1))), text)
			d.mu.Unlock()
		} else if text != printed {
			d.print(text)
			printed = text
		}
	}
}

func (f *parquetFlags) run(ctx context.Context, cmd *cobra.Command, c *admin.Client, target objectstore.Store, format cli.Format) error {
	d := &display{cmd: cmd, line: cli.NewStatusLine(cmd)}
	f.Warn = func(text string) { d.print("warning: " + text) }
	e, err := export.Open(ctx, c, target, f.Options)
	if err != nil {
		return err
	}
	var showing sync.WaitGroup
	shown, stop := context.WithCancel(ctx)
	showing.Go(func() { d.showProgress(shown, e) })
	if f.follow {
		err = e.Follow(ctx, f.interval)
	} else {
		err = e.Pass(ctx)
	}
	stop()
	showing.Wait()
	d.line.Clear()
	s := e.Status()
	if err != nil {
		return fmt.Errorf("%w\n%s exported; the same command goes on from there", err, cli.Counted(s.Messages, "message"))
	}
	until := "-"
	if !s.CompleteUntil.IsZero() {
		until = s.CompleteUntil.Format(time.RFC3339)
	}
	g := cli.Grid{Header: []any{"MESSAGES", "FILES", "BYTES", "LOST", "MISDATED", "COMPLETE UNTIL"}}
	g.Add(s.Messages, s.Files, s.Bytes, s.Lost, s.Misdated, until)
	err = cli.Print(cmd, format, s, g)
	if s.Lost > 0 {
		err = errors.Join(err, fmt.Errorf("the export lacks %s: the files _LOST-… in its hours name them. All else is exported", cli.Counted(s.Lost, "message")))
	}
	if s.Misdated > 0 {
		err = errors.Join(err, fmt.Errorf("a clock was wrong, so another hour than that of the store time has %s. Check the clocks; the export goes on",
			cli.Counted(s.Misdated, "message")))
	}
	return err
}
