package torture

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
)

// In a calm stretch no fault or operation begins and no member leaves, so nothing excuses a repeat.

const (
	calmName  = "calm stretch"
	calmTime  = time.Minute
	calmEvery = 15 * time.Minute // in a long run
)

// firstCalm returns after how much time a run has its first calm stretch. Most short runs have none.
func (r *run) firstCalm() time.Duration {
	if length := r.options.Duration; length > calmTime && (r.below(5) < 2 || length > calmEvery || r.demandsName(calmName)) {
		return r.upTo(min(length, calmEvery) / 2)
	}
	return forever
}

func (r *run) playCalm() {
	e := r.begin(&event{kind: calm, actor: "episode", feature: calmName})
	r.locked(func() { r.calmUntil = e.start + calmTime })
	period.Sleep(r.ctx, calmTime)
	r.finish(e, result{outcome: succeeded})
}

func (r *run) isCalm() (calm bool) {
	r.locked(func() { calm = r.now() < r.calmUntil })
	return calm
}

// outlastCalm waits for the end of a calm stretch, and reports whether ctx still lasts.
func (r *run) outlastCalm(ctx context.Context) bool {
	var left time.Duration
	r.locked(func() { left = r.calmUntil - r.now() })
	return left <= 0 || period.Sleep(ctx, left+r.upTo(operationPause))
}
