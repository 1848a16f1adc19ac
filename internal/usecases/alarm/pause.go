package alarm

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/usecases/alarm/notify"
)

// pause is the time between a failed attempt and the next. It can last an hour, so a repair ends it early.
type pause struct {
	until  time.Time
	target notify.Target // of the failed attempt
	end    context.CancelFunc
}

// wait pauses the delivery of a queue.
func (w *watch) wait(ctx context.Context, q *queue, failed notify.Target, d time.Duration) {
	ctx, end := context.WithTimeout(ctx, d)
	defer end()
	w.mu.Lock()
	q.pause = &pause{until: time.Now().Add(d), target: failed, end: end}
	w.mu.Unlock()
	<-ctx.Done()
	w.mu.Lock()
	q.pause = nil
	w.mu.Unlock()
}

// resume ends the pause of a receiver, if it has one.
func (w *watch) resume(receiver string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if q := w.queues[receiver]; q != nil && q.pause != nil {
		q.pause.end()
	}
}

// resumeChanged ends the pauses of receivers that were deleted, or have another address or secret. That includes users' e-mail addresses.
func (w *watch) resumeChanged() {
	pauses := map[string]*pause{}
	w.mu.Lock()
	for name, q := range w.queues {
		if q.pause != nil {
			pauses[name] = q.pause
		}
	}
	w.mu.Unlock()
	for name, p := range pauses {
		if r, _ := w.receiver(name); r.target() != p.target {
			p.end()
		}
	}
}
