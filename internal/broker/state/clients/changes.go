package clients

import (
	"sync"
	"time"
)

// A consumer group whose members were told of a change is not told of the next one before a pause, which is longer for many
// members: they may all come or go at a moment, with a deployment or a broken line, and each would be told of each.
const (
	changesPause = 100 * time.Millisecond
	memberPause  = time.Millisecond
)

// changes are the consumer groups that are in their pause.
type changes struct {
	mu     sync.Mutex
	groups map[string]bool // whether they have changed since
}

// note says that a group changed, and whether it is to be told now.
func (c *changes) note(group string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, pausing := c.groups[group]
	c.groups[group] = pausing
	return !pausing
}

// over ends the pause of a group, unless it has changed meanwhile.
func (c *changes) over(group string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.groups[group] {
		c.groups[group] = false
		return false
	}
	delete(c.groups, group)
	return true
}

// changed tells the members of a group that it changed, unless the group does not want that.
func (t *Table) changed(name string) {
	t.report(name)
	t.store.Shard.RLock()
	g := t.store.Groups.Get([]byte(name))
	t.wakeSubgroups(name)
	t.store.Shard.RUnlock()
	if g == nil || g.NotifyIDsChanged {
		t.notify(name)
	}
}

// notify tells the members of a group that it changed, now or after the pause.
func (t *Table) notify(group string) {
	if t.changes.note(group) {
		t.tell(group)
	}
}

// tell tells the members of a group that it changed; members that broadcast or speak gRPC do not care.
func (t *Table) tell(group string) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	classic := t.rosterOf(group).classic
	for c := range classic {
		if c.consumers[group].Model != Broadcasting {
			c.Peer.ConsumersChanged(group)
		}
	}
	time.AfterFunc(max(changesPause, time.Duration(len(classic))*memberPause), func() {
		if !t.changes.over(group) {
			t.tell(group)
		}
	})
}
