package main

import (
	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

func newTopic() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{
		Use:     "topic",
		Short:   "List, show, create, update and delete topics",
		Example: "  metaq topic list\n  metaq topic create orders --queues 16\n  metaq topic stats orders",
	})
	cmd.AddCommand(newTopicList(), newTopicShow(), newTopicCreate(), newTopicUpdate(), newTopicResize(), newTopicPurge(), newTopicDelete(), newTopicStats(), newTopicHolders())
	return cmd
}
