package grpcapi

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// groupCheckPause bounds how often the watched groups are compared while the catalog keeps changing.
const groupCheckPause = 100 * time.Millisecond

// groupWatch tracks the consumers that have a telemetry stream, by group.
type groupWatch struct {
	mu      sync.Mutex // guards the following
	groupOf map[*client]string
	groups  map[string]*watchedGroup
}

type watchedGroup struct {
	told    entry.Group
	members map[*client]struct{}
}

// watch moves a client to a group, or with "" to none.
func (w *groupWatch) watch(c *client, group string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if old := w.groups[w.groupOf[c]]; old != nil {
		delete(old.members, c)
		if len(old.members) == 0 {
			delete(w.groups, w.groupOf[c])
		}
		delete(w.groupOf, c)
	}
	if group == "" {
		return
	}
	if w.groups == nil {
		w.groups, w.groupOf = map[string]*watchedGroup{}, map[*client]string{}
	}
	if w.groups[group] == nil {
		w.groups[group] = &watchedGroup{told: c.server.groupOrDefault(group), members: map[*client]struct{}{}}
	}
	w.groupOf[c], w.groups[group].members[c] = group, struct{}{}
}

// outdated returns the members of the groups that have changed since the last call.
func (w *groupWatch) outdated(current func(name string) entry.Group) (members []*client) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for name, g := range w.groups {
		if now := current(name); !now.Equal(&g.told) {
			g.told, members = now, slices.AppendSeq(members, maps.Keys(g.members))
		}
	}
	return members
}

// pushGroupChanges sends new settings to the members of a group that changes, until the server stops.
func (s *Server) pushGroupChanges() {
	for {
		changed := s.catalog.Changed()
		for _, c := range s.groups.outdated(s.groupOrDefault) {
			c.sendSettings()
		}
		select {
		case <-changed:
			period.Sleep(s.stopping, groupCheckPause)
		case <-s.stopping.Done():
			return
		}
	}
}
