package metrics

import (
	"strings"

	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/message"
)

// NoGroup is the group under which the reads of Kafka's consumers count, because a fetch names none. No group can have this name.
const NoGroup = "(kafka)"

// Gets counts the messages delivered to groups within a Tx. It caches the counter that it used last, and so usually takes no lock.
type Gets struct {
	meters  *Meters
	tx      *store.Tx
	version int64
	of      store.Pair // counted last
	last    *tally
	known   map[store.Pair]*tally
}

// Gets makes the counter that goes with a Tx.
func (m *Meters) Gets(tx *store.Tx) Gets { return Gets{meters: m, tx: tx} }

// Count counts messages that are delivered to a group. For a sampled delivery it returns a probe, to which the caller must pass the
// records.
func (g *Gets) Count(topic, group string, count, bytes int) *Probe {
	t := g.tally(topic, group)
	t.add(count, bytes)
	return t.probe.due(t.count.Load())
}

// CountCommitted counts the messages that a commit of a Kafka group passes as given to that group.
func (g *Gets) CountCommitted(topic, group string, count int64) {
	t := g.tally(topic, group)
	t.count.Add(count)
	t.committed.Add(count)
}

// Committed records that a group has finished the messages of a queue before an offset.
func (g *Gets) Committed(topic, group string, queue int32, off message.QueueOffset) {
	g.tally(topic, group).probe.acknowledged(queue, off, 0)
}

// Acked records that a group has acknowledged the message at base+i for each set bit i. At least one bit must be set.
func (g *Gets) Acked(topic, group string, queue int32, base message.QueueOffset, bits uint64) {
	g.tally(topic, group).probe.acknowledged(queue, base, bits)
}

func (g *Gets) tally(topic, group string) *tally {
	if g.version != g.tx.Version || len(g.known) >= store.MaxKnown {
		g.version, g.last, g.known = g.tx.Version, nil, map[store.Pair]*tally{}
	}
	if g.last == nil || g.of.Topic != topic || g.of.Group != group || g.last.dropped.Load() {
		k := store.Pair{Group: statsName(group), Topic: statsName(topic)}
		if g.of, g.last = (store.Pair{Group: group, Topic: topic}), g.known[k]; g.last == nil || g.last.dropped.Load() {
			g.last = g.meters.tally(StatGroupGets, k.Topic, k.Group)
			g.known[k] = g.last
		}
	}
	return g.last
}

// Delivered counts the messages of a topic that were delivered to a group since the process began.
type Delivered struct {
	Count, Bytes int64
	ByCommits    int64 // the part of Count that is known only from commits
}

// Delivered returns the delivery counts for each group and topic.
func (m *Meters) Delivered() map[store.Pair]Delivered {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := make(map[store.Pair]Delivered, len(m.tallies))
	for k, t := range m.tallies {
		topic, group, _ := strings.Cut(k.key, "@")
		if k.set == StatGroupGets && t.count.Load() > 0 {
			all[store.Pair{Group: group, Topic: topic}] = Delivered{Count: t.count.Load(), Bytes: t.bytes.Load(), ByCommits: t.committed.Load()}
		}
	}
	return all
}
