package daemon

import (
	"maps"
	"slices"
)

// CheckLive says why settings of a running server, by RocketMQ's names or ours, cannot be changed as asked; nil when all
// of them take effect at once. now are the settings in force. The error is a *ProblemsError.
func CheckLive(changes map[string]string, now Settings) error {
	l := loader{}
	for _, key := range slices.Sorted(maps.Keys(changes)) {
		l.live(key, changes[key], &now)
	}
	if len(l.problems) > 0 {
		return &ProblemsError{Problems: l.problems}
	}
	return nil
}

func (l *loader) live(key, value string, now *Settings) {
	notes := len(l.notes)
	setting, converted, ok := l.resolve(pair{key: key, value: value, origin: key}, false)
	if !ok {
		l.problems = append(l.problems, l.notes[notes:]...) // what is not needed would have no effect
		return
	}
	t := byName[setting]
	wanted := *now
	if err := t.set(&wanted, converted); err != nil {
		l.problem(key, "%v", err)
		return
	}
	if !t.Reloadable && t.get(&wanted) != t.get(now) {
		l.problem(key, "%s cannot change while the server runs: put it into the configuration and restart", setting)
	}
}
