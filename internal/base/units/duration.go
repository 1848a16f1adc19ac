package units

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Day is the length of the unit d.
const Day = 24 * time.Hour

var (
	// spelledUnit matches a number with a unit as people write it. A capital M alone could be months, and is left out.
	spelledUnit = regexp.MustCompile(`^([\d.]+)\s*(?:(m)|(?i:(ms)|(s)(?:ecs?|econds?)?|(m)in(?:ute)?s?|(h)(?:rs?|ours?)?|(d)(?:ays?)?))$`)
	// leadingDays matches a number of days, and the smaller units that follow it.
	leadingDays = regexp.MustCompile(`^\+?(\d+(?:\.\d+)?)d(\d.*\D)?$`)
)

// ParseDuration is [time.ParseDuration] with days, and with units in words: 500ms, 1h30m, 2d, 1d12h, 48 hours.
// The result may be negative; callers check its range.
func ParseDuration(text string) (time.Duration, error) {
	short := strings.TrimSpace(text)
	if d, err := time.ParseDuration(short); err == nil {
		return d, nil
	}
	if d, ok := parseWithDays(shorten(short)); ok {
		return d, nil
	}
	return 0, fmt.Errorf("%.60q is not a duration: a number with ms, s, m, h or d, like 90s or 2d", text)
}

// shorten replaces a unit in words by its symbol.
func shorten(text string) string {
	if m := spelledUnit.FindStringSubmatch(text); m != nil {
		return strings.ToLower(strings.Join(m[1:], ""))
	}
	return text
}

func parseWithDays(text string) (time.Duration, bool) {
	m := leadingDays.FindStringSubmatch(text)
	if m == nil {
		d, err := time.ParseDuration(text)
		return d, err == nil
	}
	asHours, err := time.ParseDuration(m[1] + "h")
	var rest time.Duration
	if err == nil && m[2] != "" {
		rest, err = time.ParseDuration(m[2])
	}
	if err != nil || asHours > (math.MaxInt64-rest)/24 {
		return 0, false
	}
	return 24*asHours + rest, true
}

// FormatDuration leaves out the units that are zero at the end: 1m, 72h. Go's time package reads the result too.
func FormatDuration(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}

// ParseAge returns the time that lies a duration before now. Whole days are calendar days in now's location.
func ParseAge(text string, now time.Time) (time.Time, error) {
	if days, ok := strings.CutSuffix(shorten(strings.TrimSpace(text)), "d"); ok {
		if n, err := strconv.ParseInt(days, 10, 32); err == nil && n >= 0 {
			return now.AddDate(0, 0, -int(n)), nil
		}
	}
	d, err := ParseDuration(text)
	if err == nil && d < 0 {
		err = fmt.Errorf("%.60q is negative: an age is like 90m or 2d", text)
	}
	return now.Add(-d), err
}

var unitNames = map[time.Duration]string{time.Millisecond: "milliseconds", time.Second: "seconds", time.Minute: "minutes", time.Hour: "hours", Day: "days"}

// ParseDurationIn returns a duration as a count of a unit from milliseconds to days. A bare whole number is that count.
// A duration that is not a multiple of the unit is an error, and is never rounded.
func ParseDurationIn(text string, unit time.Duration) (int64, error) {
	if n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64); err == nil {
		return n, nil
	}
	d, err := ParseDuration(text)
	switch {
	case err != nil:
		return 0, fmt.Errorf("%.60q is not a whole number of %s, or a number with ms, s, m, h or d", text, unitNames[unit])
	case d%unit != 0:
		return 0, fmt.Errorf("%.60q is not a whole number of %s", text, unitNames[unit])
	}
	return int64(d / unit), nil
}
