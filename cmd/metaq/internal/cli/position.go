package cli

import (
	"errors"
	"strconv"
	"time"

	"github.com/metaqio/metaq/client/admin"
)

// PositionText parses a queue position (earliest, latest, an offset or a time), and returns it in the text form of the API.
func PositionText(text string, now time.Time) (string, error) {
	if n, err := strconv.ParseInt(text, 10, 64); text == "earliest" || text == "latest" || err == nil && n >= 0 && n < 1e11 {
		return text, nil
	}
	ms, err := ParseMoment(text, now)
	if errors.Is(err, errLocalTime) {
		return "", err
	}
	if err != nil {
		return "", Usagef("place %q: it is earliest, latest, an offset, a date like 2026-11-30T12:00, or how long ago like 90m", text)
	}
	const lastMoment = 253402300799999 // of the year 9999, where RFC 3339 ends
	return time.UnixMilli(min(max(ms, 0), lastMoment)).UTC().Format(time.RFC3339Nano), nil
}

// ParsePosition parses a queue position (earliest, latest, an offset or a time) for package admin.
func ParsePosition(text string, now time.Time) (admin.Place, error) {
	text, err := PositionText(text, now)
	return PositionFromText(text), err
}

// PositionFromText converts a queue position from the API's text form (earliest, latest, an offset or an RFC 3339 time) for package admin.
func PositionFromText(text string) admin.Place {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return admin.AtOffset(n)
	}
	if t, err := time.Parse(time.RFC3339Nano, text); err == nil {
		return admin.AtTime(t.UnixMilli())
	}
	if text == "latest" {
		return admin.Latest()
	}
	return admin.Earliest()
}
