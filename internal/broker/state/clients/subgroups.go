package clients

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/filter"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// Classic clients divide the queues of a topic among all members of their group, whatever the members subscribe to. Members differ during a
// deployment that changes a tag or a topic. A message would then be lost if the member with its queue does not want the message.
//
// So such a group is split: members with the same subscriptions form a subgroup. They are told only of each other, and so divide all queues
// among themselves. Each subgroup has its own offsets, under the name GROUP@subscription-HASH. The group's offsets follow the slowest
// connected subgroup. A message that several subgroups want goes to one of them: see package pulling.

const (
	// maxSubgroups bounds the work for each message of a split group. Members beyond it are treated as if it were not split.
	maxSubgroups = 64
	// SubgroupAbsence is how long a subgroup without members stays at least, while the rest of its group is connected. See [Table.Staying].
	SubgroupAbsence = 10 * time.Minute
	// retirePeriod is the time between two looks at the subgroups.
	retirePeriod = 10 * time.Second
)

// Subgroup is the members of a group that have identical subscriptions.
type Subgroup struct {
	Name     string
	Consumer *Consumer // what they subscribe; nil: none has connected since the start
	Members  int
	Came     time.Time        // distinguishes the subgroup from an earlier one of the same name
	LeftAt   message.Position // the end of the log when its last member left; 0: it has members, or has had none since the start
	left     time.Time        // since when the subgroup has had no members
}

// Split is the subgroups of a group, by name. Immutable.
type Split struct{ Subgroups []Subgroup }

// All lists the subgroups; a group that is not split (nil) has none.
func (s *Split) All() []Subgroup {
	if s == nil {
		return nil
	}
	return s.Subgroups
}

func (s *Split) Has(name string) bool {
	return slices.ContainsFunc(s.All(), func(g Subgroup) bool { return g.Name == name })
}

// Reads reports whether connected members subscribe a topic.
func (g *Subgroup) Reads(topic []byte) bool { return g.Members > 0 && g.Consumer.Of(topic) != nil }

