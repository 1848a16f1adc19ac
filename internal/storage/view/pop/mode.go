package pop

import "github.com/metaqio/metaq/internal/storage/entry"

type modeKey struct{ group, topic string }

// Mode is how a group is to consume a topic when its members ask the server.
type Mode struct {
	Pop   bool
	Share int32 // how many further members share the queues of one; 0 or less: all share all
}

// Mode finds what was set.
func (v *View) Mode(group, topic string) (m Mode, ok bool) {
	m, ok = v.modes[modeKey{group, topic}]
	return m, ok
}

// ModeCount is for how many pairs of group and topic something was set.
func (v *View) ModeCount() int { return len(v.modes) }

// Modes calls f with everything that was set.
func (v *View) Modes(f func(group, topic string, m Mode)) {
	for k, m := range v.modes {
		f(k.group, k.topic, m)
	}
}

func (v *View) foldMode(c *entry.PopMode) {
	k := modeKey{c.Group, c.Topic}
	v.modes[k] = Mode{c.Pop, c.Share}
	v.changed[k] = struct{}{}
}

func (v *View) dropModes(which func(modeKey) bool) {
	for k := range v.modes {
		if which(k) {
			delete(v.modes, k)
			v.changed[k] = struct{}{}
		}
	}
}
