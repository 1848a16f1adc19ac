package alarm

import (
	"time"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
)

func (fs *findings) binding(b *sample.Binding, now time.Time) {
	check := func(kind Kind, value float64) *finding {
		f := fs.check(kind, b.Name, value)
		if f != nil {
			f.owner = b.Owner
		}
		return f
	}
	check(BindingStopped, oneIf(b.Problem != "" && !b.Paused)).say("Binding %s does not deliver: %s", b.Name, names.ShownInText(b.Problem))
	check(BindingLagAge, b.LagAge.Seconds()).say("A message has waited %v for binding %s (lag %d)", b.LagAge.Round(time.Second), b.Name, b.Lag)
	check(BindingDeadLetters, float64(b.DeadLetters)).
		say("Binding %s has not delivered %d messages, which are dead letters of %s", b.Name, b.DeadLetters, names.ShownGroup(letters.BindingGroup(b.Name)))
	if b.Lost > 0 && now.Sub(time.UnixMilli(b.LostAt)) < sample.Recent {
		check(BindingRetention, 100).say("%d messages were deleted before binding %s had forwarded them", b.Lost, b.Name)
	} else {
		check(BindingRetention, 100*b.RetentionUse).say("The oldest message that waits for binding %s has used %.0f %% of its retention (lag %d)", b.Name, 100*b.RetentionUse, b.Lag)
	}
}
