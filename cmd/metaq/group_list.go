package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func newGroupList() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List consumer groups with their lag and its age",
		Example: "  metaq group list\n  metaq group list --topic orders\n  metaq group list --all --output json",
		Args:    cli.Args(cobra.NoArgs),
	}
	server, output := cli.AdminFlags(cmd), cli.OutputFlag(cmd)
	all := cmd.Flags().Bool("all", false, "also groups of servers and tools")
	topic := cmd.Flags().StringP("topic", "t", "", "only the groups that consume this `TOPIC`; their lag is still that in all their topics")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			groups, err := c.Groups(ctx)
			if err == nil && *topic != "" {
				groups, err = consumersOf(ctx, server, c, *topic, groups)
			}
			if err != nil {
				return err
			}
			lags, err := readLags(ctx, server, c)
			if err != nil && !cli.Forbidden(err) {
				cli.Done(cmd, "warning: the lag is not shown: %v", err)
			}
			shown := []listedGroup{}
			for _, g := range groups {
				if *all || !g.System {
					shown = append(shown, listedGroup{g, lags[g.Name]})
				}
			}
			return cli.Print(cmd, *output, shown, listGrid(shown, lags != nil))
		})
	}
	return cmd
}

// consumersOf keeps the groups that subscribe to a topic or have offsets in it.
func consumersOf(ctx context.Context, server *cli.Admin, c *admin.Client, name string, groups []admin.Group) ([]admin.Group, error) {
	api, err := server.UseCases(ctx, c, "")
	if api == nil {
		return nil, errors.Join(err, errors.New("--topic needs MetaQ on the server, and the right to view its topics"))
	}
	var topic manage.Topic
	err = api.Do(ctx, http.MethodGet, cli.Path("topics", name), nil, &topic)
	return slices.DeleteFunc(groups, func(g admin.Group) bool { return !slices.Contains(topic.Groups, g.Name) }), err
}

// listedGroup is a group with its lag, if the server reports the lag.
type listedGroup struct {
	admin.Group
	*groupLag
}

// groupLag is the state of a group in all shards.
type groupLag struct {
	Members   int   `json:"members"`
	Lag       int64 `json:"lag"`
	LagMillis int64 `json:"lag_ms"`
	Held      bool  `json:"held,omitempty"`
}

// readLags reads the lag of all groups. The result is nil for a server without MetaQ's use cases.
func readLags(ctx context.Context, server *cli.Admin, c *admin.Client) (map[string]*groupLag, error) {
	api, err := server.UseCases(ctx, c, "")
	if api == nil {
		return nil, err
	}
	groups, err := apiclient.All[manage.GroupSummary](ctx, api, "/groups?system=true&limit=1000", 0)
	if err != nil {
		return nil, err
	}
	lags := map[string]*groupLag{}
	for _, g := range groups {
		lags[g.Name] = &groupLag{g.Members, g.Lag, g.LagMillis, g.Held}
	}
	return lags, nil
}

// listGrid is groupGrid with the lag. The lag is that of all shards, so brokers with the same settings share a row.
func listGrid(groups []listedGroup, withLag bool) cli.Grid {
	grid := groupGrid(nil)
	if withLag {
		grid.Header = append(grid.Header, "MEMBERS", "LAG", "AGE")
	}
	for _, g := range groups {
		rows := groupGrid([]admin.Group{g.Group}).Rows
		if withLag {
			rows = mergeBrokers(rows)
		}
		for i, row := range rows {
			switch {
			case !withLag:
			case i == 0 && g.groupLag != nil:
				age := fmt.Sprint(ageText(g.Lag, g.LagMillis))
				if g.Held {
					age += " (held)"
				}
				row = append(row, g.Members, g.Lag, age)
			default:
				row = append(row, "-", "-", "-")
			}
			grid.Add(row...)
		}
	}
	return grid
}

// mergeBrokers joins the rows of groupGrid that differ only in the broker.
func mergeBrokers(rows [][]any) (merged [][]any) {
	const broker = 1
	for _, row := range rows {
		if i := slices.IndexFunc(merged, func(other []any) bool { return slices.Equal(other[broker+1:], row[broker+1:]) }); i >= 0 {
			merged[i][broker] = fmt.Sprint(merged[i][broker], ",", row[broker])
		} else {
			merged = append(merged, row)
		}
	}
	return merged
}

// ageText shows how long the oldest message of a lag has waited.
func ageText(lag, millis int64) string {
	if lag == 0 {
		return "-"
	}
	return (time.Duration(millis) * time.Millisecond).Round(time.Second).String()
}

// groupGrid has a row for each group on each broker.
func groupGrid(groups []admin.Group) cli.Grid {
	g := cli.Grid{Header: []any{"GROUP", "BROKER", "CONSUME", "BROADCAST", "ORDERLY", "RETRY QUEUES", "RETRY MAX", "TIMEOUT MIN"}}
	for _, of := range groups {
		for _, b := range of.Brokers {
			g.Add(of.Name, b.Broker, b.ConsumeEnable, b.BroadcastEnable, b.Orderly, b.RetryQueues, b.RetryMaxTimes, b.TimeoutMinutes)
		}
	}
	return g
}
