package console

import (
	"strings"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

// sendWarnings tells what the producers of a topic should change.
func (v *view) sendWarnings(w sample.SendWarnings) (notices []ui.Block) {
	if w.LargeBodies > 0 {
		notices = append(notices, ui.Notice{
			Tone: ui.Warn, Title: v.largeBodies(w),
			Text: v.T("The largest had %s. Large bodies slow down the other messages of a shard: compress them, or store them elsewhere and send a reference. The count starts again when a leader restarts or changes.",
				kit.Size(float64(w.LargestBody))),
		})
	}
	if w.AmbiguousTags > 0 {
		notices = append(notices, ui.Notice{
			Tone: ui.Warn, Title: v.ambiguousTags(w),
			Text: v.T("One of them is “%s”. A message has one tag, without blanks or ||; a subscription to a part of this tag does not get the message. Correct the producer, then set the attribute tag.policy=strict to refuse such tags. The count starts again when a leader restarts or changes.",
				w.ExampleTag),
		})
	}
	return notices
}

// warningSummary returns the short form of sendWarnings, for a list of topics.
func (v *view) warningSummary(w sample.SendWarnings) string {
	var warnings []string
	if w.LargeBodies > 0 {
		warnings = append(warnings, v.largeBodies(w))
	}
	if w.AmbiguousTags > 0 {
		warnings = append(warnings, v.ambiguousTags(w))
	}
	return strings.Join(warnings, " · ")
}

func (v *view) ambiguousTags(w sample.SendWarnings) string {
	return v.T("Ambiguous tags: %s", kit.Count(w.AmbiguousTags))
}

func (v *view) largeBodies(w sample.SendWarnings) string {
	return v.T("Bodies above %s: %s", kit.Size(sending.LargeBody), kit.Count(w.LargeBodies))
}

// storedSize writes the bytes of a topic, and marks an estimate.
func storedSize(s sample.Size) string {
	if s.Estimated {
		return "≈ " + kit.Size(float64(s.Bytes))
	}
	return kit.Size(float64(s.Bytes))
}
