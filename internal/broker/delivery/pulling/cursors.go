package pulling

import (
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/message"
)

// Classic clients do not say which queues they have taken. Their pulls show it: the member that began to pull a queue last is its reader, and those
// before it have lost the queue. That decides who may move the offset back. It is kept in memory, and the next pulls bring it back after a restart.

// groupQueue identifies a queue as one group consumes it. It is the key of a committed offset.
type groupQueue struct {
	group, topic string
	queue        int32
}

// Memory limits. Beyond maxReadings all state is dropped; beyond maxCursors in a queue, the member that lost the queue first is dropped.
const (
	maxReadings = 1 << 18
	maxCursors  = 8
)

// readings is the table of the read state of each group in each queue.
type readings struct {
	mu sync.RWMutex // guards the map, but not its values
	of map[groupQueue]*reading
}

// reading is the in-memory state of one group's reading of one queue.
type reading struct {
	// pulled is the offset of the last pull. The messages between the committed offset and this one are in flight (pullOffset of
	// GET_CONSUME_STATS).
	pulled atomic.Int64

	mu      sync.Mutex     // guards the following fields and their contents
	cursors []*pullCursor  // the reader first; in a split group, the first of each subgroup
	split   *clients.Split // that shares were made for
	shares  []*share
	outside message.QueueOffset // committed last from outside the group; it may be on its way still
	replay  replay              // if this is the reading of a broadcast member

	fence   entry.Fence // that of the log, with the changes since
	loaded  bool        // the fence was read from the log
	unsaved bool        // it has changed since it was put into a batch
}

// pullCursor is a member's position in a queue.
type pullCursor struct {
	next atomic.Int64 // where its last answer has led it; offset.None: it has only committed

	member
	began      message.QueueOffset // where its pulls began, or last jumped ahead to; offset.None before the first
	committed  message.QueueOffset // last, or offset.None
	claimed    message.QueueOffset // the highest offset that it has reported as consumed; a lower commit is a seek
	left       message.QueueOffset // from where its pulls went back last, or offset.None
	sought     message.QueueOffset // where it was at a seek, until it pulls there again; else offset.None
	strayed    bool                // it has pulled once more since the reader did
	mustRewind bool                // its commits are ignored until it pulls from the committed offset
	told       uint64              // the reset that it was told of over this connection, see offset.Table.Reset
}

// find returns the read state of a group in a queue, or nil.
func (t *readings) find(o groupQueue) *reading {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.of[o]
}

