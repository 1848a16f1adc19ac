package manage

import (
	"strconv"
	"time"

	"github.com/metaqio/metaq/internal/base/units"
)

// Place is a place in queues.
type Place struct {
	Kind string // "", or one of the following
	At   int64  // an offset, or ms since 1970
}

// The kinds of a [Place].
const (
	Earliest = "earliest"
	Latest   = "latest"
	AtOffset = "offset"
	AtTime   = "time"
)

// ParsePlace reads the value of a field: earliest, latest, an offset, a time, or an age.
func (m *Service) ParsePlace(field, text string) (Place, error) {
	if text == "" || text == Earliest || text == Latest {
		return Place{Kind: text}, nil
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && n >= 0 {
		return Place{AtOffset, n}, nil
	}
	if t, err := time.Parse(time.RFC3339Nano, text); err == nil {
		return Place{AtTime, max(t.UnixMilli(), 1)}, nil
	}
	if t, err := units.ParseAge(text, time.UnixMilli(m.catalog.Admin(nil).Now()).UTC()); err == nil {
		return Place{AtTime, max(t.UnixMilli(), 1)}, nil
	}
	return Place{}, invalid("%s is %.60q: it is earliest, latest, an offset, a time like 2026-11-30T12:00:00Z, or an age like 90m or 2d",
		field, text)
}

// lastMoment is the end of the year 9999: JSON has no later times.
const lastMoment = 253402300799999

// Moment is a time in ms since 1970, which a client may have made up; zero if there is none.
func Moment(ms int64) time.Time {
	if ms <= 0 {
		return time.Time{}
	}
	return time.UnixMilli(min(ms, lastMoment)).UTC()
}
