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

// committed names an offset.
type committed struct {
	group, topic string
	queue        int32
}

// Bounds of the memory. Beyond maxReadings all is forgotten; beyond maxCursors of a queue, the member that lost it first.
const (
	maxReadings = 1 << 18
	maxCursors  = 8
)

// readings is how groups read their queues.
type readings struct {
	mu sync.RWMutex // guards the map, not what it holds
	of map[committed]*reading
}

// reading is how a group reads a queue.
type reading struct {
	// pulled is the offset that was asked for last. What lies between the committed one and this is on its way (pullOffset of GET_CONSUME_STATS).
	pulled atomic.Int64

	mu      sync.Mutex     // guards the following, and what they hold
	cursors []*pullCursor  // the reader first; in a split group, the first of each subgroup
	split   *clients.Split // that shares were made for
	shares  []*share
	outside message.QueueOffset // committed last from outside the group; it may be on its way still
	replay  replay              // if this is the reading of a broadcast member

	fence   entry.Fence // that of the log, with the changes since
	loaded  bool        // the fence was read from the log
	unsaved bool        // it has changed since it was put into a batch
}

// pullCursor is where a member is in a queue.
type pullCursor struct {
	next atomic.Int64 // where its last answer has led it; offset.None: it has only committed

	member
	began     message.QueueOffset // where its pulls began, or last jumped ahead to; offset.None before the first
	committed message.QueueOffset // last, or offset.None
	claimed   message.QueueOffset // how far it has said to have consumed, also if that was no news; a commit below is a seek
	left      message.QueueOffset // from where its pulls went back last, or offset.None
	sought    message.QueueOffset // where it was at a seek, until it pulls there again; else offset.None
	strayed   bool                // it has pulled once more since the reader did
	void      bool                // it has to go on at the committed offset, and has not yet: its commits are ignored
	told      uint64              // the reset that it was told of over this connection, see offset.Table.Reset
}

// find is how a group reads a queue; nil when nothing is known of that.
func (t *readings) find(o committed) *reading {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.of[o]
}

// reach is find that makes what is not there.
func (t *readings) reach(o committed) *reading {
	if r := t.find(o); r != nil {
		return r
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.of[o] == nil {
		if t.of == nil || len(t.of) >= maxReadings {
			t.of = map[committed]*reading{}
		}
		t.of[o] = &reading{}
	}
	return t.of[o]
}

// pulled is how far a group has pulled a queue; 0 when that is not known.
func (t *readings) pulled(o committed) message.QueueOffset {
	if r := t.find(o); r != nil {
		return message.QueueOffset(r.pulled.Load())
	}
	return 0
}

// reset notes that nothing is on its way in queues whose offsets were reset.
func (t *readings) reset(group, topic string, items []entry.QueueAt) {
	for _, it := range items {
		if r := t.find(committed{group, topic, it.Queue}); r != nil {
			r.pulled.Store(0)
		}
	}
}

// forget drops what is known of a group ("": of all) in a topic ("": in all).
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

// cursor finds that of a client, also when it has connected anew; nil when it has none.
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

// leftFrom says whether a member at an address has lost its connection: it commits over a new one before it sends a heartbeat.
// With doubted, only members count that the fence does not list.
func (r *reading) leftFrom(addr netip.Addr, doubted bool) bool {
	return slices.ContainsFunc(r.cursors, func(c *pullCursor) bool {
		return c.client.Gone.Load() && c.client.Peer.Addr().Addr() == addr && !(doubted && slices.Contains(r.fence.Members, c.entry()))
	})
}

// enter is join that notes what the member is now.
func (r *reading) enter(m *member) *pullCursor {
	c := r.join(m.client, m.name)
	c.subgroup, c.active = m.subgroup, m.active
	return c
}

// join is the cursor of a member. One that is new is the reader.
func (r *reading) join(client *clients.Client, name string) *pullCursor {
	c := r.cursor(client)
	if c == nil {
		const none = offset.None
		c = &pullCursor{member: member{client: client, name: name}, began: none, committed: none, claimed: none, left: none, sought: none}
		c.lead(offset.None)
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

// pull notes that a member asks for an offset. One that has lost the queue often pulls once more before it knows: it has the queue again only if
// it begins elsewhere, or goes on while the reader does not.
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
	c.lead(off)
	r.pulled.Store(int64(off))
}

// rewind notes that the offset under a name was taken back: its subgroup reads again on purpose.
func (r *reading) rewind(name string) {
	if h, reader := r.share(name), r.reader(name); h != nil && reader != nil {
		h.most = max(h.most, reader.at())
	}
}

func (c *pullCursor) at() message.QueueOffset { return message.QueueOffset(c.next.Load()) }

// lead notes that an answer says where to go on; c may be nil. It needs no lock.
func (c *pullCursor) lead(to message.QueueOffset) {
	if c != nil {
		c.next.Store(int64(to))
	}
}

// advance is lead that never moves the cursor back; c may be nil.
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
