package sim

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/noderecord"
)

// With async durability, a power cut of all nodes may take what was acknowledged last. The other faults promise more, so it has a story of its own.

const syncInterval = 200 * time.Millisecond

const lostMessages = "acknowledged messages lost"

const maxExtraCuts = 12

const divergedReplicas = "replicas that had applied lost entries"

func TestAPowerCutOfAllNodesTakesOnlyTheLastMoments(t *testing.T) {
	enter(t, nil, (*world).playPowerCut)
	cutPowerUntil(t, lostMessages, max(3, *seconds/2000))
}

func TestAStandbyFollowsAgainAfterAPowerCutOfTheActiveRegion(t *testing.T) {
	enter(t, twoRegions, (*world).playPowerCut)
	cutPowerUntil(t, divergedReplicas, max(1, *seconds/2000))
}

// cutPowerUntil plays a least number of seeds, and requires an effect.
func cutPowerUntil(t *testing.T, effect string, least int) {
	total, first, runs := newResult(), *firstSeed+*firstSeed%2, 0
	// A cut loses messages only if no node's disk happens to keep them, so further seeds are played until one has.
	for ; runs < least || total.Effects[effect] == 0 && runs < least+maxExtraCuts; runs++ {
		seed := first + 2*uint64(runs) // even ones have async durability
		r := spawn(t, seed)()
		r.report(t, seed)
		total.add(r)
	}
	t.Logf("%d seeds from %d: %d simulated seconds\neffects: %s\nchecked: %s", runs, first, total.Seconds, list(total.Effects), list(total.Checked))
	require.Positive(t, total.Effects[effect])
}

// playPowerCut requires all that clients were told up to a sync-interval before the cut, and a true report of the rest.
func (w *world) playPowerCut() {
	sleep(w.between(5*time.Second, 40*time.Second))
	for _, q := range w.ledger.queues {
		c := (&client{w: w, shard: q.shard})
		if q.topic == mainTopic && q.id == 0 { // so that there is something to lose
			w.repeat(syncInterval/10, func() { c.sendBurst(q) })
		}
	}
	sleep(w.between(time.Second, 2*time.Second))
	var horizon time.Duration
	var ups []func()
	pick(w, w.nodes...).midWrite(func() {
		horizon = w.now() - syncInterval - 4*w.syncTime // a sync may wait for the last one, and for those of a new segment
		for _, m := range w.nodes {
			if m.region != "west" { // a standby keeps its power
				ups = append(ups, m.down(m.cutPower))
			}
		}
	})
	w.quiet = true
	w.writers.Wait()
	sleep(4 * callTime) // for answers that are under way
	w.ledger.forgive(horizon)
	sleep(4 * callTime) // for pulls at forgotten offsets
	for _, up := range ups {
		sleep(w.between(0, 5*time.Second))
		up()
	}
	w.await(patience, w.healthy)
	w.stopLoad()
	w.audit()
	status := must(w.operator(pick(w, w.nodes...)).Status(context.Background()))
	for _, shard := range w.shards {
		if i := slices.IndexFunc(status.Losses, func(l noderecord.Loss) bool { return l.Shard == shard }); i >= 0 {
			w.auditReport(status.Losses[i])
		} else {
			w.violate("report", "the status says nothing of %s", shard)
		}
	}
}

// forgive takes back what clients were told after a moment.
func (l *ledger) forgive(horizon time.Duration) {
	for _, s := range l.sends {
		if s.fate == delivered && s.acked > horizon {
			s.fate = open
		}
		if s.offset >= 0 && s.placed > horizon {
			delete(s.queue.at, s.offset)
			s.queue.read, s.offset = min(s.queue.read, s.offset), -1
		}
		s.ended = s.ended && s.endedAt <= horizon
	}
	for _, q := range l.queues {
		q.commits = slices.DeleteFunc(q.commits, func(c commit) bool { return c.at > horizon })
	}
	l.topics = slices.DeleteFunc(l.topics, func(t topic) bool { return t.at > horizon })
}

// auditReport requires that the reported time parts the messages that are left from those that are lost.
func (w *world) auditReport(l noderecord.Loss) {
	written := l.Written.Sub(w.began)
	for _, s := range w.ledger.sends {
		switch {
		case s.kind != "message" || s.queue.shard != l.Shard || s.acked == 0:
		case s.offset >= 0 && s.sent.Truncate(time.Millisecond) > written:
			w.violate("report", "%s is left, although %s", s, l)
		case s.offset < 0 && s.acked < written:
			w.violate("report", "%s is lost, although %s", s, l)
		case s.offset < 0:
			w.Effects[lostMessages]++
		}
	}
	w.Checked["report"]++
}
