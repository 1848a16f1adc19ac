package kafka

import (
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/message"
)

// A consumer without a committed offset asks for an end of its partition, and then fetches from there. Neither request names the group, so the
// leader remembers such starts by client. See hold.go for their use.

const (
	maxStartedPartitions = 200_000          // of all clients
	maxStarts            = 4                // of one client in one partition
	idleClientTime       = 10 * time.Minute // after which a client that does not fetch may be forgotten
)

// clientKey stands for all consumers of a host that have one client ID.
type clientKey struct {
	ID   string
	Host netip.Addr
}

type start struct {
	offset message.QueueOffset
	at     time.Time
}

// partitionStarts is what one client has done in one partition.
type partitionStarts struct {
	listed []message.QueueOffset // the ends that it was told, and has not fetched from
	starts []start               // both fields ascend: a start hides the earlier ones that are not below it
}

type clientStarts struct {
	seen       atomic.Int64 // Unix time of its latest request
	listing    atomic.Int32 // partitions with listed ends
	partitions map[partitionLocation]*partitionStarts
}

// startTable has the starts of a node's clients. It is safe for concurrent use.
type startTable struct {
	mu      sync.RWMutex // guards the following, and the partitions of each client
	clients map[clientKey]*clientStarts
	size    int // partitions of all clients
	swept   time.Time
}

func (c *call) clientKey() clientKey { return clientKey{shortText(c.clientID), c.caller.Addr.Addr()} }

// recordEnd records that a client was told an end of a partition.
func (t *startTable) recordEnd(key clientKey, at partitionLocation, end message.QueueOffset) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	if now.Sub(t.swept) > idleClientTime {
		t.sweep(now)
	}
	c := t.clients[key]
	if t.size >= maxStartedPartitions && (c == nil || c.partitions[at] == nil) {
		return
	}
	if c == nil {
		c = &clientStarts{partitions: map[partitionLocation]*partitionStarts{}}
		t.clients[key] = c
	}
	p := c.partitions[at]
	if p == nil {
		p = new(partitionStarts)
		c.partitions[at], t.size = p, t.size+1
	}
	c.seen.Store(now.Unix())
	if len(p.listed) == 0 {
		c.listing.Add(1)
	}
	if !slices.Contains(p.listed, end) {
		p.listed = append(p.listed[max(len(p.listed)-maxStarts, 0):], end)
	}
}

// REQUIRES: t.mu.
func (t *startTable) sweep(now time.Time) {
	if t.clients == nil {
		t.clients = map[clientKey]*clientStarts{}
	}
	t.swept = now
	for key, c := range t.clients {
		if now.Sub(time.Unix(c.seen.Load(), 0)) > idleClientTime {
			t.size -= len(c.partitions)
			delete(t.clients, key)
		}
	}
}

// recordFetch records the reads that begin at an end which the client was told.
func (t *startTable) recordFetch(key clientKey, shards []*shardFetch) {
	t.mu.RLock()
	c := t.clients[key]
	t.mu.RUnlock()
	if c == nil {
		return
	}
	now := time.Now()
	c.seen.Store(now.Unix())
	if c.listing.Load() == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, s := range shards {
		for i := range s.reads {
			if p := c.partitions[partitionLocation{s.shard, s.reads[i].QueueRef}]; p != nil && slices.Contains(p.listed, s.reads[i].Offset) {
				p.add(start{s.reads[i].Offset, now})
				c.listing.Add(-1)
			}
		}
	}
}

func (p *partitionStarts) add(s start) {
	p.listed = nil
	p.starts = append(slices.DeleteFunc(p.starts, func(old start) bool { return old.offset >= s.offset }), s)
	if len(p.starts) > maxStarts { // a lower offset repeats messages, and a higher one would skip some
		p.starts[1].offset = p.starts[0].offset
		p.starts = slices.Delete(p.starts, 0, 1)
	}
}

// lowest returns, for each partition of a shard, the lowest offset at which a client has started since some time.
func (t *startTable) lowest(key clientKey, shard string, since time.Time) map[partitionLocation]message.QueueOffset {
	t.mu.RLock()
	defer t.mu.RUnlock()
	c, found := t.clients[key], map[partitionLocation]message.QueueOffset{}
	if c == nil {
		return nil
	}
	for at, p := range c.partitions {
		if i := slices.IndexFunc(p.starts, func(s start) bool { return !s.at.Before(since) }); i >= 0 && at.shard == shard {
			found[at] = p.starts[i].offset
		}
	}
	return found
}
