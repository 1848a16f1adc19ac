package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/message"
)

// resent is a dead letter that is sent again.
type resent struct {
	Broker string `json:"broker"`
	Offset int64  `json:"offset"` // among the dead letters
	ID     string `json:"id"`
	Topic  string `json:"topic"`        // that it came from
	To     string `json:"to,omitempty"` // the retry topic that has the copy; empty in a dry run

	letter admin.Message
}

func toResend(m admin.Message) resent {
	topic := m.Properties[message.PropertyRetryTopic]
	m.Body, m.Properties = nil, nil // there may be many
	return resent{Broker: m.Broker, Offset: m.Offset, ID: m.ID, Topic: topic, letter: m}
}

func newMessageResend() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "resend [ID…]",
		Short: "Send dead letters to their group again",
		Long: "Sends dead letters of a consumer group to its retry topic: those with the given ids, or all from a place on. Only that group gets them,\n" +
			"with their ids and properties, and with all attempts anew. The dead letters stay, so a second run sends them a second time.",
		Example: "  metaq message resend --group billing --from earliest --dry-run\n  metaq message resend --group billing --from 2h --yes\n" +
			"  metaq message resend --group billing 7F00000100002A9F0000000000003F29 --yes",
	}
	server, output, yes := cli.RemoteFlags(cmd), cli.OutputFlag(cmd), cli.YesFlag(cmd)
	group := cmd.Flags().StringP("group", "g", "", "consumer `GROUP`")
	from := cmd.Flags().String("from", "", "all dead letters from a `PLACE` on: earliest, an offset, a date, or how long ago")
	dryRun := cmd.Flags().Bool("dry-run", false, "only show which would be sent")
	cmd.RunE = func(cmd *cobra.Command, ids []string) error {
		if *group == "" || (*from == "") == (len(ids) == 0) {
			return cli.Usagef("--group is needed, and either ids or --from")
		}
		place, err := parsePlace(cmp.Or(*from, "earliest"), time.Now())
		if err != nil {
			return err
		}
		if err := cli.CanConfirm(cmd, *yes || *dryRun, "send dead letters of group "+*group+" again"); err != nil {
			return err
		}
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			list, err := deadLetters(ctx, c, *group, ids, place)
			if err != nil {
				return err
			}
			what := fmt.Sprintf("send %s to group %s again", cli.Counted(len(list), "dead letter"), *group)
			if *dryRun {
				cli.Done(cmd, "would %s", what)
				return printResent(cmd, *output, list)
			}
			if err := cli.Confirm(cmd, *yes || len(list) == 0, what); err != nil {
				return err
			}
			for i := range list {
				if list[i].To, err = c.Resend(ctx, &list[i].letter); err != nil {
					err = fmt.Errorf("stopped at offset %d of %s, after %d of %d: %w", list[i].Offset, list[i].Broker, i, len(list), err)
					return errors.Join(printResent(cmd, *output, list[:i]), err)
				}
			}
			cli.Done(cmd, "%s sent to group %s again; the originals stay in %s", cli.Counted(len(list), "dead letter"), *group, message.DLQTopic(*group))
			return printResent(cmd, *output, list)
		})
	}
	return cmd
}

// deadLetters finds those of a group by their ids, or without ids all from a place on.
func deadLetters(ctx context.Context, c *admin.Client, group string, ids []string, from admin.Place) ([]resent, error) {
	topic, list := message.DLQTopic(group), []resent{}
	route, err := c.Route(ctx, topic)
	if errors.Is(err, admin.ErrNotThere) {
		return nil, fmt.Errorf("group %s has no dead letters: there is no topic %s", group, topic)
	}
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		m, err := c.ByID(ctx, topic, id)
		switch {
		case err != nil:
			return nil, err
		case m.Topic != topic:
			return nil, fmt.Errorf("message %s is in topic %s: it is no dead letter of group %s", id, m.Topic, group)
		case !slices.ContainsFunc(list, func(r resent) bool { return r.letter.OffsetID == m.OffsetID }):
			list = append(list, toResend(m))
		}
	}
	if len(ids) > 0 {
		return list, nil
	}
	for _, q := range route.ReadQueues() {
		offset, err := c.Find(ctx, q, from)
		if err != nil {
			return nil, err
		}
		for more := true; more; {
			p, err := c.Pull(ctx, q, offset, 1024, "*", 0)
			if err != nil {
				return nil, err
			}
			for _, m := range p.Messages {
				list = append(list, toResend(m))
			}
			offset, more = p.Next, p.Next > offset && p.Next < p.Max
		}
	}
	return list, nil
}

func printResent(cmd *cobra.Command, output cli.Format, list []resent) error {
	g := cli.Grid{Header: []any{"BROKER", "OFFSET", "ID", "TOPIC", "SENT TO"}}
	for _, r := range list {
		g.Add(r.Broker, r.Offset, r.ID, r.Topic, cmp.Or(r.To, "-"))
	}
	return cli.Print(cmd, output, list, g)
}
