package daemon

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Unset is the value that ends an override, so that the configuration counts again.
const Unset = "unset"

// An Override is a value that an administrator has set over the network. It counts until it is unset or the configuration of its setting changes.
type Override struct {
	Value    string // as Setting.Value writes it
	Replaces string // what the configuration said at that time
	Actor    string
	Time     int64 // ms since 1970
}

// value returns a setting, or a key of Extra, as a user would write it.
func (s *Settings) value(name string) string {
	if t := byName[name]; t != nil {
		return t.get(s)
	}
	return s.Extra[name]
}

// put is the reverse of value.
func (s *Settings) put(name, value string) error {
	if t := byName[name]; t != nil {
		return t.set(s, value)
	}
	extra := map[string]string{}
	maps.Copy(extra, s.Extra)
	extra[name] = value
	s.Extra = extra
	return nil
}

// After returns the settings that would be in force after [Reload.Set] of values from [CheckLive].
func (s *State) After(values map[string]string) Settings {
	next := s.Settings
	for name, value := range values {
		if value == Unset {
			value = s.Configured.value(name)
		}
		_ = next.put(name, value) // CheckLive has accepted it
	}
	return next
}

// with returns s with the overrides applied. The error is a *ProblemsError.
func (s Settings) with(overrides map[string]Override) (Settings, error) {
	var problems []string
	known := s.Validate()
	for name, o := range overrides {
		if err := s.put(name, o.Value); err != nil {
			problems = append(problems, fmt.Sprintf("%s: %v", name, err))
		}
	}
	problems = append(problems, slices.DeleteFunc(s.Validate(), func(p string) bool { return slices.Contains(known, p) })...)
	if len(problems) > 0 {
		return s, &ProblemsError{Problems: problems}
	}
	return s, nil
}

// CheckLive turns changes of a running server, by RocketMQ's names or ours, into values for Reload.Set. now are the settings in force. The error is
// a *ProblemsError that names all that would not take effect at once.
func CheckLive(changes map[string]string, now Settings) (map[string]string, error) {
	l, values := loader{}, map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(changes)) {
		name, value, ok := l.live(pair{key: key, value: changes[key], origin: key}, now)
		if before, twice := values[name]; ok && twice && before != value {
			l.problem(key, "another key sets %s to %s; keep one of them", name, before)
		} else if ok {
			values[name] = value
		}
	}
	if len(l.problems) > 0 {
		return nil, &ProblemsError{Problems: l.problems}
	}
	return values, nil
}

// live resolves one change. ok is false if it is a problem, or sets nothing.
func (l *loader) live(p pair, now Settings) (name, value string, ok bool) {
	name = p.setting()
	if _, extra := now.Extra[p.key]; extra {
		name = p.key
	}
	on, _ := parseBool(p.value)
	switch {
	case name != "" && p.value == Unset:
		return name, Unset, true
	case p.key == "authorizationEnabled" && strings.EqualFold(p.value, "false") && now.Authentication != AuthenticationRequired:
		return "", "", false // so it reads already, and rules must not be off when authentication is required later
	case lacksSecondCopy(p, now):
		l.problem(p.key, "%s", noSecondCopy)
		return "", "", false
	case name != "" && p.value == "" && now.value(name) != "":
		l.problem(p.key, "is empty; the value %q returns to the configuration", Unset)
		return "", "", false
	case p.key == "cleanFileForciblyEnable" && on && now.DiskMaxUse == 100: // in a file it leaves the default alone
		return name, byName[name].Default, true
	}
	remarks, warnings := len(l.remarks), len(l.warnings)
	if name, value, ok = l.resolve(p, nil); !ok {
		l.problems = slices.Concat(l.problems, l.remarks[remarks:], l.warnings[warnings:]) // what is ignored would have no effect
		return "", "", false
	}
	wanted := now
	if err := wanted.put(name, value); err != nil {
		l.problem(p.key, "%v", err)
		return "", "", false
	}
	fixed := byName[name] != nil && !byName[name].Reloadable
	if fixed && wanted.value(name) != now.value(name) {
		l.problem(p.key, "%s cannot change while the server runs: put it into the configuration and restart", name)
	}
	return name, wanted.value(name), !fixed
}
