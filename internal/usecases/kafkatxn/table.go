package kafkatxn

import (
	"cmp"
	"container/list"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

const (
	// MaxIDBytes bounds a transactional ID, which each batch of a transaction repeats in the log.
	MaxIDBytes = 1024

	// An ID without an open transaction expires after idleTime, which is the default of Kafka's transactional.id.expiration.ms.
	// In a full table it may expire after minIdleTime.
	idleTime, minIdleTime = 7 * 24 * time.Hour, time.Hour
)

// The names of the settings, for errors.
const (
	TimeoutSetting = "kafka-max-transaction-timeout"
	IDsSetting     = "max-transactional-ids"
)

func sortByUse(list []*transaction) {
	slices.SortStableFunc(list, func(a, b *transaction) int { return cmp.Compare(a.Updated, b.Updated) })
}

// insert adds an ID as the most recently used one. REQUIRES: mu.
func (c *Coordinator) insert(t *transaction) {
	if c.byUser[t.User] == nil {
		c.byUser[t.User] = list.New()
	}
	c.all[t.id], t.element = t, c.byUser[t.User].PushBack(t)
}

// remove undoes insert. REQUIRES: mu.
func (c *Coordinator) remove(t *transaction) {
	own := c.byUser[t.User]
	own.Remove(t.element)
	if own.Len() == 0 {
		delete(c.byUser, t.User)
	}
	delete(c.all, t.id)
}

// leastRecentlyUsed returns the first ID of a list that has no open transaction, or nil.
func leastRecentlyUsed(ids *list.List) *transaction {
	for e := ids.Front(); e != nil; e = e.Next() {
		if t := e.Value.(*transaction); !t.State.IsOpen() { //nolint:forcetypeassert // the list has nothing else
			return t
		}
	}
	return nil
}

func (c *Coordinator) isIdleFor(t *transaction, d time.Duration) bool {
	return c.control.Records.Past(time.UnixMilli(t.Updated).Add(d))
}

func (c *Coordinator) expire(t *transaction) {
	c.remove(t)
	c.writer.AddLazily(rows.Delete(t.id))
}

// makeRoom lets an ID of the user with the most IDs expire if the table is full. A user with far fewer need not wait until that ID is idle,
// so one user cannot lock the others out. REQUIRES: mu.
func (c *Coordinator) makeRoom(user string) error {
	limit := c.opts.MaxIDs()
	if len(c.all) < limit {
		return nil
	}
	most, own := list.New(), 0
	for name, ids := range c.byUser {
		if name == user {
			own = ids.Len()
		}
		if ids.Len() > most.Len() {
			most = ids
		}
	}
	if t := leastRecentlyUsed(most); t != nil && (c.isIdleFor(t, minIdleTime) || 2*(own+1) <= most.Len()) {
		c.expire(t)
		return nil
	}
	return refusal.AtLimit(IDsSetting, "there are %d transactional IDs, the limit is %d (%s), and none has been idle for an hour", len(c.all), limit, IDsSetting)
}

// expireIdle deletes the IDs that have been idle for idleTime. REQUIRES: mu.
func (c *Coordinator) expireIdle() {
	for _, ids := range c.byUser {
		for t := leastRecentlyUsed(ids); t != nil && c.isIdleFor(t, idleTime); t = leastRecentlyUsed(ids) {
			c.expire(t)
		}
	}
}

// Listed is a snapshot of a transactional ID.
type Listed struct {
	ID string
	Row
}

// List returns the IDs that a filter accepts, in order. The filter runs under the coordinator's lock.
func (c *Coordinator) List(accept func(*Row) bool) (list []Listed) {
	c.mu.Lock()
	for _, t := range c.all {
		if accept(&t.Row) {
			list = append(list, Listed{t.id, t.Row})
		}
	}
	c.mu.Unlock()
	slices.SortFunc(list, func(a, b Listed) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

// Find returns a snapshot of an ID.
func (c *Coordinator) Find(id string) (_ Row, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t := c.all[id]; t != nil {
		return t.Row, true
	}
	return Row{}, false
}
