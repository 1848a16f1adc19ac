package daemon

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"
)

const originDefault = "default"

// origin says where the configured value of a setting comes from.
func (s *State) origin(name string) string {
	if s.Origins != nil {
		return cmp.Or(s.Origins[name], originDefault)
	}
	if defaults := Defaults(); s.Configured.value(name) != defaults.value(name) {
		return "options" // of a program that embeds the server
	}
	return originDefault
}

// Source says where the value in force comes from.
func (s *State) Source(name string) string {
	o, ok := s.Overrides[name]
	if !ok {
		return s.origin(name)
	}
	return fmt.Sprintf("set over the network by %s on %s; overrides %s", o.Actor, time.UnixMilli(o.Time).UTC().Format(time.RFC3339), s.origin(name))
}

// finerThanRocketMQ are the settings that have values which RocketMQ's keys cannot express, such as 90m.
var finerThanRocketMQ = []string{"retention-time", RequireAuthentication, enforceRules}

// Sources lists all settings, by RocketMQ's names where they have one and also by ours where that is more exact, and where each value comes from.
func (s *State) Sources() (values, sources map[string]string) {
	values, sources = s.RocketMQ(), map[string]string{}
	maps.Copy(values, s.Extra)
	for _, t := range Table {
		if len(t.RocketMQ) == 0 || values[t.RocketMQ[0]] == "" || slices.Contains(finerThanRocketMQ, t.Name) && t.Value(s.Settings) != t.Default {
			values[t.Name] = t.Value(s.Settings)
		}
	}
	for key := range values {
		_, extra := s.Extra[key]
		switch name := (pair{key: key}).setting(); {
		case key == deleteWhen:
			sources[key] = s.Source(key) + "; " + becauseAnyHour
		case extra:
			sources[key] = s.Source(key)
		case name != "":
			sources[key] = s.Source(name)
		default:
			sources[key] = "fixed"
		}
	}
	return values, sources
}
