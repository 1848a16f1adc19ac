package clients

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Kinds of conflicts.
const (
	ConflictTopics   = "topics"    // members subscribe different topics
	ConflictFilters  = "filters"   // they subscribe one topic with different expressions
	ConflictClientID = "client_id" // several connections have one client id
	ConflictOrder    = "order"     // they get a FIFO topic in parallel
	ConflictModel    = "model"     // some broadcast, and some do not
)

// Conflict is a setting on which the members of a group should agree, but differ.
type Conflict struct {
	Group, Kind string
	Text        string // who differs, what happens to their messages, and what to do
}

// conflictNames bounds the lists in the text of a conflict.
const conflictNames = 5

// joinFirst joins the first names of a list.
func joinFirst(names []string, separator string) string {
	if more := len(names) - conflictNames; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:conflictNames], separator), more)
	}
	return strings.Join(names, separator)
}

// Conflicts lists the conflicts among a group's connected members, at most one of each kind.
func (t *Table) Conflicts(group string) (list []Conflict) {
	members := t.Members(group)
	var twins, broadcasters []string
	subgroups := map[string][]Member{}
	for i, m := range members {
		if i > 0 && members[i-1].Client.ID == m.Client.ID && !m.Client.IsSameProcess(members[i-1].Client) {
			twins = append(twins, fmt.Sprintf("%s is at %s and at %s", m.Client.ID, members[i-1].Client.Peer.Addr(), m.Client.Peer.Addr()))
		}
		if m.Consumer.Model == Broadcasting {
			broadcasters = append(broadcasters, m.Client.ID)
		} else if name := m.Consumer.subgroup; name != "" {
			subgroups[name] = append(subgroups[name], m)
		}
	}
	if twins != nil {
		what := "they take the same queues, so each of their messages is delivered to both, and not in order"
		if len(broadcasters) == len(members) {
			what = "they share their progress, so one may skip after a restart what only the other has consumed"
		}
		list = append(list, Conflict{group, ConflictClientID, "members have the same client id (" + joinFirst(twins, "; ") + "): " + what +
			"; give each process its own instance name"})
	}
	if len(broadcasters) > 0 && len(broadcasters) < len(members) {
		list = append(list, Conflict{group, ConflictModel, "some members broadcast (" + joinFirst(broadcasters, ", ") +
			"): each of them gets every message, and so does one of the others; give them a group of their own"})
	}
	if len(subgroups) > 1 {
		list = append(list, differences(group, subgroups, t.Locks.Held(group)))
	}
	return append(list, orderConflict(group, members)...)
}

// differences is the conflict of a split group; ordered says that it locks queues.
func differences(group string, subgroups map[string][]Member, ordered bool) Conflict {
	var who []string
	kind, topics := ConflictFilters, map[string]int{}
	for _, members := range subgroups {
		var ids []string
		for _, m := range members {
			ids = append(ids, m.Client.ID)
		}
		who = append(who, joinFirst(ids, ", ")+": "+cmp.Or(joinFirst(members[0].Consumer.subscriptionKeys(), ", "), "nothing"))
		for i := range members[0].Consumer.Subscriptions {
			topics[members[0].Consumer.Subscriptions[i].Topic]++
		}
	}
	if slices.Min(slices.Collect(maps.Values(topics))) < len(subgroups) {
		kind = ConflictTopics
	}
	slices.Sort(who)
	what := "each message goes to one member that subscribes it, and is lost if none connects within group-absence-time"
	if ordered {
		what += "; in a locked queue it waits until such a member has the lock"
	}
	if len(subgroups) > maxSubgroups {
		what = fmt.Sprintf("only %d different subscriptions are served in full, and the others miss messages", maxSubgroups)
	}
	return Conflict{group, kind, "members subscribe different " + kind + " (" + joinFirst(who, "; ") + "): " + what +
		"; unless a deployment is under way, give each application its own group"}
}

// AllConflicts lists the conflicts of all groups, by group.
func (t *Table) AllConflicts() (list []Conflict) {
	t.reporting.Lock()
	groups := slices.Sorted(maps.Keys(t.conflicts))
	t.reporting.Unlock()
	for _, group := range groups {
		list = append(list, t.Conflicts(group)...)
	}
	return list
}

// report logs the conflicts that begin or end with a change of a group's members.
func (t *Table) report(group string) {
	t.reporting.Lock()
	defer t.reporting.Unlock()
	if !t.takeUnreported(group) {
		return
	}
	was, now := t.conflicts[group], t.Conflicts(group)
	for _, c := range now {
		if !slices.ContainsFunc(was, func(o Conflict) bool { return o.Kind == c.Kind }) {
			t.store.Log.Warn("the members of a group differ", "event", "group-conflict", "group", group, "kind", c.Kind, "detail", c.Text)
		}
	}
	switch {
	case now != nil:
		t.conflicts[group] = now
	case was != nil:
		delete(t.conflicts, group)
		t.store.Log.Info("the members of a group agree again", "group", group)
	}
}
