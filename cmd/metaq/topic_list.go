package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

func newTopicList() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List topics with their sizes",
		Example: "  metaq topic list\n  metaq topic list --all --output json",
		Args:    cli.Args(cobra.NoArgs),
	}
	server, output := cli.AdminFlags(cmd), cli.OutputFlag(cmd)
	all := cmd.Flags().Bool("all", false, "also topics of the servers, retry topics and dead letters")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			topics, err := c.Topics(ctx)
			if err != nil {
				return err
			}
			shown := []admin.Topic{}
			for _, t := range topics {
				if *all || !t.System && t.Name[0] != '%' {
					shown = append(shown, t)
				}
			}
			measured := measureTopics(ctx, cmd, server, c, shown, "")
			return cli.Print(cmd, *output, measured, topicGrid(measured))
		})
	}
	return cmd
}

// topicGrid has a row for each topic on each broker.
func topicGrid(topics []measuredTopic) cli.Grid {
	g := cli.Grid{Header: []any{"TOPIC", "BROKER", "READ", "WRITE", "PERM", "KIND", "BYTES"}}
	for _, t := range topics {
		for _, b := range t.Brokers {
			g.Add(t.Name, b.Broker, b.ReadQueues, b.WriteQueues, permText(b.Perm), topicKind(t.Topic, b), t.bytesOn(b.Broker))
		}
		if len(t.Brokers) == 0 {
			g.Add(t.Name, "-", "-", "-", "-", topicKind(t.Topic, admin.TopicConfig{}), "-")
		}
	}
	return g
}

func topicKind(t admin.Topic, b admin.TopicConfig) string {
	switch {
	case t.System:
		return "system"
	case b.Order:
		return "ordered"
	case b.Attributes["message.type"] != "":
		return b.Attributes["message.type"]
	}
	return "normal"
}
