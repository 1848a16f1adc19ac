package broker

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/entry"
	"github.com/metaqio/metaq/internal/filter"
	"github.com/metaqio/metaq/message"
)

// Classic clients divide the queues of a topic among all members of their group, whatever these subscribe. Where members differ, as they do during a
// deployment that changes a tag or a topic, a message would be lost with the member that has its queue and does not want it.
//
// So such a group is split: members with the same subscriptions are a subgroup. They are told only of each other, and so divide all queues among
// themselves. Each subgroup has offsets of its own, under the name GROUP@subscription-HASH; those of the group follow the slowest one that is connected.
// A message that several subgroups want goes to one of them: see share.go.

const (
	subgroupMark = "subscription-"
	// maxSubgroups bounds the work for each message of a split group. Members beyond it are treated as if it were not split.
	maxSubgroups = 64
	// subgroupAbsence is how long a subgroup without members keeps its offsets while the rest of its group is connected.
	subgroupAbsence = 10 * time.Minute
)

// subgroup is the members of a group that subscribe the same.
type subgroup struct {
	name     string
	consumer *Consumer // what they subscribe; nil: none has connected since the start
	members  int
	came     time.Time // tells it from an earlier one of its name
	left     time.Time // since when it has had none
}

// split is the subgroups of a group, by name. Immutable.
type split struct{ subgroups []subgroup }

// all lists the subgroups; a group that is not split (nil) has none.
func (s *split) all() []subgroup {
	if s == nil {
		return nil
	}
	return s.subgroups
}

func (s *split) has(name string) bool {
	return slices.ContainsFunc(s.all(), func(g subgroup) bool { return g.name == name })
}

// reads says whether connected members subscribe a topic.
func (g *subgroup) reads(topic []byte) bool { return g.members > 0 && g.consumer.Of(topic) != nil }

// wishes lists what a consumer subscribes but its retry topic, in a form that is the same for those who want the same.
func (c *Consumer) wishes() (list []string) {
	for i := range c.Subscriptions {
		s := &c.Subscriptions[i]
		switch {
		case s.Topic == message.RetryTopic(c.Group):
		case filter.IsTag(s.Type) && s.filter.All():
			list = append(list, s.Topic+" (*)")
		case filter.IsTag(s.Type):
			list = append(list, s.Topic+" ("+strings.Join(s.filter.Tags(), " || ")+")")
		default:
			list = append(list, s.Topic+" ("+s.Type+": "+s.Expression+")")
		}
	}
	slices.Sort(list)
	return list
}

// subgroupName is part of the stored data. It is "" for members that divide no queues: they broadcast, or choose their queues themselves.
func (c *Consumer) subgroupName() string {
	if c.Model == Broadcasting || len(c.Subscriptions) == 0 {
		return ""
	}
	sum := sha256.Sum256([]byte(strings.Join(c.wishes(), "\x00")))
	return memberName(c.Group, fmt.Sprintf("%s%x", subgroupMark, sum[:8]))
}

// regroup finds the subgroups of a group whose members have changed. REQUIRES: mu.
func (t *clients) regroup(group string) {
	list, now := slices.Clone(t.splits[group].all()), time.Now()
	for i := range list {
		if list[i].members > 0 {
			list[i].members, list[i].left = 0, now
		}
	}
	for c := range t.groups[group] {
		n := c.consumers[group]
		i := slices.IndexFunc(list, func(g subgroup) bool { return g.name == n.subgroup })
		switch {
		case i >= 0:
			list[i].consumer = n
			list[i].members++
		case n.subgroup != "" && len(list) <= maxSubgroups:
			list = append(list, subgroup{name: n.subgroup, consumer: n, members: 1, came: now})
		}
	}
	if len(list) > maxSubgroups {
		out := maxSubgroups // the newcomer, unless one is absent
		for i, g := range list {
			if g.members == 0 && (out == maxSubgroups || g.left.Before(list[out].left)) {
				out = i
			}
		}
		t.retired[list[out].name] = struct{}{}
		list = slices.Delete(list, out, out+1)
	}
	if len(list) > 1 || t.splits[group] != nil {
		slices.SortFunc(list, func(a, b subgroup) int { return strings.Compare(a.name, b.name) })
		t.splits[group] = &split{list}
	}
}

// role is what a client is to a group.
type role struct {
	consumer *Consumer // nil: it is no member
	split    *split    // of the group; nil: it is not split
	name     string    // under which its offsets are kept: that of its subgroup, or else of the group
}

