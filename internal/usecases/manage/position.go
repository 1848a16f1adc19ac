package manage

import (
	"strconv"
	"time"

	"github.com/metaqio/metaq/internal/base/units"
)

// QueuePosition is a position in a queue: the earliest or latest offset, a given offset, or a time.
type QueuePosition struct {
	Kind string // "", or one of the following
	At   int64  // an offset, or ms since 1970
}

// The kinds of a [QueuePosition].
const (
	Earliest = "earliest"
	Latest   = "latest"
	AtOffset = "offset"
	AtTime   = "time"
)

// ParseQueuePosition parses a queue position: earliest, latest, an offset, a time, or an age. field names the parameter in errors.
func (m *Service) ParseQueuePosition(field, text string) (QueuePosition, error) {
	if text == "" || text == Earliest || text == Latest {
		return QueuePosition{Kind: text}, nil
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && n >= 0 {
		return QueuePosition{AtOffset, n}, nil
	}
	if t, err := time.Parse(time.RFC3339Nano, text); err == nil {
		return QueuePosition{AtTime, max(t.UnixMilli(), 1)}, nil
	}
	if t, err := units.ParseAge(text, time.UnixMilli(m.catalog.Admin(nil).Now()).UTC()); err == nil {
		return QueuePosition{AtTime, max(t.UnixMilli(), 1)}, nil
	}
	return QueuePosition{}, invalid("%s is %.60q: it is earliest, latest, an offset, a time like 2026-11-30T12:00:00Z, or an age like 90m or 2d",
		field, text)
}

// ResolveAge replaces an age by the time that it stood for at a moment. Any other position stays.
func ResolveAge(position string, then time.Time) string {
	if _, err := strconv.ParseInt(position, 10, 64); err == nil {
		return position
	}
	if t, err := units.ParseAge(position, then); err == nil {
		return t.Format(time.RFC3339Nano)
	}
	return position
}

// maxJSONMillis is the end of the year 9999: JSON has no later times.
const maxJSONMillis = 253402300799999

// TimeFromMillis converts Unix milliseconds, which may come from a client, to a time that JSON can represent. It returns the zero time for ms <= 0.
func TimeFromMillis(ms int64) time.Time {
	if ms <= 0 {
		return time.Time{}
	}
	return time.UnixMilli(min(ms, maxJSONMillis)).UTC()
}
