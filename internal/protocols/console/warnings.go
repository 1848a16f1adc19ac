package console

import (
	"github.com/metaqio/metaq/internal/broker/sending"
	"github.com/metaqio/metaq/internal/operations/sample"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

// sendWarnings tells what the producers of a topic should change.
func (v *view) sendWarnings(w sample.SendWarnings) (notices []ui.Block) {
	if w.LargeBodies > 0 {
		notices = append(notices, ui.Notice{
			Tone: ui.Warn, Title: v.largeBodies(w),
			Text: v.T("The largest had %s. Large bodies slow down the other messages of a shard: compress them, or store them elsewhere and send a reference. The count starts again when a leader restarts or changes.",
				size(float64(w.LargestBody))),
		})
	}
	return notices
}

// warningNote is the short form of sendWarnings, for a list of topics.
func (v *view) warningNote(w sample.SendWarnings) string {
	if w.LargeBodies == 0 {
		return ""
	}
	return v.largeBodies(w)
}

func (v *view) largeBodies(w sample.SendWarnings) string {
	return v.T("Bodies above %s: %s", size(sending.LargeBody), count(w.LargeBodies))
}

// storedSize writes the bytes of a topic, and marks an estimate.
func storedSize(s sample.Size) string {
	if s.Estimated {
		return "≈ " + size(float64(s.Bytes))
	}
	return size(float64(s.Bytes))
}
