package admin

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// The oldest client versions that support relayed administrative requests and offset resets.
const (
	versionRelay = 62 // 3.1.8-SNAPSHOT
	versionReset = 28 // 3.0.7-SNAPSHOT
)

// member finds a connected member of a group by its client ID. Of several matches, it returns the one with the latest heartbeat.
func (a *Admin) member(group, clientID string) (*clients.Client, error) {
	found := a.f.Clients.Newest(group, clientID)
	switch {
	case found == nil:
		return nil, refusal.New(refusal.Internal, "The Consumer <%s> <%s> not online", group, clientID)
	case isSilent(found):
		return nil, answersNothing(group, found)
	case found.Version < versionRelay:
		return nil, refusal.New(refusal.Internal, "The Consumer <%s> Version <%d> too low to finish, please upgrade it to V3_1_8_SNAPSHOT", clientID, found.Version)
	}
	return found, nil
}

// isSilent reports whether the client's protocol has no requests from the server.
func isSilent(c *clients.Client) bool { return c.Traits().Coordinated || c.Traits().Memberless }

func answersNothing(group string, c *clients.Client) error {
	return refusal.New(refusal.Unsupported, "member %s of group %s uses %s, and answers no questions of the server",
		c.ID, group, c.Traits().Title)
}

// noAnswerError returns the error for a client that does not answer an administrative request.
func noAnswerError(group, clientID string, err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return refusal.New(refusal.ClientSilent, "consumer <%s> <%s> Timeout: it has not answered in time", group, clientID)
	}
	return refusal.New(refusal.Internal, "invoke consumer <%s> <%s> Exception: %v", group, clientID, err)
}

// RunningInfo asks a member of a group for its runtime status, with thread stacks if stacks is set.
func (a *Admin) RunningInfo(ctx context.Context, group, clientID string, stacks bool) (clients.Told, error) {
	c, err := a.member(group, clientID)
	if err != nil {
		return clients.Told{}, err
	}
	told, err := c.Peer.RunningInfo(ctx, group, clientID, stacks)
	if err != nil {
		return clients.Told{}, noAnswerError(group, clientID, err)
	}
	return told, nil
}

// ConsumeNow asks a member of a group to consume the message at a log position immediately, bypassing the queue. topic may be empty.
func (a *Admin) ConsumeNow(ctx context.Context, group, clientID, topic, id string, pos message.Position) (clients.Told, error) {
	c, err := a.member(group, clientID)
	if err != nil {
		return clients.Told{}, err
	}
	raw, rec, err := a.readableRecord(pos)
	if err == nil {
		err = a.CheckBody(&rec) // the consumer may be the caller's own
	}
	if err != nil {
		return clients.Told{}, err
	}
	topic = cmp.Or(topic, string(rec.Topic))
	m := &clients.DirectMessage{Group: group, ClientID: clientID, ID: id, Topic: topic, Broker: a.f.Store.Config().Name, Record: raw}
	if t, ok := a.f.Store.Topic(topic); ok {
		m.TopicSysFlag = t.SysFlag
	}
	if g, ok := a.f.Store.Group(group); ok {
		m.GroupSysFlag = g.SysFlag
	}
	a.f.Audit.RecordCompleted(ctx, a.caller, audit.Change{Action: "consume directly", Kind: "group", Name: group, After: map[string]any{"client": clientID, "position": pos}})
	told, err := c.Peer.ConsumeNow(ctx, m)
	if err != nil {
		return clients.Told{}, noAnswerError(group, clientID, err)
	}
	return told, nil
}

// ClientOffsets is the offsets up to which one client has consumed its queues.
type ClientOffsets struct {
	ClientID string
	Offsets  map[int32]message.QueueOffset
}

// AskOffsets asks the members of a group, or one of them, up to where they have consumed a topic.
func (a *Admin) AskOffsets(ctx context.Context, group, topic, clientID string) ([]ClientOffsets, error) {
	var out []ClientOffsets
	for _, m := range a.f.Clients.Members(group) {
		c := m.Client
		switch {
		case clientID != "" && c.ID != clientID:
			continue
		case isSilent(c):
			return nil, answersNothing(group, c)
		case c.Version < versionReset:
			return nil, refusal.New(refusal.Internal, "the client does not support this feature. version=%d", c.Version)
		}
		offsets, err := c.Peer.ConsumerOffsets(ctx, group, topic)
		if err != nil {
			return nil, noAnswerError(group, c.ID, err)
		}
		out = append(out, ClientOffsets{c.ID, offsets})
	}
	if len(out) == 0 {
		return nil, refusal.New(refusal.NotOnline, "No Any Consumer online in the consumer group: [%s]", group)
	}
	return out, nil
}

// notifyReset sends the new offsets to the members of a group. This is the client-side reset that RocketMQ used before server-side resets.
func (a *Admin) notifyReset(members []clients.Member, r *ResetRequest, items []entry.QueueAt) error {
	for _, m := range members {
		if m.Client.Version < versionReset {
			return refusal.New(refusal.Internal, "the client does not support this feature. version=%d", m.Client.Version)
		}
	}
	for _, m := range members {
		m.Client.Peer.OffsetsReset(&clients.ClientReset{
			Group: r.Group, Topic: r.Topic, Broker: a.f.Store.Config().Name, Items: slices.Clone(items), Timestamp: r.Timestamp, Force: r.Force,
			ForC: m.Client.Language == "CPP",
		})
	}
	return nil
}
