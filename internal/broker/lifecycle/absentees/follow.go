package absentees

import (
	"cmp"
	"context"
	"slices"

	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/filter"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// actor is whom the log names for a reset that has followed the group.
const actor = "absent subscription"

// follow examines what the group has passed since the last round, and moves the offsets of the subgroup up to the first missed messages.
// They stay during a short absence, since a member may have set them back to get messages again that others have had.
func (r *round) follow(ctx context.Context, row subgroup) (gaps []gap, err error) {
	type place struct {
		topic string
		queue int32
	}
	known := map[place]gap{}
	for _, g := range row.Gaps {
		known[place{g.Topic, g.Queue}] = g
	}
	var commands []entry.Command
	moves := row.Away >= clients.SubgroupAbsence.Milliseconds()
	for _, topic := range r.store.TopicsOf(r.group) {
		id, subscribes := r.pairID(topic), slices.ContainsFunc(row.Subscriptions, func(s subscription) bool { return s.Topic == topic })
		for _, passed := range r.store.Committed(r.group, topic) {
			own, pending := r.offsetOf(r.name, topic, passed.Queue)
			if own == offset.None && !subscribes {
				continue
			}
			g, ok := known[place{topic, passed.Queue}]
			if !ok || g.ID != id || g.Own != own { // its offset was set, or the topic was made again
				g = gap{Topic: topic, ID: id, Queue: passed.Queue, Own: own, Held: own}
				if g.Next, err = r.start(row, g, passed.Offset); err != nil {
					return nil, err
				}
			}
			if err := r.examine(ctx, row, &g, passed.Offset); err != nil {
				return nil, err
			}
			if moves && g.Own != g.Held {
				g.Own, commands = g.Held, append(commands, r.move(g, pending))
			}
			if g.Missed > 0 || g.Own != g.Next { // else the offset of the subgroup says all
				gaps = append(gaps, g)
			}
		}
	}
	if r.hasChanged(row) {
		return row.Gaps, nil
	}
	return gaps, r.store.DoAll(ctx, commands...)
}

// move returns the command that sets the offset of the subgroup to the held one. While a reset is pending, a commit would not count.
func (r *round) move(g gap, pending bool) entry.Command {
	items := []entry.QueueAt{{Queue: g.Queue, Offset: g.Held}}
	if pending {
		return &entry.ResetOffsets{Group: r.name, Topic: g.Topic, Items: items, Pending: true, Actor: actor}
	}
	return &entry.CommitOffsets{Group: r.name, Topic: g.Topic, Items: items}
}

// hasChanged reports whether the subgroup has returned or ended during the round.
func (r *round) hasChanged(row subgroup) bool {
	return !slices.ContainsFunc(r.clients.Role(nil, r.group).Split.All(), func(g clients.Subgroup) bool {
		return g.Name == r.name && g.Members == 0 && (g.Consumer == nil || g.LeftAt == row.LeftAt)
	})
}

// start returns where a new gap begins. A subgroup without an offset has certainly not had the messages that came after it had left.
func (r *round) start(row subgroup, g gap, passed message.QueueOffset) (message.QueueOffset, error) {
	w, ok := r.store.Window(g.Topic, g.Queue)
	switch {
	case g.Held != offset.None:
		return g.Held, nil
	case !ok || row.LeftAt == 0:
		return passed, nil
	}
	since, err := w.Since(row.LeftAt)
	return min(since, passed), err
}

// rival is the filter of another subgroup, which has consumed what it wants before an offset.
type rival struct {
	filter filter.Filter
	before message.QueueOffset
}

// rivalsIn lists the other subgroups that subscribe the topic of a gap. The group has come to passed.
func (r *round) rivalsIn(g *gap, passed message.QueueOffset) (list []rival) {
	for _, other := range r.split.All() {
		row, _ := subgroups.Get(r.records, other.Name)
		if other.Consumer != nil {
			row.Value.Subscriptions = subscriptionsOf(other.Consumer)
		}
		f, wants := r.filterOf(row.Value, g.Topic)
		if !wants || other.Name == r.name {
			continue
		}
		at, _ := r.offsetOf(other.Name, g.Topic, g.Queue)
		if at == offset.None && other.Members > 0 {
			at = passed
		}
		list = append(list, rival{f, at})
	}
	return list
}

// filterOf returns the filter of a subgroup for a topic. ok is false if the subgroup wants nothing there, or if its expression is refused.
func (r *round) filterOf(row subgroup, topic string) (f filter.Filter, ok bool) {
	i := slices.IndexFunc(row.Subscriptions, func(s subscription) bool { return s.Topic == topic })
	if i < 0 {
		return f, false
	}
	f, err := r.clients.ParseFilter([]byte(row.Subscriptions[i].Type), []byte(row.Subscriptions[i].Expression))
	return f, err == nil
}

// examine extends a gap up to an offset. The held offset follows until the first missed message.
func (r *round) examine(ctx context.Context, row subgroup, g *gap, until message.QueueOffset) error {
	w, exists := r.store.Window(g.Topic, g.Queue)
	if until <= g.Next || !exists {
		return nil
	}
	own, wants := r.filterOf(row, g.Topic)
	rivals, block := r.rivalsIn(g, until), make([]queue.Entry, min(until-g.Next, 1024))
	for next := max(g.Next, w.Logged()); wants && next < until; {
		found, err := r.store.RawEntries(w.Queue, next, block)
		if err != nil || ctx.Err() != nil {
			return cmp.Or(err, ctx.Err())
		}
		if len(found) == 0 {
			break
		}
		w.Queue.HideAborted(found)
		for _, e := range found {
			next = e.Offset + 1
			if e.Offset >= until {
				break
			}
			missed, err := r.isMissed(e, &own, rivals)
			if err != nil {
				return err
			}
			if missed {
				g.hold(e.Offset)
				g.Missed++
			}
		}
	}
	g.hold(until)
	g.Next = until
	return nil
}

// hold moves the held offset forward, unless the subgroup has no offset or has missed a message.
func (g *gap) hold(at message.QueueOffset) {
	if g.Held != offset.None && g.Missed == 0 {
		g.Held = at
	}
}

// isMissed reports whether a filter wants a message that no rival has consumed. It reads the message only if the index cannot tell.
func (r *round) isMissed(e queue.Entry, own *filter.Filter, rivals []rival) (bool, error) {
	if e.Size == 0 || !own.MatchTag(e.Tag) || slices.ContainsFunc(rivals, func(o rival) bool { return e.Offset < o.before && o.filter.All() }) {
		return false, nil
	}
	record, err := r.store.Record(e)
	if store.IsGone(err) {
		return false, nil
	}
	consumed := func(o rival) bool { return e.Offset < o.before && o.filter.MatchProperties(record.Properties) }
	return err == nil && own.MatchProperties(record.Properties) && !slices.ContainsFunc(rivals, consumed), err
}

// isCovered reports whether the connected members pass over no message that a subgroup wants, whatever is sent. The offsets of the group
// keep the messages of a topic that no member reads.
func (r *round) isCovered(row subgroup) bool {
	for _, s := range row.Subscriptions {
		own, wants := r.filterOf(row, s.Topic)
		tags, read, covered := own.Tags(), false, false
		byTags := len(tags) > 0
		for _, g := range r.split.All() {
			if !g.Reads([]byte(s.Topic)) {
				continue
			}
			other := g.Consumer.Of([]byte(s.Topic))
			theirs := other.Filter.Tags()
			tags = slices.DeleteFunc(tags, func(tag string) bool { return slices.Contains(theirs, tag) })
			read = true
			covered = covered || other.Filter.All() || other.Type == s.Type && other.Expression == s.Expression || byTags && len(tags) == 0
		}
		if wants && read && !covered {
			return false
		}
	}
	return true
}
