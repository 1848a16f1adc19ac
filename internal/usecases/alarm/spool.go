package alarm

import (
	"time"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
)

func (fs *findings) spool(node string, s sample.Spool, now time.Time) {
	f := fs.check(Spooled, node, float64(s.Waiting))
	if s.Problem == "" {
		f.say("Node %s keeps %d messages until it reaches a leader", node, s.Waiting)
	} else {
		f.say("Node %s keeps %d messages, and cannot deliver them: %s", node, s.Waiting, s.Problem)
	}
	if now.Sub(s.RefusedAt) < sample.Recent {
		fs.check(SpoolRefused, node, float64(s.Refused)).say("%d messages that node %s had kept have not entered their topic: %s", s.Refused, node, s.Refusal)
	}
}