// subscriptionKeys lists a consumer's subscriptions, except its retry topic, in a canonical form that is equal for equal subscriptions.
func (c *Consumer) subscriptionKeys() (list []string) {
	for i := range c.Subscriptions {
		s := &c.Subscriptions[i]
		switch {
		case s.Topic == message.RetryTopic(c.Group):
		case filter.IsTag(s.Type) && s.Filter.All():
			list = append(list, s.Topic+" (*)")
		case filter.IsTag(s.Type):
			list = append(list, s.Topic+" ("+strings.Join(s.Filter.Tags(), " || ")+")")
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
	sum := sha256.Sum256([]byte(strings.Join(c.subscriptionKeys(), "\x00")))
	return store.MemberName(c.Group, fmt.Sprintf("%s%x", store.SubgroupPrefix, sum[:8]))
}

// Subgroup is the name of the member's subgroup, also while its group is not split; "" if it divides no queues.
func (c *Consumer) Subgroup() string { return c.subgroup }

// regroup finds the subgroups of a group whose members have changed. REQUIRES: mu.
func (t *Table) regroup(group string) {
	list, now := slices.Clone(t.splits[group].All()), time.Now()
	for i := range list {
		if list[i].Members > 0 {
			list[i].Members, list[i].left, list[i].LeftAt = 0, now, t.logEnd()
		}
	}
	for name, members := range t.rosterOf(group).subgroups {
		n := anyOf(members).consumers[group]
		switch i := slices.IndexFunc(list, func(g Subgroup) bool { return g.Name == name }); {
		case i >= 0:
			list[i].Consumer, list[i].Members, list[i].LeftAt = n, len(members), 0
		case len(list) <= maxSubgroups:
			list = append(list, Subgroup{Name: name, Consumer: n, Members: len(members), Came: now})
		}
	}
	if len(list) > maxSubgroups {
		out := maxSubgroups // the newcomer, unless one is absent
		for i, g := range list {
			if g.Members == 0 && (out == maxSubgroups || g.left.Before(list[out].left)) {
				out = i
			}
		}
		t.retired[list[out].Name] = struct{}{}
		list = slices.Delete(list, out, out+1)
	}
	if len(list) > 1 || t.splits[group] != nil {
		slices.SortFunc(list, func(a, b Subgroup) int { return strings.Compare(a.Name, b.Name) })
		t.splits[group] = &Split{list}
	}
}

// logEnd is 0 for a table without a store.
func (t *Table) logEnd() message.Position {
	if t.store == nil {
		return 0
	}
	return t.store.Shard.Applied()
}

// Splits returns the subgroups of all split groups.
func (t *Table) Splits() map[string]*Split {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return maps.Clone(t.splits)
}

// Role describes a client's membership in a group.
type Role struct {
	Consumer *Consumer // nil: it is no member
	Split    *Split    // of the group; nil: it is not split
	Name     string    // under which its offsets are kept: that of its subgroup, or else of the group
	Replaced bool      // a connection to another node has taken over its memberships

	ReplacedBroadcast bool // it is replaced, and was a broadcast member
}

func (t *Table) Role(c *Client, group string) Role {
	t.mu.RLock()
	defer t.mu.RUnlock()
	r := Role{Split: t.splits[group], Name: group}
	if c != nil {
		r.Consumer, r.Replaced = c.consumers[group], c.replaced && !c.distinct
	}
	if r.Replaced {
		_, r.ReplacedBroadcast = c.formerBroadcasts[group]
	}
	if r.Consumer != nil && r.Split.Has(r.Consumer.subgroup) {
		r.Name = r.Consumer.subgroup
	}
	return r
}

// Divides reports whether the client is a member that divides the queues with other members, and does not broadcast.
func (r *Role) Divides() bool { return r.Consumer != nil && r.Consumer.Model != Broadcasting }

// Partners returns the sorted, unique IDs of the clients with which a client divides the queues of a group. A non-member gets the IDs of
// all members.
func (t *Table) Partners(group string, c *Client) (ids []string) {
	own := t.Role(c, group)
	if c != nil {
		c.Balances.Store(true)
	}
	for _, m := range t.Members(group) {
		switch {
		case m.Client.Traits().PopsOnly, m.Client.Traits().Memberless:
		case own.Name != group && m.Consumer.subgroup != own.Name:
		case own.Consumer != nil && own.Consumer.subgroup != "" && m.Consumer.subgroup == "": // it would not read its share
		default:
			ids = append(ids, m.Client.ID)
		}
	}
	return slices.Compact(ids)
}

// resumeGroups records at startup which groups may have had members before, and which groups were split.
func (t *Table) resumeGroups() {
	s := &start{time.Now(), map[string]bool{}}
	defer t.start.Store(s)
	for _, name := range t.store.Offsets.Groups() {
		s.groups[name] = true
		if group, rest, ok := store.SplitMember(name); ok && strings.HasPrefix(rest, store.SubgroupPrefix) {
			t.splits[group] = &Split{append(t.splits[group].All(), Subgroup{Name: name, left: time.Now()})}
		}
	}
}

// retire removes the subgroups that have been absent for too long, and a group's last subgroup, which merges back into the group. It
// spares those that are staying, and returns the subgroups whose offsets can be deleted.
func (t *Table) retire(now time.Time, staying map[string]bool) (absent, last []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for group, s := range t.splits {
		var list []Subgroup
		for _, g := range s.Subgroups {
			if len(t.groups[group]) == 0 {
				g.left = now
			}
			if g.Members == 0 && now.Sub(g.left) > SubgroupAbsence && !staying[g.Name] {
				t.retired[g.Name] = struct{}{}
			} else {
				list = append(list, g)
			}
		}
		switch {
		case len(list) == 0:
			delete(t.splits, group)
		case len(list) == 1 && list[0].Members > 0 && !staying[list[0].Name]:
			delete(t.splits, group)
			last = append(last, list[0].Name)
		case !slices.Equal(list, s.Subgroups):
			t.splits[group] = &Split{list}
		}
	}
	for name := range t.retired {
		if group, _, _ := store.SplitMember(name); !t.splits[group].Has(name) {
			absent = append(absent, name)
		}
	}
	clear(t.retired)
	return absent, last
}

// Run retires subgroups until ctx ends.
func (t *Table) Run(ctx context.Context) error {
	tick := time.NewTicker(retirePeriod)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			t.RetireSubgroups(ctx)
		}
	}
}

