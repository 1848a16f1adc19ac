package alarm

import (
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
)

// A condition also ends when its messages are lost or given up. That is no recovery, so the alarm goes on.

// isUnfinished reports whether the messages of a firing alarm still wait for an operator.
func isUnfinished(s *sample.Sample, a *Alarm) bool {
	switch {
	case a.State != Firing:
	case a.Kind == DeadLetters:
		g := s.Group(a.Subject)
		return g != nil && g.DeadLetters > 0
	case a.Kind == OldTransactions:
		return slices.ContainsFunc(s.Replicas, func(r sample.Replica) bool { return r.Leads && r.Shard == a.Subject && r.Holding.Abandoned > 0 })
	}
	return false
}

// recentLoss returns how many of the messages that an alarm is about were deleted lately.
func recentLoss(s *sample.Sample, a *Alarm) int64 {
	switch a.Kind {
	case Lag, LagAge, NoConsumer, GroupAbsent, GroupHeld:
		if g := s.Group(a.Subject); g != nil && g.Jump != nil && g.Jump.Cause == metrics.JumpDeleted {
			return g.Jump.Messages
		}
	case BindingLagAge, BindingRetention:
		if b := s.Binding(a.Subject); s.At.Sub(time.UnixMilli(b.LostAt)) < sample.Recent {
			return b.Lost
		}
	default:
	}
	return 0
}

// keepIfLost has a firing alarm whose condition has ended by a loss say so, until somebody takes it. REQUIRES: w.mu.
func (w *watch) keepIfLost(s *sample.Sample, a *tracked) (kept bool) {
	if n := recentLoss(s, &a.Alarm); n > 0 && !a.Lost {
		var f finding
		f.say("Retention has deleted %d messages that waited for %s. This alarm ends when somebody takes it", n, a.ShownSubject())
		a.Lost, a.Summary, a.Text, a.TakenBy, a.ToldAt, a.Revision = true, f.summary, f.text, "", time.Time{}, w.change()
	}
	return a.Lost && a.TakenBy == ""
}
