package main

import "github.com/spf13/cobra"

func newTimer() *cobra.Command {
	cmd := parent(&cobra.Command{
		Use:     "timer",
		GroupID: groupAdmin,
		Short:   "List, show and recall delayed messages",
		Example: "  metaq timer list\n  metaq timer show 1048576\n  metaq timer recall 1048576 --yes",
	})
	cmd.AddCommand(newTimerList(), newTimerShow(), newTimerRecall())
	return cmd
}