func (t *clients) role(c *Client, group string) role {
	t.mu.RLock()
	defer t.mu.RUnlock()
	r := role{split: t.splits[group], name: group}
	if c != nil {
		r.consumer = c.consumers[group]
	}
	if r.consumer != nil && r.split.has(r.consumer.subgroup) {
		r.name = r.consumer.subgroup
	}
	return r
}

// divides says whether it is a member that leaves queues to others.
func (r *role) divides() bool { return r.consumer != nil && r.consumer.Model != Broadcasting }

// Partners lists the client ids of those with whom a client divides the queues of a group, each once and in order. Who is no member is told of all.
func (b *Broker) Partners(group string, c *Client) (ids []string) {
	own := b.clients.role(c, group)
	if c != nil {
		c.balances.Store(true)
	}
	for _, m := range b.Members(group) {
		switch {
		case own.name != group && m.Consumer.subgroup != own.name:
		case own.consumer != nil && own.consumer.subgroup != "" && m.Consumer.subgroup == "": // it would not read its share
		default:
			ids = append(ids, m.Client.ID)
		}
	}
	return slices.Compact(ids)
}

// resumeGroups notes at the start which groups may have members from before, and which were split.
func (b *Broker) resumeGroups() {
	b.resumed = map[string]bool{}
	for _, name := range b.offsets.Groups() {
		b.resumed[name] = true
		if group, rest, ok := splitMember(name); ok && strings.HasPrefix(rest, subgroupMark) {
			b.clients.splits[group] = &split{append(b.clients.splits[group].all(), subgroup{name: name, left: time.Now()})}
		}
	}
}

// retire takes out subgroups that have been absent for too long, and the last one of a group: it is the group again. It returns all whose offsets can go.
func (t *clients) retire(now time.Time) (absent, last []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for group, s := range t.splits {
		var list []subgroup
		for _, g := range s.subgroups {
			if len(t.groups[group]) == 0 {
				g.left = now
			}
			if g.members == 0 && now.Sub(g.left) > subgroupAbsence {
				t.retired[g.name] = struct{}{}
			} else {
				list = append(list, g)
			}
		}
		switch {
		case len(list) == 0:
			delete(t.splits, group)
		case len(list) == 1 && list[0].members > 0:
			delete(t.splits, group)
			last = append(last, list[0].name)
		case !slices.Equal(list, s.subgroups):
			t.splits[group] = &split{list}
		}
	}
	for name := range t.retired {
		if group, _, _ := splitMember(name); !t.splits[group].has(name) {
			absent = append(absent, name)
		}
	}
	clear(t.retired)
	return absent, last
}

// runSubgroups retires subgroups until ctx ends.
func (b *Broker) runSubgroups(ctx context.Context) error {
	tick := time.NewTicker(subgroupAbsence / 10)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			b.retireSubgroups(ctx)
		}
	}
}

// retireSubgroups deletes the offsets of subgroups that have ended. If that fails, the next start finds them and they end again.
func (b *Broker) retireSubgroups(ctx context.Context) {
	absent, last := b.clients.retire(time.Now())
	var commands []entry.Command
	for _, name := range last {
		commands = append(commands, b.inherit(name)...)
	}
	for _, name := range absent {
		group, _, _ := splitMember(name)
		b.log.Info("a subscription has left its group: messages that only it wanted are passed over", "group", group, "subgroup", name)
	}
	for _, name := range append(absent, last...) {
		commands = append(commands, &entry.DeleteGroup{Name: name, CleanOffsets: true})
	}
	if commands == nil {
		return
	}
	if err := b.do(ctx, commands...); err != nil && ctx.Err() == nil {
		b.log.Warn("the offsets of former subscriptions could not be deleted", "error", err)
	}
}

// inherit is the commands by which a group goes on where its last subgroup is.
func (b *Broker) inherit(name string) (commands []entry.Command) {
	group, _, _ := splitMember(name)
	for _, topic := range b.TopicsOf(name) {
		commands = append(commands, &entry.CommitOffsets{Group: group, Topic: topic, Items: b.committed(name, topic)})
	}
	return commands
}

// resetSubgroups is the commands by which a reset of a group counts for its subgroups too.
func (b *Broker) resetSubgroups(reset entry.ResetOffsets) (commands []entry.Command) {
	for _, g := range b.clients.role(nil, reset.Group).split.all() {
		own := reset
		own.Group = g.name
		commands = append(commands, &own)
	}
	return commands
}

// forgetSubgroups is for a group whose offsets were deleted.
func (t *clients) forgetSubgroups(group string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.splits, group)
	t.regroup(group)
}
