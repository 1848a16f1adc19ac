package cluster

import (
	"maps"
	"reflect"
)

// Under load a node's state changes all the time, but only in the positions of its logs. The rest grows with the cluster, and is sent when it changes.

// progress is the part of a replicaState that changes with each message.
type progress struct {
	Applied  int64 `json:"applied"` // position
	LogStart int64 `json:"logStart"`
	LogEnd   int64 `json:"logEnd"`
	Saved    int64 `json:"saved,omitempty"` // bytes, by compressed segments
}

// advance is the delta between two states that differ only in the progress of their logs.
type advance struct {
	Progress map[string]progress `json:"progress,omitempty"`
}

// advanceTo returns what has changed, if that is only progress.
func (s *state) advanceTo(next *state, control string) (a advance, ok bool) {
	a.Progress = map[string]progress{}
	for name, r := range next.Replicas {
		if r.progress != s.replica(name).progress {
			a.Progress[name] = r.progress
		}
	}
	return a, len(a.Progress) > 0 && reflect.DeepEqual(s.after(a, control), next)
}

// after returns a copy of the state with some progress.
func (s *state) after(a advance, control string) *state {
	next := *s
	next.Replicas = maps.Clone(s.Replicas)
	for name, p := range a.Progress {
		if r, open := next.Replicas[name]; open {
			r.progress = p
			next.Replicas[name] = r
		}
		if name == control {
			next.progress = p
		}
	}
	return &next
}