// findOrAdd returns the read state of a group in a queue, and creates it if it is missing.
func (t *readings) findOrAdd(o groupQueue) *reading {
	if r := t.find(o); r != nil {
		return r
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.of[o] == nil {
		if t.of == nil || len(t.of) >= maxReadings {
			t.of = map[groupQueue]*reading{}
		}
		t.of[o] = &reading{}
	}
	return t.of[o]
}

// pulled returns how far a group has pulled a queue, or 0 if that is not known.
func (t *readings) pulled(o groupQueue) message.QueueOffset {
	if r := t.find(o); r != nil {
		return message.QueueOffset(r.pulled.Load())
	}
	return 0
}

// reset records that no messages are in flight in the queues whose offsets were reset.
func (t *readings) reset(group, topic string, items []entry.QueueAt) {
	for _, it := range items {
		if r := t.find(groupQueue{group, topic, it.Queue}); r != nil {
			r.pulled.Store(0)
		}
	}
}

// forget drops the read state of a group in a topic. An empty group or topic stands for all.
func (t *readings) forget(group, topic string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for o := range t.of {
		if (group == "" || o.group == group) && (topic == "" || o.topic == topic) {
			delete(t.of, o)
		}
	}
}

// The methods of reading require its lock.

// reader is the member that reads the queue for a group or subgroup; nil when none has.
func (r *reading) reader(name string) *pullCursor {
	for _, c := range r.cursors {
		if c.name == name {
			return c
		}
	}
	return nil
}

// cursor returns the cursor of a client, also after a reconnect, or nil.
func (r *reading) cursor(client *clients.Client) *pullCursor {
	for _, c := range r.cursors {
		if c.client == client {
			return c
		}
	}
	for _, c := range r.cursors {
		if c.client.ID == client.ID && c.client.Gone.Load() {
			c.client, c.told = client, 0 // an answer may have been lost with the connection
			return c
		}
	}
	return nil
}

// leftFrom reports whether a member at an address has lost its connection: it commits over a new one before it sends a heartbeat.
// With doubted, only members count that the fence does not list.
func (r *reading) leftFrom(addr netip.Addr, doubted bool) bool {
	return slices.ContainsFunc(r.cursors, func(c *pullCursor) bool {
		return c.client.Gone.Load() && c.client.Peer.Addr().Addr() == addr && !(doubted && slices.Contains(r.fence.Members, c.entry()))
	})
}

// enter is like join, and also updates the cursor with the member's current role.
func (r *reading) enter(m *member) *pullCursor {
	c := r.join(m.client, m.name)
	c.subgroup, c.active = m.subgroup, m.active
	return c
}

// join returns the cursor of a member. A new member becomes the reader.
func (r *reading) join(client *clients.Client, name string) *pullCursor {
	c := r.cursor(client)
	if c == nil {
		const none = offset.None
		c = &pullCursor{member: member{client: client, name: name}, began: none, committed: none, claimed: none, left: none, sought: none}
		c.setNext(offset.None)
		r.cursors = slices.Insert(r.cursors, 0, c)
		for i := len(r.cursors) - 1; i > 0 && len(r.cursors) > maxCursors; i-- {
			if old := r.cursors[i]; r.reader(old.name) != old || !r.split.Has(old.name) {
				r.cursors = slices.Delete(r.cursors, i, i+1)
			}
		}
	}
	r.rename(c, name)
	return c
}

// promote makes a member the reader.
func (r *reading) promote(c *pullCursor) {
	i := slices.Index(r.cursors, c)
	copy(r.cursors[1:], r.cursors[:i])
	r.cursors[0] = c
}

// pull records that a member pulls from an offset. A member that has lost the queue often pulls once more before it notices. It regains the
// queue only if it begins at another offset, or keeps pulling while the reader does not.
func (r *reading) pull(c *pullCursor, off message.QueueOffset) {
	if now := r.reader(c.name); now != c && off == c.at() && !c.strayed && !now.client.Gone.Load() {
		c.strayed = true
		return
	}
	r.promote(c)
	for _, other := range r.cursors {
		other.strayed = other.strayed && other.name != c.name
	}
	if off > c.at() {
		c.began = off
	}
	c.setNext(off)
	r.pulled.Store(int64(off))
}

// rewind records that the offset under a name was lowered, so that its subgroup rereads on purpose.
func (r *reading) rewind(name string) {
	if h, reader := r.share(name), r.reader(name); h != nil && reader != nil {
		h.most = max(h.most, reader.at())
	}
}

func (c *pullCursor) at() message.QueueOffset { return message.QueueOffset(c.next.Load()) }

// setNext records the offset at which an answer tells the member to continue. c may be nil. It needs no lock.
func (c *pullCursor) setNext(to message.QueueOffset) {
	if c != nil {
		c.next.Store(int64(to))
	}
}

// advance is like setNext, but never moves the cursor back. c may be nil.
func (c *pullCursor) advance(to message.QueueOffset) {
	for c != nil {
		if at := c.next.Load(); at >= int64(to) || c.next.CompareAndSwap(at, int64(to)) {
			return
		}
	}
}

// readerClient is the client of the reader; nil when there is none.
func (r *reading) readerClient(name string) *clients.Client {
	if c := r.reader(name); c != nil {
		return c.client
	}
	return nil
}
