package manage

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// MaxResetOffsets is how many offsets one [Reset] can list.
const MaxResetOffsets = 500

// Reset is a request to move a group's offsets.
type Reset struct {
	Topic       string        `json:"topic" maxLength:"255"`
	To          string        `json:"to,omitempty" example:"earliest" doc:"earliest, latest, an offset, an RFC 3339 time, or an age like 90m or 2d."`
	LikeGroup   string        `json:"like_group,omitempty" doc:"Instead of to: the offsets of another group."`
	Offsets     []QueueOffset `json:"offsets,omitempty" maxItems:"500" doc:"Instead of to: exactly these, for example those of a dry run."`
	Member      string        `json:"member,omitempty" maxLength:"255" doc:"The client ID of a broadcast member. Without it, all broadcast members of the topic are reset."`
	Shard       string        `json:"shard,omitempty"`
	Queue       *int32        `json:"queue,omitempty" minimum:"0" doc:"Only this queue, in the shards that have it."`
	CreateGroup bool          `json:"create_group,omitempty" doc:"Create a missing group, as its first consumer would."`
	DryRun      bool          `json:"dry_run,omitempty" doc:"Only tell what would happen."`
}

// QueueOffset is an offset that a reset is to set.
type QueueOffset struct {
	Shard  string `json:"shard" maxLength:"255"`
	Queue  int32  `json:"queue" minimum:"0"`
	Offset int64  `json:"offset" minimum:"0"`
}

// Moves describes the effect of an offset reset.
type Moves struct {
	Queues   []Move       `json:"queues"`
	Repeated int64        `json:"repeated" doc:"Messages that are consumed again; in a broadcast group, the sum over its members."`
	Skipped  int64        `json:"skipped" doc:"Messages that are never consumed; in a broadcast group, the sum over its members."`
	Members  []MemberMove `json:"members,omitempty" doc:"The broadcast members that are reset."`
	Time     time.Time    `json:"time,omitzero" cbor:"-" doc:"The time that to stands for. Pass it, or the offsets, to do what a dry run has shown."`
	Future   bool         `json:"future,omitempty" cbor:"-" doc:"The time to reset to has not come yet."`
	Note     string       `json:"note,omitempty" cbor:"-" doc:"What a time in the future means, for people."`
	Warning  string       `json:"warning,omitempty" doc:"Which consumers of the group do not follow."`
}

// Pinned returns the reset that does later what its dry run has shown. It names the offsets or, if those are too many, the time.
func (r *Reset) Pinned(shown *Moves) Reset {
	p := *r
	switch {
	case len(shown.Queues) > 0 && len(shown.Queues) <= MaxResetOffsets:
		p.To, p.LikeGroup, p.Queue, p.Offsets = "", "", nil, nil
		for _, m := range shown.Queues {
			p.Offsets = append(p.Offsets, QueueOffset{m.Shard, m.Queue, m.To})
		}
	case !shown.Time.IsZero():
		p.To = shown.Time.Format(time.RFC3339Nano)
	}
	return p
}

// MemberMove is what a reset does to a broadcast member.
type MemberMove struct {
	Member    string `json:"member"`
	Connected bool   `json:"connected" doc:"An absent member follows the reset when it returns."`
	Repeated  int64  `json:"repeated"`
	Skipped   int64  `json:"skipped"`
}

// add adds what the reset does in another shard.
func (m *Moves) add(p Moves) {
	m.Warning = cmp.Or(m.Warning, p.Warning)
	m.Queues, m.Repeated, m.Skipped = append(m.Queues, p.Queues...), m.Repeated+p.Repeated, m.Skipped+p.Skipped
	for _, member := range p.Members {
		i, found := slices.BinarySearchFunc(m.Members, member.Member, func(m MemberMove, id string) int { return cmp.Compare(m.Member, id) })
		if !found {
			m.Members = slices.Insert(m.Members, i, MemberMove{Member: member.Member})
		}
		sum := &m.Members[i]
		sum.Connected, sum.Repeated, sum.Skipped = sum.Connected || member.Connected, sum.Repeated+member.Repeated, sum.Skipped+member.Skipped
	}
}

// shardMoves is what a reset does in one shard.
type shardMoves struct {
	Moves
	Ineffective bool // the group is made for broadcast members, and has none in the topic
}

