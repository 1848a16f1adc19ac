package cli

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/internal/base/units"
)

// A Time is a local time in a table or a sentence. A table names its zone once, in the heading of the column.
type Time struct {
	at     time.Time
	layout string
}

// Moment converts milliseconds since 1970 to a [Time] for display.
func Moment(ms int64) Time {
	if ms <= 0 {
		return Time{}
	}
	return Time{time.UnixMilli(ms), "2006-01-02 15:04:05.000"}
}

// Second returns a [Time] that is shown to the second.
func Second(t time.Time) Time { return Time{t.Local(), time.DateTime} }

// Day returns a [Time] that is shown as a date.
func Day(t time.Time) Time { return Time{t.Local(), time.DateOnly} }

// String returns the time with its zone, or a dash if there is no time.
func (t Time) String() string {
	if t.at.IsZero() {
		return "-"
	}
	return t.withoutZone() + " " + zoneOf(t.at)
}

func (t Time) withoutZone() string {
	if t.at.IsZero() {
		return "-"
	}
	return t.at.Format(t.layout)
}

// zoneOf names a zone by its offset, because abbreviations such as CST are ambiguous.
func zoneOf(t time.Time) string {
	if _, offset := t.Zone(); offset == 0 {
		return "UTC"
	}
	return t.Format("UTC-07:00")
}

// commonZone is the zone of a column's times. It is empty if they differ, as around a change of summer time, or if the column has other values too.
func commonZone(rows [][]any, column int) (zone string) {
	for _, row := range rows {
		if column >= len(row) || row[column] == "" || row[column] == "-" {
			continue
		}
		switch t, isTime := row[column].(Time); {
		case isTime && t.at.IsZero():
		case !isTime, zone != "" && zone != zoneOf(t.at):
			return ""
		default:
			zone = zoneOf(t.at)
		}
	}
	return zone
}

// A ZoneAnnouncer announces the time zone for streamed output, which has no table heading to name the zone.
type ZoneAnnouncer struct{ said string }

// Announce prints the zone of t, unless that zone was the last one printed.
func (n *ZoneAnnouncer) Announce(cmd *cobra.Command, t time.Time) {
	if zone := zoneOf(t); zone != n.said {
		n.said = zone
		fmt.Fprintln(cmd.ErrOrStderr(), "times are in", zone)
	}
}

// CheckZone fails if $TZ names no known zone. Go would silently use UTC.
func CheckZone() error {
	name := os.Getenv("TZ")
	if time.Local.String() != "UTC" {
		return nil
	}
	if _, err := time.LoadLocation(strings.TrimPrefix(name, ":")); err == nil && name != "Local" {
		return nil
	}
	return fmt.Errorf("TZ=%.100s names no known time zone, such as Asia/Shanghai or UTC", name)
}

// errLocalTime identifies the refusal of a time without a zone.
var errLocalTime = errors.New("local time")

// localLayouts are how a time without a zone may be given.
var localLayouts = []string{"2006-01-02T15:04:05.999", "2006-01-02 15:04:05.999", "2006-01-02T15:04", "2006-01-02 15:04", time.DateOnly}

// zoneSuffixes may follow them: those of RFC 3339, and those that [Time] prints.
var zoneSuffixes = []string{"Z07:00", " UTC", " UTC-07:00"}

// ParseMoment reads a time: a date, how long ago (90m, 2h), or milliseconds since 1970.
func ParseMoment(text string, now time.Time) (ms int64, err error) {
	for _, layout := range localLayouts {
		for _, suffix := range zoneSuffixes {
			if t, err := time.Parse(layout+suffix, text); err == nil {
				return t.UnixMilli(), nil
			}
		}
		if t, err := time.ParseInLocation(layout, text, time.Local); err == nil {
			if err := CheckZone(); err != nil {
				return 0, Usagef("%q is a %w, but %w: correct TZ, or give the zone as in 2026-11-30T12:00+08:00", text, errLocalTime, err)
			}
			return t.UnixMilli(), nil
		}
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && n >= 1e11 {
		return n, nil
	}
	if t, err := units.ParseAge(text, now); err == nil {
		return t.UnixMilli(), nil
	}
	return 0, Usagef("time %q: it is a date like 2026-11-30T12:00, how long ago like 90m, or milliseconds since 1970", text)
}

// WarnOfFuture warns if a flag's time is in the future, which often comes from a wrong time zone.
func WarnOfFuture(cmd *cobra.Command, flag, text string) {
	now := time.Now()
	if ms, err := ParseMoment(text, now); err == nil && ms > now.UnixMilli() {
		Done(cmd, "warning: --%s %s is in the future; it is now %s", flag, Second(time.UnixMilli(ms)), Second(now))
	}
}
