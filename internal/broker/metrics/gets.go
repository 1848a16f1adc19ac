package metrics

import "github.com/metaqio/metaq/internal/broker/store"

// Gets counts what groups are given, for the owner of a Tx. It remembers where it counts, and so takes no lock as a rule.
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

// Count counts messages that a group is given.
func (g *Gets) Count(topic, group string, count, bytes int) {
	if g.version != g.tx.Version || len(g.known) >= store.MaxKnown {
		g.version, g.last, g.known = g.tx.Version, nil, map[store.Pair]*tally{}
	}
	if g.last == nil || g.of.Topic != topic || g.of.Group != group {
		k := store.Pair{Group: collective(group), Topic: collective(topic)}
		if g.of, g.last = (store.Pair{Group: group, Topic: topic}), g.known[k]; g.last == nil {
			g.last = g.meters.tally(StatGroupGets, statKey(k.Topic, k.Group))
			g.known[k] = g.last
		}
	}
	g.last.add(count, bytes)
}
