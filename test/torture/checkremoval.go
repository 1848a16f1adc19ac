package torture

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
)

// The last audit cannot read a shard that was removed. So each topic reads such a shard before and during the removal.

const shardAuditPause = 2 * time.Second

// shardAudit is what a topic had on a shard that an operator tried to remove. The history's lock guards it.
type shardAudit struct {
	removal  *event
	complete time.Duration // all that was stored before this time was read
	copies   map[int][]place
	starts   []place
	survived bool // the latest audit of the topic has found one of the copies, so the shard was not dropped
}

// auditRemovals reads the shard of each removal until life ends.
func (a *actor) auditRemovals(life context.Context) {
	for s := new(shardAudit); ; {
		var removal *event
		a.locked(func() {
			removal = a.removal
			if removal != nil && removal != s.removal {
				s = &shardAudit{removal: removal, copies: map[int][]place{}}
				a.topic.shardAudits = append(a.topic.shardAudits, s)
			}
		})
		if removal != nil {
			a.auditShard(life, s)
		}
		if !period.Sleep(life, shardAuditPause) {
			return
		}
	}
}

func (a *actor) auditShard(ctx context.Context, s *shardAudit) {
	began := a.now()
	var shard string
	a.locked(func() { shard = s.removal.place.shard })
	copies, starts, err := a.readTopic(ctx, shard)
	if err != nil {
		return // the shard is gone, or the next audit reads it
	}
	a.recordReads(copies)
	a.locked(func() {
		if a.removal != s.removal { // a new shard may have the name
			return
		}
		maps.Copy(s.copies, copies)
		if !a.disturbances.where(ofKind(fault)).where(mayDeposeLeader).overlaps(began-reactionTime, forever) { // a replaced leader lacks the newest messages
			s.complete, s.starts = began, starts
		}
	})
}

// noteSurvivors compares the audits of shards with that of the whole topic. The caller holds the history's lock.
func (t *topic) noteSurvivors() {
	for _, s := range t.shardAudits {
		s.survived = slices.ContainsFunc(t.messages, func(m *message) bool {
			return slices.ContainsFunc(s.copies[m.number], func(at place) bool { return slices.Contains(m.copies, at) })
		})
	}
}

// removedShards returns those that may have been dropped with a message. No shard with messages of an archived topic is.
func (c *checker) removedShards(m *message) (list []*shardAudit) {
	for _, s := range c.topic.shardAudits {
		if !s.survived && !c.topic.keptForEver() && m.events[0].start <= s.removal.end {
			list = append(list, s)
		}
	}
	return list
}

// removedFrom finds the cause for a copy that is missing from a known place on such a shard.
func (c *checker) removedFrom(m *message, at place) excuse {
	for _, s := range c.removedShards(m) {
		switch {
		case s.removal.place.shard != at.shard:
		case below(s.starts, at):
			return retention
		case slices.Contains(s.copies[m.number], at), m.firstSeen(at) >= s.complete:
			return removedShard
		}
	}
	return noExcuse
}

// unauditedRemoval reports whether a copy may have reached a shard between its last audit and its end.
func (c *checker) unauditedRemoval(m *message) bool {
	return slices.ContainsFunc(c.removedShards(m), func(s *shardAudit) bool {
		return slices.ContainsFunc(m.find(sent, nil, succeeded, unknown), func(send *event) bool {
			return (!send.place.known() || send.place.shard == s.removal.place.shard) && c.storedBy(send) >= s.complete
		})
	})
}

// removedBetween reports whether two messages may have had a place in different shards of one name.
func (c *checker) removedBetween(one, other *message, at place) bool {
	precedes := func(earlier, later *message) bool {
		return slices.ContainsFunc(c.removedShards(earlier), func(s *shardAudit) bool {
			return s.removal.place.shard == at.shard && later.firstSeen(at) > s.removal.start
		})
	}
	return precedes(one, other) || precedes(other, one)
}

// startsFor returns the starts of the queues in the shard that has had a copy, if that shard is certain.
func (c *checker) startsFor(m *message, at place) []place {
	for _, s := range c.removedShards(m) {
		if s.removal.place.shard != at.shard {
			continue
		}
		if m.firstSeen(at) < s.complete {
			return s.starts
		}
		return nil
	}
	return c.topic.starts
}
