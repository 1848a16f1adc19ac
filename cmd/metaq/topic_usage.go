package main

import (
	"context"
	"net/url"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// measuredTopic is a topic with its size and warnings. Only MetaQ reports those.
type measuredTopic struct {
	admin.Topic
	*manage.TopicUsage
}

// measureTopics adds the usage to topics whose names contain a text. If the server does not give it, the topics are shown without it.
func measureTopics(ctx context.Context, cmd *cobra.Command, server *cli.Admin, c *admin.Client, topics []admin.Topic, search string) []measuredTopic {
	ctx, cancel := context.WithTimeout(ctx, server.Timeout)
	defer cancel()
	var summaries []manage.TopicSummary
	api, err := server.UseCases(ctx, c, "")
	if api != nil {
		summaries, err = apiclient.All[manage.TopicSummary](ctx, api, "/topics?system=true&limit=1000&search="+url.QueryEscape(search), 0)
	}
	if err != nil && !cli.Forbidden(err) {
		cli.Done(cmd, "note: the sizes of topics are left out: %v", err)
	}
	usage := map[string]*manage.TopicUsage{}
	for i, s := range summaries {
		if s.ShardSizes != nil { // older releases report none
			usage[s.Name] = &summaries[i].TopicUsage
		}
	}
	list := make([]measuredTopic, len(topics))
	for i, t := range topics {
		list[i] = measuredTopic{t, usage[t.Name]}
	}
	return list
}

// bytesOn is the cell with the size of a topic on a broker. A tilde marks an estimate.
func (t measuredTopic) bytesOn(broker string) any {
	if t.TopicUsage == nil {
		return "-"
	}
	switch size, known := t.ShardSizes[broker]; {
	case !known:
		return "-"
	case size.Estimated:
		return "~" + strconv.FormatInt(size.Bytes, 10)
	default:
		return size.Bytes
	}
}
