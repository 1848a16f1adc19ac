package torture

import (
	"fmt"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
)

// Losses that the cluster announces: after a power cut of a majority with async durability, and after a takeover.

// disasterLead is the time from the beginning of a disaster's event to its first fault. No loss may reach further back.
const disasterLead = 2 * time.Second

// watchLosses plays an episode, and records the losses that the cluster has announced since the last one.
func (r *run) watchLosses(traits Trait, play func()) {
	var d *event
	if traits&LosesData != 0 {
		d = r.begin(&event{kind: disaster, actor: "episode", traits: traits & (LosesData | Forks)})
		defer r.finish(d, result{outcome: succeeded})
		period.Sleep(r.ctx, disasterLead)
	}
	play()
	status, _ := r.awaitStatus()                        // it has no losses after an error
	if d != nil && r.single() && status.Shards != nil { // its log says only that it did not stop in order
		r.recordLoss(status.Shards[0].Name, r.began, r.began.Add(r.lastCut(d)), "")
	}
	for _, l := range status.Losses {
		key := fmt.Sprint(l.Shard, l.Epoch, l.Elected.UnixMilli())
		switch {
		case r.announced[key]:
		case r.breaks("loss", d == nil, noExcuse):
			r.fail("loss", nil, "no fault explains this report: %s", l)
		case traits&Forks == 0: // a takeover records its forks
			r.recordLoss(l.Shard, l.Written, l.Elected, "")
		}
		r.announced[key] = true
	}
}

// lastCut returns when a single server was back after the fault that has made an episode a disaster.
func (r *run) lastCut(d *event) (end time.Duration) {
	r.locked(func() {
		for _, e := range r.disturbances.during(d.start, forever).where(ofKind(fault)).where(having(LosesData)) {
			end = max(end, e.end)
		}
	})
	return end
}

// uncommitted is the note of the time in which a kept log has entries that the former cluster may have replaced.
const uncommitted = "uncommitted"

// recordLoss notes that a shard may lack what was acknowledged between two times of the servers' clocks, within the current disaster.
func (r *run) recordLoss(shard string, from, to time.Time, note string) {
	e := &event{kind: loss, actor: shard, outcome: succeeded, place: place{shard: shard}, end: r.now(), note: note}
	r.locked(func() { r.boundLoss(e, from.Sub(r.began), to.Sub(r.began)) })
	r.add(e)
}

// boundLoss gives a loss the announced times, as far as its disaster explains them: no loss reaches further back than a sync before the first fault.
func (h *history) boundLoss(e *event, from, to time.Duration) {
	d := h.disturbances.where(isDisaster).during(forever, forever)[0]
	events := h.disturbances.during(d.start, forever)
	causes := events.where(func(e *event) bool {
		return e.kind == fault && mayDeposeLeader(e) || e.kind == operation && e.traits&Exclusive != 0
	})
	margin := min(events.where(having(ShiftsClock)).shift(0, forever), Patience) + timeResolution
	e.traits, e.start, e.end = d.traits, max(d.start, from-margin), min(e.end, to+margin)
	if causes != nil {
		e.start = max(e.start, causes[0].start-syncTime)
	}
}

func isDisaster(e *event) bool { return e.kind == disaster }

// struck reports whether a disaster has overlapped the time since a moment.
func (r *run) struck(since time.Duration) (struck bool) {
	r.locked(func() { struck = r.disturbed(since, forever, isDisaster) })
	return struck
}

// outlast is struck, but returns only when no disaster goes on.
func (r *run) outlast(since time.Duration) bool {
	for r.struck(r.now()+1) && period.Sleep(r.ctx, time.Second) {
	}
	return r.struck(since)
}

// until repeats a step that a disaster may have undone, as the manual advises. A change is a part of its episode, so it cannot wait for the end.
func (a *actor) until(goal string, step func() error) bool {
	for {
		start := a.now()
		if !a.run.until(goal, step) {
			return false
		}
		if a.feature != nil && a.feature.change != nil || !a.outlast(start) || a.ctx.Err() != nil {
			return true
		}
	}
}

// undone reports whether a loss may have taken a request for good. "" stands for any shard.
func (c *checker) undone(from, to time.Duration, shard string) bool {
	return len(c.losses.on(shard).during(from, to)) > len(c.forks.on(shard).during(from, to))
}

// displaced reports whether a loss may have taken a copy of a message from its offset.
func (c *checker) displaced(m *message) bool {
	return len(c.losses) > 0 && slices.ContainsFunc(m.find(sent, nil, succeeded, unknown), func(send *event) bool {
		return c.losses.on(send.place.shard).overlaps(send.start, c.storedBy(send))
	})
}

// placesOf returns where a message has to be, or was until retention deleted it.
func (c *checker) placesOf(m *message) []place {
	if c.displaced(m) {
		return m.copies
	}
	return m.places()
}
