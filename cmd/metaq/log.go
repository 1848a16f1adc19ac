package main

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

func newLog() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{
		Use:     "log",
		Short:   "Check, show and repair the log on the disk",
		Example: "  metaq log verify ./data\n  metaq log show ./data --topic orders --limit 10\n  metaq log repair ./data --dry-run",
	})
	cmd.AddCommand(newLogVerify(), newLogShow(), newLogRepair())
	return cmd
}

// everySoOften returns a function that throttles calls to a rate that suits a progress display.
func everySoOften() func(show func()) {
	last := time.Time{}
	return func(show func()) {
		if now := time.Now(); now.Sub(last) > 100*time.Millisecond {
			last = now
			show()
		}
	}
}
