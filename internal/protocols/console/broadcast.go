package console

import (
	"cmp"
	"slices"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func isBroadcaster(c manage.Client) bool { return c.Model == clients.Broadcasting }

// broadcaster is the client ID if it is that of a connected broadcast member, and otherwise empty.
func broadcaster(g *manage.Group, id string) string {
	if slices.ContainsFunc(g.Clients, func(c manage.Client) bool { return c.ID == id && isBroadcaster(c) }) {
		return id
	}
	return ""
}

// broadcasters lists the broadcast members of a group. For other groups it asks no shard.
func (v *view) broadcasters(g *manage.Group) ([]manage.Broadcaster, error) {
	if len(g.Broadcasters) == 0 && !slices.ContainsFunc(g.Clients, isBroadcaster) {
		return nil, nil
	}
	list, _, err := v.Manage.Broadcasters(v.ctx, v.caller, g.Name, "") // the group names the missing shards
	return list, err
}

func (v *view) memberState(connected bool) ui.Cell {
	if connected {
		return v.Badge(ui.Good, "Connected")
	}
	return kit.Text(v.T("Not connected"))
}

// broadcastCard shows the progress of each broadcast member: connected members first, and the slowest of them at the top.
func (v *view) broadcastCard(g *manage.Group) ui.Block {
	list, err := v.broadcasters(g)
	if err != nil {
		return v.Card("Broadcast members", v.errorBlock(err))
	}
	if len(list) == 0 {
		return nil
	}
	absent := func(b manage.Broadcaster) int {
		if b.Connected {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(list, func(a, b manage.Broadcaster) int { return cmp.Or(absent(a)-absent(b), cmp.Compare(b.Lag, a.Lag)) })
	t := v.Table("Member", "Topic", "State", "Lag", "Oldest waiting", "Actions")
	for _, b := range kit.Paged(v.Kit, t, "broadcasters", kit.CardRows, list) {
		member, state := kit.Mono(b.Member), v.memberState(b.Connected)
		if b.Connected {
			member = member.To(v.clientAt(g.Name, b.Member))
		}
		if b.ResetPending {
			state = state.WithNote(v.T("Has not followed a reset yet"))
		}
		reset := v.button(admission.ChangeOffsets, "", "Reset member", kit.With(at("groups", g.Name, "reset"), "topic", b.Topic, "member", b.Member))
		t.Add(member, topicLink(b.Topic), state, kit.Number(b.Lag), v.Age(b.LagMillis), kit.Buttons(reset))
	}
	remark := v.Note("Each member gets every message. The group's lag and alarms follow the slowest connected member of each queue.")
	remark += ui.Note(" " + v.caveat(g.Caveats.Lag))
	if g.Config.Attributes[clients.AttributeProgress] != "server" {
		return v.Card("Broadcast members", remark, v.Note("To see and reset members that are not connected, give the group the attribute broadcast.progress=server."), t)
	}
	return v.Card("Broadcast members", remark, t)
}

// memberChoice offers all broadcast members, or one.
func (v *view) memberChoice(list []manage.Broadcaster) ui.Field {
	ids := []string{v.Param("member")} // an unknown member must not turn into all members
	for _, b := range list {
		ids = append(ids, b.Member)
	}
	slices.Sort(ids)
	options := []ui.Option{v.Option("All members", "")}
	for _, id := range slices.Compact(ids) {
		if id != "" {
			options = append(options, ui.Option{Value: id, Text: id})
		}
	}
	return v.Choice("Member", "member", "", options...)
}

// memberMoves shows what a reset means for each broadcast member.
func (v *view) memberMoves(list []manage.MemberMove) ui.Block {
	if len(list) == 0 {
		return nil
	}
	t := v.Table("Member", "State", "Delivered again", "Skipped")
	for _, m := range kit.Paged(v.Kit, t, "members", kit.CardRows, list) {
		t.Add(kit.Mono(m.Member), v.memberState(m.Connected), kit.Number(m.Repeated), kit.Number(m.Skipped))
	}
	return t
}
