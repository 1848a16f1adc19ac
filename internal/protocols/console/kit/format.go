package kit

import (
	"math"
	"strconv"
	"strings"
	"time"
)

type Integer interface {
	~int | ~int32 | ~int64 | ~uint64
}

// Digits formats a number without separators, for forms and URLs.
func Digits[N Integer](n N) string { return strconv.FormatInt(int64(n), 10) }

// Count formats a number with thousands separators.
func Count[N Integer](n N) string {
	s := Digits(n)
	for i := len(s) - 3; i > 0 && s[i-1] != '-'; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// Amount formats a measured value, rounded but never to zero.
func Amount(x float64) string {
	switch {
	case x >= 100:
		return Count(int64(math.Round(x)))
	case x > 0 && x < 0.1:
		return "< 0.1"
	}
	return strings.TrimSuffix(strconv.FormatFloat(x, 'f', 1, 64), ".0")
}

func Rate(perSecond float64) string { return Amount(perSecond) + "/s" }

func Size(bytes float64) string {
	units := []string{" B", " KiB", " MiB", " GiB", " TiB"}
	for bytes >= 1024 && len(units) > 1 {
		bytes, units = bytes/1024, units[1:]
	}
	return Amount(bytes) + units[0]
}

func Throughput(bytesPerSecond float64) string { return Size(bytesPerSecond) + "/s" }

func Milliseconds(seconds float64) string { return Amount(1000*seconds) + " ms" }

func Percent(share float64) string { return Amount(math.Round(100*share)) + "%" }

// Duration formats seconds in the largest unit that gives a value of at least two.
func (l Language) Duration(seconds float64) string {
	switch {
	case seconds < 10:
		return l.T("%s s", Amount(max(seconds, 0)))
	case seconds < 120:
		return l.T("%s s", Amount(math.Round(seconds)))
	case seconds < 2*3600:
		return l.T("%s min", Amount(math.Round(seconds/60)))
	case seconds < 2*86400:
		return l.T("%s h", Amount(seconds/3600))
	}
	return l.T("%s days", Amount(math.Round(seconds/86400)))
}

// Relative formats a time relative to now.
func (k *Kit) Relative(t time.Time) string {
	seconds := math.Round(k.now().Sub(t).Seconds())
	switch {
	case t.IsZero():
		return ""
	case seconds == 0:
		return k.T("just now")
	case seconds < 0:
		return k.T("in %s", k.Duration(-seconds))
	}
	return k.T("%s ago", k.Duration(seconds))
}

// stampLayout has the offset, because that differs between the times on a page after a change to or from summer time.
const stampLayout = time.DateTime + " -07:00"

// Stamp formats a time in the server's time zone, with the UTC offset.
func Stamp(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return strings.Replace(t.Local().Format(stampLayout), "+00:00", "UTC", 1)
}

// Zone names the server's zone by its present offset, such as UTC+08:00.
func (k *Kit) Zone() string {
	return "UTC" + strings.TrimPrefix(k.now().Local().Format("-07:00"), "+00:00")
}
