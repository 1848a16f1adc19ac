package approval

import (
	"slices"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// broadcastBans are the groups that may not broadcast in a controlled environment, whatever their configuration says: a group that was adopted, or
// deleted and created again, has the default, which allows it. The table lists bans rather than permits so that an upgrade stops no consumer.
const broadcastBans = records.Table[bool](admission.BroadcastBans)

// banChanges returns the change of a ban that follows from a change of an application.
func banChanges(before, after *Application) []records.Change {
	switch was, is := before.InForce(), after.InForce(); {
	case is == nil || is.Kind != Group || was != nil && was.Broadcast == is.Broadcast:
		return nil
	case is.Broadcast:
		return []records.Change{broadcastBans.Delete(is.Name)}
	default:
		return []records.Change{broadcastBans.Put(is.Name, true)}
	}
}

// staleBans returns the deletions of the bans of groups for which a leader of an older release has approved broadcast.
func (s *Service) staleBans() (changes []records.Change) {
	for ban := range broadcastBans.Ascend(s.records, "") {
		if r := s.approved(Group, ban.Key); r != nil && r.Broadcast {
			changes = append(changes, broadcastBans.Delete(ban.Key))
		}
	}
	return changes
}

// broadcasts reports whether a connected member of a group broadcasts.
func (s *Service) broadcasts(group string) bool {
	return slices.ContainsFunc(s.b.Clients.Members(group), func(m clients.Member) bool { return m.Consumer.Model == clients.Broadcasting })
}

// checkUndeclaredBroadcast refuses the adoption of a group that would lose its broadcast by it.
func (s *Service) checkUndeclaredBroadcast(a *Application) error {
	if a.Kind != Group || !a.Adopted || a.Broadcast || s.Environment().Mode != Controlled {
		return nil
	}
	g, _ := s.b.Group(a.Name)
	if _, banned := broadcastBans.Get(s.records, a.Name); banned || !g.BroadcastEnable || !s.broadcasts(a.Name) {
		return nil
	}
	return &refusal.Error{
		Reason: refusal.Conflict, Text: "members of group " + a.Name + " broadcast, and an approval without broadcast would stop them",
		Next: "apply with --adopt --broadcast --members N, or stop those members first",
	}
}

// presentBans returns the bans that preserve each group's current consumption mode when the environment becomes controlled. A group with
// neither members nor offsets may be a stopped broadcast group, so it gets no ban.
func (s *Service) presentBans() (changes []records.Change) {
	admin := s.b.Admin(onBehalfOf(""))
	for _, name := range s.names(Group) {
		_, banned := broadcastBans.Get(s.records, name)
		r := s.approved(Group, name)
		switch {
		case s.reserved(Group, name):
		case s.broadcasts(name) || r != nil && r.Broadcast:
			if banned {
				changes = append(changes, broadcastBans.Delete(name))
			}
		case !banned && (s.b.Clients.Size(name) > 0 || len(admin.TopicsOf(name)) > 0):
			changes = append(changes, broadcastBans.Put(name, true))
		}
	}
	for ban := range broadcastBans.Ascend(s.records, "") {
		if !s.exists(Group, ban.Key) && s.approved(Group, ban.Key) == nil {
			changes = append(changes, broadcastBans.Delete(ban.Key))
		}
	}
	return changes
}
