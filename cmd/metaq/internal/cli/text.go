package cli

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/units"
)

// Thousands writes a number with commas.
func Thousands(n float64) string {
	digits := fmt.Sprintf("%.0f", n)
	sign := ""
	if strings.HasPrefix(digits, "-") {
		sign, digits = "-", digits[1:]
	}
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return sign + digits
}

// Counted writes a number with its noun: "1 message", "1,200 messages".
func Counted[N int | int64](n N, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return Thousands(float64(n)) + " " + noun
}

// OrDash fills an empty cell of a table.
func OrDash(text string) string {
	if text == "" {
		return "-"
	}
	return text
}

// Moment shows a time in ms since 1970, in local time.
func Moment(ms int64) string {
	if ms <= 0 {
		return "-"
	}
	return time.UnixMilli(ms).Format("2006-01-02 15:04:05.000")
}

// timeLayouts are how a time may be given; without a zone it is local time.
var timeLayouts = []string{time.RFC3339Nano, "2006-01-02T15:04:05.999", "2006-01-02 15:04:05.999", "2006-01-02T15:04", "2006-01-02 15:04", time.DateOnly}

// ParseMoment reads a time: a date, how long ago (90m, 2h), or milliseconds since 1970.
func ParseMoment(text string, now time.Time) (ms int64, err error) {
	for _, layout := range timeLayouts {
		if t, err := time.ParseInLocation(layout, text, time.Local); err == nil {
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

// Size is bytes for people, with one decimal.
func Size(bytes int64) string {
	n, unit := float64(bytes)/(1<<10), 0
	for ; n >= 1<<10 && unit < 4; unit++ {
		n /= 1 << 10
	}
	return fmt.Sprintf("%.1f %ciB", n, "KMGTP"[unit])
}
