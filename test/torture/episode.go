package torture

import (
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
)

// maxOffset is how long after the beginning of an episode a fault or a change may begin.
const maxOffset = 3 * time.Second

// chooseChange returns nil for an episode of faults alone.
func (r *run) chooseChange() *feature {
	changes := r.usable(func(f *feature) bool { return f.change != nil })
	if demanded := r.usable(func(f *feature) bool { return f.change != nil && r.demands(f) }); len(demanded) > 0 {
		return pick(r.random, demanded...)
	}
	if len(changes) == 0 || r.oneIn(2) {
		return nil
	}
	return pick(r.random, changes...)
}

// episode has up to three faults overlap a change, which may be nil, and waits until the cluster has recovered.
func (r *run) episode(change *feature, faults []Fault) {
	var steps []func()
	var traits Trait
	if change != nil {
		a := r.newActor(change.name, change, nil)
		defer a.close()
		if change.prepare == nil || change.prepare(a) {
			steps, traits = append(steps, func() { change.change(a) }), change.traits
			if change.conclude != nil {
				defer change.conclude(a)
			}
		}
	}
	for range 1 + r.below(3) {
		if f := pick(r.random, faults...); traits.MayOverlap(f.Traits, r.options.Async) {
			steps, traits = append(steps, func() { r.inject(f) }), traits|f.Traits
		}
	}
	r.watchLosses(traits, func() {
		began := r.now()
		var acting sync.WaitGroup
		for _, step := range steps {
			acting.Go(func() {
				if period.Sleep(r.ctx, r.upTo(maxOffset)) {
					step()
				}
			})
		}
		acting.Wait()
		e := r.begin(&event{kind: recovery, actor: "episode"})
		r.awaitHealth()
		r.finish(e, result{outcome: succeeded})
		if traits&DropsPackets != 0 {
			r.locked(func() { e.end = max(e.end, e.start+min(e.start-began, aftermath)) })
		}
	})
}

func (r *run) inject(f Fault) {
	node := r.anyNode()
	if r.single() && r.options.Async && f.Traits&Kills != 0 {
		f.Traits |= MimicsLoss
	}
	e := r.begin(&event{kind: fault, actor: f.Name, feature: f.Name, traits: f.Traits, note: node})
	if f.Traits&ShiftsClock == 0 {
		f.Inject(node)
	} else {
		before := f.Shifted()
		f.Inject(node)
		r.locked(func() { e.shift = f.Shifted() - before })
	}
	r.finish(e, result{outcome: succeeded})
}
