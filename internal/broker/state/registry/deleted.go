package registry

import (
	"maps"

	"github.com/metaqio/metaq/internal/storage/entry"
)

// Deleted is a group that is deleted while it has members. They make it again with their next request, and it then gets the settings that it had:
// the defaults would lift limits and bans without anybody having asked for that.
type Deleted struct {
	Group entry.Group
	Modes []entry.PopMode
	InUse func() bool // whether one of these members is still connected
}

// Remember keeps a deleted group for as long as it is in use. REQUIRES: Changing.
func (reg *Registry) Remember(d Deleted) {
	maps.DeleteFunc(reg.deleted, func(_ string, old Deleted) bool { return !old.InUse() })
	reg.deleted[d.Group.Name] = d
	if !d.InUse() {
		delete(reg.deleted, d.Group.Name)
	}
}

// usedGroup is the group that a client makes by using it; it appends the commands for that. REQUIRES: Changing.
func (reg *Registry) usedGroup(commands []entry.Command, name string, attributes map[string]string) (entry.Group, []entry.Command) {
	d, ok := reg.deleted[name]
	if !ok || !d.InUse() {
		d = Deleted{Group: entry.DefaultGroup(name)}
		d.Group.Attributes = attributes
	}
	commands = append(commands, &entry.PutGroup{Group: d.Group})
	for _, m := range d.Modes {
		if _, ok := reg.store.CatalogTopic(m.Topic); ok {
			commands = append(commands, &m)
		}
	}
	return d.Group, commands
}
