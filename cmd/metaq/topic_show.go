package main

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func newTopicShow() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "show TOPIC",
		Short:   "Show where a topic is, how it is configured and how large it is",
		Example: "  metaq topic show orders",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	server, output := cli.AdminFlags(cmd), cli.OutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			found, err := c.Topic(ctx, args[0])
			if err != nil {
				return err
			}
			t := measureTopics(ctx, cmd, server, c, []admin.Topic{found}, found.Name)[0]
			g := cli.Grid{Header: []any{"BROKER", "READ", "WRITE", "PERM", "ORDERED", "MULTI TAG", "ATTRIBUTES", "BYTES"}}
			for _, b := range t.Brokers {
				g.Add(b.Broker, b.ReadQueues, b.WriteQueues, permText(b.Perm), b.Order, b.MultiTag, attributesText(b.Attributes), t.bytesOn(b.Broker))
			}
			addID(&g, t.ID)
			if t.TopicUsage != nil && t.Warnings.LargeBodies > 0 {
				cli.Done(cmd, "note: messages with a body above 16 KiB: %d; the largest had %d bytes", t.Warnings.LargeBodies, t.Warnings.LargestBody)
			}
			if t.TopicUsage != nil && t.Warnings.AmbiguousTags > 0 {
				cli.Done(cmd, "note: messages with an ambiguous tag, such as %q: %d; a message has one tag, without blanks or ||, and the attribute tag.policy=strict refuses others",
					t.Warnings.ExampleTag, t.Warnings.AmbiguousTags)
			}
			if t.TopicUsage != nil { // the server is MetaQ
				printQueueRemarks(ctx, cmd, server, c, found.Name)
			}
			return cli.Print(cmd, *output, t, g)
		})
	}
	return cmd
}

// printQueueRemarks reports a resize of the topic and, if a Kafka client has used the topic, how partitions map to queues.
func printQueueRemarks(ctx context.Context, cmd *cobra.Command, server *cli.Admin, c *admin.Client, name string) {
	var topic manage.Topic
	api, _ := server.UseCases(ctx, c, "") // measureTopics has reported an error
	if api == nil || api.Do(ctx, http.MethodGet, "/topics/"+url.PathEscape(name), nil, &topic) != nil {
		return
	}
	if topic.Resize != nil {
		cli.Done(cmd, "note: %s", describeStep(topic.Resize))
	}
	byShard := map[string][]string{}
	for _, q := range topic.Queues {
		if q.Partition != nil {
			byShard[q.Shard] = append(byShard[q.Shard], strconv.Itoa(int(*q.Partition)))
		}
	}
	for _, shard := range slices.Sorted(maps.Keys(byShard)) {
		cli.Done(cmd, "note: for Kafka's clients, the queues on %s are the partitions %s", shard, strings.Join(byShard[shard], " "))
	}
}

// addID adds a column with the ID of a topic or group, if it has one.
func addID(g *cli.Grid, id string) {
	if id == "" {
		return
	}
	g.Header = append(g.Header, "ID")
	for i := range g.Rows {
		g.Rows[i] = append(g.Rows[i], id)
	}
}

func attributesText(attributes map[string]string) string {
	var texts []string
	for _, k := range slices.Sorted(maps.Keys(attributes)) {
		texts = append(texts, k+"="+attributes[k])
	}
	if len(texts) == 0 {
		return "-"
	}
	return strings.Join(texts, " ")
}
