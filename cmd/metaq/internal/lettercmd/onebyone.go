package lettercmd

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/deadletters"
	"github.com/metaqio/metaq/message"
)

// oneByOne chooses and sends the letters in the command: for older releases, independent brokers, and callers that may resend dead letters but not list them.
func (r *resend) oneByOne(ctx context.Context, c *admin.Client) error {
	flags := r.cmd.Flags()
	if r.DeadLetterFilter != (deadletters.DeadLetterFilter{State: r.State, From: r.From}) || flags.Changed("rate") ||
		flags.Changed("state") && r.State != browse.AllStates {
		return fmt.Errorf("only ids and --from can choose dead letters here: %w", errNoStates)
	}
	list, err := pullLetters(ctx, c, r.group, r.ids, cli.PositionFromText(r.From))
	if err != nil {
		return err
	}
	cli.Done(r.cmd, "warning: the server does not tell the states of these dead letters, so some may have been sent again or dismissed before")
	rows := make([]row, len(list))
	for i, m := range list {
		rows[i] = row{Broker: m.Broker, Offset: m.Offset, ID: m.ID, Topic: m.Properties[message.PropertyRetryTopic]}
	}
	if goOn, err := r.confirm(rows); !goOn {
		return err
	}
	for i := range list {
		if rows[i].To, err = c.Resend(ctx, &list[i]); err != nil {
			err = fmt.Errorf("stopped at offset %d of %s, after %d of %d: %w", rows[i].Offset, rows[i].Broker, i, len(list), err)
			return errors.Join(r.print(rows[:i]), err)
		}
	}
	r.done(int64(len(rows)))
	return r.print(rows)
}

// brief drops what a resend does not need of a letter: there may be many.
func brief(m admin.Message) admin.Message {
	m.Body, m.Properties = nil, map[string]string{message.PropertyRetryTopic: m.Properties[message.PropertyRetryTopic]}
	return m
}

// pullLetters finds a group's dead letters by their IDs or, without IDs, all dead letters from a start position on.
func pullLetters(ctx context.Context, c *admin.Client, group string, ids []string, from admin.Place) (list []admin.Message, _ error) {
	topic := message.DLQTopic(group)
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
		case !slices.ContainsFunc(list, func(o admin.Message) bool { return o.OffsetID == m.OffsetID }):
			list = append(list, brief(m))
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
				list = append(list, brief(m))
			}
			offset, more = p.Next, p.Next > offset && p.Next < p.Max
		}
	}
	return list, nil
}