// RetireSubgroups deletes the offsets of subgroups that have ended. If that fails, the next start finds them and they end again.
func (t *Table) RetireSubgroups(ctx context.Context) {
	var staying map[string]bool
	if t.Staying != nil {
		staying = t.Staying(ctx)
	}
	absent, last := t.retire(time.Now(), staying)
	var commands []entry.Command
	for _, name := range last {
		commands = append(commands, t.inherit(name)...)
	}
	for _, name := range absent {
		group, _, _ := store.SplitMember(name)
		t.store.Log.Info("a subscription has left its group", "group", group, "subgroup", name)
	}
	for _, name := range append(absent, last...) {
		commands = append(commands, &entry.DeleteGroup{Name: name, CleanOffsets: true})
	}
	if commands == nil {
		return
	}
	if err := t.store.Do(ctx, commands...); err != nil && ctx.Err() == nil {
		t.store.Log.Warn("the offsets of former subscriptions could not be deleted", "error", err)
	}
}

// inherit returns the commands that give a group the offsets of its last subgroup.
func (t *Table) inherit(name string) (commands []entry.Command) {
	group, _, _ := store.SplitMember(name)
	for _, topic := range t.store.TopicsOf(name) {
		commands = append(commands, &entry.CommitOffsets{Group: group, Topic: topic, Items: t.store.Committed(name, topic)})
	}
	return commands
}

// EndSubgroup ends a subgroup that has no members, and reports whether there was one. [Table.RetireSubgroups] deletes its offsets.
func (t *Table) EndSubgroup(name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	group, _, _ := store.SplitMember(name)
	before := t.splits[group].All()
	list := slices.DeleteFunc(slices.Clone(before), func(g Subgroup) bool { return g.Name == name && g.Members == 0 })
	if len(list) == len(before) {
		return false
	}
	t.splits[group], t.retired[name] = &Split{list}, struct{}{}
	return true
}

// ForgetSubgroups forgets the subgroups of a group whose offsets were deleted.
func (t *Table) ForgetSubgroups(group string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.splits, group)
	t.regroup(group)
}

// SharePatience is how long a subgroup is waited for that commits nothing. After that, others get its messages too.
const SharePatience = time.Minute

// Retries reports whether a message of the retry topic is for a subgroup: either the subgroup subscribes to the original message, or no
// connected subgroup does.
func (s *Split) Retries(g *Subgroup, props []byte) bool {
	topic, _ := message.Property(props, message.PropertyRetryTopic)
	wants := func(g *Subgroup) bool {
		own := g.Consumer.Of(topic)
		return own != nil && own.Filter.MatchProperties(props)
	}
	return wants(g) || g.Members > 0 && !slices.ContainsFunc(s.Subgroups, func(o Subgroup) bool { return o.Members > 0 && wants(&o) })
}

// wakeSubgroups has pulls and pops look again that may wait for a subgroup whose last member has just left. REQUIRES: the state lock.
func (t *Table) wakeSubgroups(group string) {
	for _, g := range t.Role(nil, group).Split.All() {
		if g.Members > 0 || g.Consumer == nil || time.Since(g.left) > SharePatience {
			continue
		}
		for i := range g.Consumer.Subscriptions {
			if t := t.store.Queues.Topic([]byte(g.Consumer.Subscriptions[i].Topic)); t != nil {
				for _, q := range t.Queues {
					q.Waiters.NotifyAll()
				}
			}
		}
	}
}
