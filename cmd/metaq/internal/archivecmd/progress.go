package archivecmd

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

const printPeriod = 30 * time.Second

// progress shows how many bytes of objects were read: as a bar on a terminal, and else now and then as a line.
type progress struct {
	*cli.StatusLine
	cmd     *cobra.Command
	verb    string
	printed time.Time
}

func newProgress(cmd *cobra.Command, verb string) *progress {
	return &progress{cli.NewStatusLine(cmd), cmd, verb, time.Now()}
}

func (p *progress) show(done, total int64) {
	p.Set("%s %s %s of %s", p.verb, cli.Bar(float64(done)/float64(max(total, 1))), cli.Size(done), cli.Size(total))
	if !p.Live() && time.Since(p.printed) > printPeriod {
		p.printed = time.Now()
		fmt.Fprintf(p.cmd.ErrOrStderr(), "%s: %s of %s\n", p.verb, cli.Size(done), cli.Size(total))
	}
}
