package clients

import (
	"sync"
	"time"
)

// After the members of a consumer group are notified of a change, the next notification waits for a pause, which is longer for large
// groups. Many members may join or leave at once, after a deployment or a network failure, and each member would be notified of every
// change.
const (
	changesPause = 100 * time.Millisecond
	memberPause  = time.Millisecond
)

// changes tracks the consumer groups whose change notifications are paused.
type changes struct {
	mu     sync.Mutex
	groups map[string]bool // whether they have changed since
}

// record records that a group has changed, and reports whether to notify its members now.
func (c *changes) record(group string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, pausing := c.groups[group]
	c.groups[group] = pausing
	return !pausing
}

// endPause ends the pause of a group, unless it has changed meanwhile.
func (c *changes) endPause(group string) bool {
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
	if t.changes.record(group) {
		t.notifyNow(group)
	}
}

// notifyNow tells the members of a group that it changed; members that broadcast or speak gRPC do not care.
func (t *Table) notifyNow(group string) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	classic := t.rosterOf(group).classic
	for c := range classic {
		if c.consumers[group].Model != Broadcasting {
			c.Peer.ConsumersChanged(group)
		}
	}
	time.AfterFunc(max(changesPause, time.Duration(len(classic))*memberPause), func() {
		if !t.changes.endPause(group) {
			t.notifyNow(group)
		}
	})
}