// Move is the effect of an offset reset on one queue.
type Move struct {
	Shard    string `json:"shard"`
	Queue    int32  `json:"queue"`
	From     int64  `json:"from" doc:"-1 if there was no offset. In a broadcast group, that of the slowest member."`
	To       int64  `json:"to"`
	Repeated int64  `json:"repeated,omitempty"`
	Skipped  int64  `json:"skipped,omitempty"`
	Lag      int64  `json:"lag,omitempty" doc:"Messages from the new offset on."`
}

// reset is a validated Reset.
type reset struct {
	Reset
	Of           offsetsOf
	Place        QueuePosition
	Broadcasters []string // the members that any shard knows, in a reset of a whole group
}

// check refuses a reset whose topic or group the shard does not have.
func (r *reset) check(s Shard) error {
	if _, ok := s.Group(r.Of.Group); ok || !r.CreateGroup || r.Member != "" {
		return cmp.Or(r.Of.check(s), s.admin().CheckReset(r.Of.name()), s.checkNotLite(r.Of.Group, r.Topic))
	}
	if _, ok := s.hosted(r.Topic); !ok {
		return NoTopic(r.Topic)
	}
	return checkName(message.ValidGroup(r.Of.Group))
}

// listed returns the offsets that the request lists for a shard.
func (r *reset) listed(shard string, queues []admin.Backlog) (items []entry.QueueAt, err error) {
	for _, o := range r.Offsets {
		switch {
		case o.Shard != shard || o.Queue < 0 || int(o.Queue) >= len(queues): // ResetOffsets notices those that no shard has
		case o.Offset < 0 || o.Offset > int64(queues[o.Queue].Max):
			return nil, invalid("queue %d of topic %s on %s ends at offset %d, so it has no offset %d", o.Queue, r.Topic, shard, queues[o.Queue].Max, o.Offset)
		default:
			items = append(items, entry.QueueAt{Queue: o.Queue, Offset: message.QueueOffset(o.Offset)})
		}
	}
	return items, nil
}

// plan finds the new offsets.
func (r *reset) plan(ctx context.Context, s Shard, queues []admin.Backlog) (items []entry.QueueAt, err error) {
	if len(r.Offsets) > 0 {
		return r.listed(s.Name, queues)
	}
	if r.LikeGroup != "" {
		queues = slices.DeleteFunc(s.admin().Backlog(r.LikeGroup, r.Topic), func(b admin.Backlog) bool { return b.Offset < 0 })
		if _, ok := s.Group(r.LikeGroup); !ok && len(queues) == 0 { // a deleted group may have kept its offsets
			return nil, NoGroup(r.LikeGroup)
		}
	}
	for _, q := range queues {
		if r.Queue != nil && *r.Queue != q.Queue {
			continue
		}
		to := q.Resume
		switch r.Place.Kind {
		case Earliest:
			to = q.Min
		case Latest:
			to = q.Max
		case AtOffset:
			if to = message.QueueOffset(r.Place.At); to < q.Min || to > q.Max {
				return nil, invalid("queue %d of topic %s on %s has offsets %d to %d, not %d", q.Queue, r.Topic, s.Name, q.Min, q.Max, to)
			}
		case AtTime:
			if to, err = s.admin().SearchOffset(ctx, r.Topic, q.Queue, r.Place.At, false); err != nil {
				return nil, err
			}
			to = max(to, q.Min)
		}
		items = append(items, entry.QueueAt{Queue: q.Queue, Offset: to})
	}
	return items, nil
}

// apply sets the planned offsets.
func (r *reset) apply(ctx context.Context, s Shard, planned []entry.QueueAt) error {
	if r.CreateGroup {
		if err := s.Registry.EnsureGroups(ctx, []string{r.Of.Group}); err != nil {
			return err
		}
	}
	_, err := s.admin().ResetGroup(ctx, &admin.ResetRequest{Group: r.Of.name(), Topic: r.Topic, Offsets: planned, Force: true, Members: r.Broadcasters})
	return err
}

