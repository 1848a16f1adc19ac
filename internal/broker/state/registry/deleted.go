package registry

import (
	"maps"

	"github.com/metaqio/metaq/internal/storage/entry"
)

// Deleted is a group that was deleted while it had members. The members create the group again with their next request, and the group then
// gets its former settings. The defaults would remove limits and bans that nobody asked to remove.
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

// usedGroup returns the group that a client creates by first use, and appends the commands that create the group. REQUIRES: Changing.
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
