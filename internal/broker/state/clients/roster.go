package clients

import "slices"

// roster indexes the members of a consumer group, so that a join or a leave does not require a scan of all members.
type roster struct {
	byID         map[string][]*Client
	duplicateIDs map[string]struct{}             // IDs with several connections that may be different processes
	classic      map[*Client]struct{}            // members that do not speak gRPC
	pullers      map[*Client]struct{}            // those of them that may pull
	subgroups    map[string]map[*Client]struct{} // by name
	members      int
	broadcast    int  // members
	unreported   bool // the kinds of its conflicts may have changed since the last report
}

// conflictInputs is what decides the kinds of a group's conflicts.
type conflictInputs struct {
	twins, mixed bool
	subgroups    int
}

func (r *roster) shape() conflictInputs {
	return conflictInputs{len(r.duplicateIDs) > 0, r.broadcast > 0 && r.broadcast < r.members, len(r.subgroups)}
}

// addMember sets what a client says of its membership in a group. REQUIRES: mu.
func (t *Table) addMember(c *Client, n *Consumer) {
	old, r := c.consumers[n.Group], t.rosters[n.Group]
	if c.consumers == nil {
		c.consumers = map[string]*Consumer{}
	}
	c.consumers[n.Group] = n
	if r != nil && (n.unordered != nil) != (old != nil && old.unordered != nil) {
		r.unreported = true
	}
	switch {
	case r == nil:
		r = &roster{byID: map[string][]*Client{}, subgroups: map[string]map[*Client]struct{}{}, unreported: true}
		t.rosters[n.Group] = r
	case old == nil:
	case old.Type == n.Type && old.Model == n.Model && old.subgroup == n.subgroup:
		return
	default:
		r.remove(c, old)
	}
	if !c.Traits().Coordinated {
		delete(t.kafkaCommitted, n.Group)
	}
	link(t.groups, n.Group, c)
	r.add(c, n)
}

// removeMember takes a member out of a group. REQUIRES: mu.
func (t *Table) removeMember(c *Client, group string) {
	r := t.rosters[group]
	r.remove(c, c.consumers[group])
	if r.members == 0 {
		delete(t.rosters, group)
	}
	delete(c.consumers, group)
	delete(c.divides, group)
	unlink(t.groups, group, c)
}

// rosterOf is empty for a group without members. REQUIRES: mu.
func (t *Table) rosterOf(group string) *roster {
	if r := t.rosters[group]; r != nil {
		return r
	}
	return &emptyRoster
}

// emptyRoster is never changed.
var emptyRoster roster

func (r *roster) add(c *Client, n *Consumer) {
	defer r.update(c.ID, r.shape())
	r.byID[c.ID] = append(r.byID[c.ID], c)
	r.members++
	if n.Model == Broadcasting {
		r.broadcast++
	}
	if n.subgroup != "" {
		link(r.subgroups, n.subgroup, c)
	}
	if c.Traits().PopsOnly || c.Traits().Memberless {
		return
	}
	put(&r.classic, c)
	if n.Type != ConsumePop {
		put(&r.pullers, c)
	}
}

func (r *roster) remove(c *Client, n *Consumer) {
	defer r.update(c.ID, r.shape())
	if r.byID[c.ID] = slices.DeleteFunc(r.byID[c.ID], func(other *Client) bool { return other == c }); len(r.byID[c.ID]) == 0 {
		delete(r.byID, c.ID)
	}
	r.members--
	if n.Model == Broadcasting {
		r.broadcast--
	}
	unlink(r.subgroups, n.subgroup, c)
	delete(r.classic, c)
	delete(r.pullers, c)
}

// update follows a change of the connections with an ID.
func (r *roster) update(id string, before conflictInputs) {
	if same := r.byID[id]; len(same) > 1 && slices.ContainsFunc(same, func(c *Client) bool { return !c.Traits().SpreadsCalls }) {
		put(&r.duplicateIDs, id)
	} else {
		delete(r.duplicateIDs, id)
	}
	r.unreported = r.unreported || r.shape() != before
}

// takeUnreported reports whether the conflicts of a group have to be looked at again.
func (t *Table) takeUnreported(group string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.rosters[group]
	if r == nil {
		return true
	}
	was := r.unreported
	r.unreported = false
	return was
}

// anyOf returns one of some clients, or nil.
func anyOf(clients map[*Client]struct{}) *Client {
	for c := range clients {
		return c
	}
	return nil
}