// groupMove counts what a new offset means for members that divide the queues.
func (r *reset) groupMove(s Shard, was admin.Backlog, to message.QueueOffset) Move {
	next := max(to, was.Min)
	ahead := int64(next - max(was.Offset, was.Min))
	m := Move{s.Name, was.Queue, int64(was.Offset), int64(to), max(-ahead, 0), max(ahead, 0), int64(max(was.Max-next, 0))}
	if was.Given > 0 { // a reset ends all leases, and members drop what they have fetched
		passed := s.admin().LeasedBefore(r.Of.name(), r.Topic, was.Queue, was.Offset)
		m.Skipped += s.admin().LeasedBefore(r.Of.name(), r.Topic, was.Queue, min(next, was.Offset))
		m.Repeated += max(was.Given-passed-max(ahead, 0), 0)
	}
	if was.Resume < was.Offset { // the group has not been given the messages that wait in message groups
		m.Skipped += s.admin().WaitingBetween(r.Of.name(), r.Topic, was.Queue, 0, next)
		m.Repeated -= s.admin().WaitingBetween(r.Of.name(), r.Topic, was.Queue, next, was.Offset)
	}
	return m
}

// addMember counts what the move means for a broadcast member. Messages in flight count as repeated or as skipped, whichever they may become.
func (m *Move) addMember(sum *MemberMove, was admin.Backlog) {
	if was.Offset < 0 {
		return
	}
	if m.From < 0 || int64(was.Offset) < m.From {
		m.From = int64(was.Offset)
	}
	from, to := int64(max(was.Offset, was.Min)), max(m.To, int64(was.Min))
	repeated, skipped := max(from+was.Given-to, 0), max(to-from, 0)
	m.Repeated, m.Skipped, sum.Repeated, sum.Skipped = m.Repeated+repeated, m.Skipped+skipped, sum.Repeated+repeated, sum.Skipped+skipped
}

// count finds what the planned offsets mean for the group and for each of its broadcast members.
func (r *reset) count(s Shard, before []admin.Backlog, planned []entry.QueueAt) (moves shardMoves) {
	members := slices.DeleteFunc(s.admin().MemberBacklogs(r.Of.Group, r.Topic), func(m admin.MemberBacklog) bool { return r.Member != "" && m.ID != r.Member })
	for _, m := range members {
		moves.Members = append(moves.Members, MemberMove{Member: m.ID, Connected: m.Connected})
	}
	_, others := s.Clients.Broadcasters(r.Of.Group)
	membersOnly := len(members)+len(r.Broadcasters) > 0 && (others == 0 || r.Member != "")
	for _, to := range planned {
		if int(to.Queue) >= len(before) {
			continue
		}
		move := r.groupMove(s, before[to.Queue], to.Offset)
		if membersOnly {
			move.From, move.Repeated, move.Skipped = -1, 0, 0
		}
		for i, m := range members {
			if int(to.Queue) < len(m.Queues) {
				move.addMember(&moves.Members[i], m.Queues[to.Queue])
			}
		}
		moves.add(Moves{Queues: []Move{move}, Repeated: move.Repeated, Skipped: move.Skipped})
	}
	g, _ := s.Group(r.Of.Group)
	moves.Ineffective = clients.KeepsProgress(&g) && r.Member == "" && len(members)+others == 0 &&
		!slices.ContainsFunc(before, func(b admin.Backlog) bool { return b.Offset >= 0 })
	return moves
}

func resetShard(ctx context.Context, s Shard, r reset) (moves shardMoves, _ error) {
	if err := r.check(s); err != nil {
		return moves, err
	}
	before := s.admin().Backlog(r.Of.name(), r.Topic)
	items, err := r.plan(ctx, s, before)
	moves = r.count(s, before, items)
	moves.Warning = s.caveats(r.Of.Group).Reset
	if err == nil && !r.DryRun && len(items) > 0 {
		err = r.apply(ctx, s, items)
	}
	return moves, WithDefaultReason(err, refusal.Conflict)
}

var (
	// One handler is registered under three names, because nodes of an older release call all three.
	resetOp          = Define("reset-offsets", resetShard)
	extendedResetOp  = Define("reset-offsets-extended", resetShard)
	broadcastResetOp = Define("reset-offsets-broadcast", resetShard)
)

// op chooses the operation by what the reset uses.
func (r *reset) op() Op[reset, shardMoves] {
	switch {
	case len(r.Broadcasters) > 0:
		return broadcastResetOp
	case r.CreateGroup || len(r.Offsets) > 0 || r.Place.Kind == AtOffset && r.Queue == nil ||
		r.LikeGroup != "" && (r.Member != "" || r.Queue != nil):
		return extendedResetOp
	}
	return resetOp
}

// run makes the reset, or its dry run, in all shards that it concerns.
func (r *reset) run(ctx context.Context, m *Service, c *broker.Caller) (Moves, error) {
	parts, missing, err := r.op().Some(ctx, m, c, r.Shard, *r)
	if err := RequireAll(missing, err); err != nil {
		return Moves{}, err
	}
	moves, ineffective := Moves{Queues: []Move{}}, r.DryRun
	for _, p := range parts {
		moves.add(p.Moves)
		ineffective = ineffective && p.Ineffective
	}
	switch {
	case r.Queue != nil && len(moves.Queues) == 0 && r.LikeGroup != "":
		return Moves{}, refusal.New(refusal.InvalidQueue, "group %s has no offset in queue %d of topic %s", r.LikeGroup, *r.Queue, r.Topic)
	case r.Queue != nil && len(moves.Queues) == 0:
		return Moves{}, refusal.New(refusal.InvalidQueue, "topic %s has no queue %d that is read", r.Topic, *r.Queue)
	case len(moves.Queues) < len(r.Offsets):
		return Moves{}, refusal.New(refusal.InvalidQueue, "topic %s has only %d of the %d queues in offsets", r.Topic, len(moves.Queues), len(r.Offsets))
	case ineffective:
		return Moves{}, &refusal.Error{
			Reason: refusal.Conflict, Text: fmt.Sprintf("no broadcast member of group %s has read topic %s, so the reset would move nobody", r.Of.Group, r.Topic),
			Next: "Start the members first, or name a member to set where it starts.",
		}
	}
	if r.Place.Kind == AtTime {
		moves.Time = TimeFromMillis(r.Place.At)
	}
	if moves.Future = r.Place.Kind == AtTime && r.Place.At > m.catalog.Admin(nil).Now(); moves.Future {
		moves.Note = TimeFromMillis(r.Place.At).Format(time.RFC3339) + " is in the future: the group skips all stored messages, and gets new ones at once"
	}
	return moves, nil
}

// ResetOffsets moves the offsets of a group; connected members follow. Nothing changes unless all shards agree to a dry run.
func (m *Service) ResetOffsets(ctx context.Context, c *broker.Caller, group string, r Reset) (Moves, error) {
	action := admission.ChangeOffsets
	if r.DryRun {
		action = admission.View
	}
	r.Topic, r.LikeGroup = m.StoredTopic(r.Topic), names.StoredGroup(r.LikeGroup)
	to, err := m.ParseQueuePosition("to", r.To)
	if err = cmp.Or(m.admitReset(c, action, group, &r), err, r.validate(group)); err != nil {
		return Moves{}, err
	}
	checked := reset{Reset: r, Of: offsetsOf{group, r.Topic, r.Member}, Place: to}
	checked.DryRun = true
	moves, err := checked.run(ctx, m, c)
	if err == nil && r.Member == "" && len(moves.Members) > 0 { // a shard that has just changed its leader may not know every member
		for _, member := range moves.Members {
			checked.Broadcasters = append(checked.Broadcasters, member.Member)
		}
		moves, err = checked.run(ctx, m, c)
	}
	if err != nil || r.DryRun {
		return moves, err
	}
	checked.DryRun = false
	return checked.run(ctx, m, c)
}

// admitReset asks for each group that a reset names, with its topic, as the classic protocol does.
func (m *Service) admitReset(c *broker.Caller, action admission.Action, group string, r *Reset) error {
	if err := m.Admit(c, action, admission.Consumption(group, r.Topic)); err != nil || r.LikeGroup == "" {
		return err
	}
	return m.Admit(c, action, admission.Consumption(r.LikeGroup, r.Topic))
}

func (r *Reset) validate(group string) error {
	queues := map[QueueOffset]bool{}
	for _, o := range r.Offsets {
		queues[QueueOffset{Shard: o.Shard, Queue: o.Queue}] = true
	}
	switch {
	case min(len(r.To), 1)+min(len(r.LikeGroup), 1)+min(len(r.Offsets), 1) != 1:
		return invalid("a reset needs exactly one of to, like_group and offsets")
	case r.Queue != nil && len(r.Offsets) > 0:
		return invalid("queue goes only with to or like_group")
	case r.LikeGroup == group && r.Member == "":
		return invalid("like_group names another group")
	case len(queues) < len(r.Offsets):
		return invalid("offsets names a queue twice")
	}
	return nil
}
