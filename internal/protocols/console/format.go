package console

import (
	"math"
	"strconv"
	"strings"
	"time"
)

type integer interface {
	~int | ~int32 | ~int64 | ~uint64
}

// digits writes a number as forms and addresses take it.
func digits[N integer](n N) string { return strconv.FormatInt(int64(n), 10) }

// count writes a number with separators of thousands.
func count[N integer](n N) string {
	s := digits(n)
	for i := len(s) - 3; i > 0 && s[i-1] != '-'; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// amount rounds a measured value, but never to zero.
func amount(x float64) string {
	switch {
	case x >= 100:
		return count(int64(math.Round(x)))
	case x > 0 && x < 0.1:
		return "< 0.1"
	}
	return strings.TrimSuffix(strconv.FormatFloat(x, 'f', 1, 64), ".0")
}

func rate(perSecond float64) string { return amount(perSecond) + "/s" }

func size(bytes float64) string {
	units := []string{" B", " KiB", " MiB", " GiB", " TiB"}
	for bytes >= 1024 && len(units) > 1 {
		bytes, units = bytes/1024, units[1:]
	}
	return amount(bytes) + units[0]
}

func throughput(bytesPerSecond float64) string { return size(bytesPerSecond) + "/s" }

func milliseconds(seconds float64) string { return amount(1000*seconds) + " ms" }

func percent(share float64) string { return amount(math.Round(100*share)) + "%" }

// duration writes seconds in the largest unit of which there are at least two.
func (l language) duration(seconds float64) string {
	switch {
	case seconds < 10:
		return l.T("%s s", amount(max(seconds, 0)))
	case seconds < 120:
		return l.T("%s s", amount(math.Round(seconds)))
	case seconds < 2*3600:
		return l.T("%s min", amount(math.Round(seconds/60)))
	case seconds < 2*86400:
		return l.T("%s h", amount(seconds/3600))
	}
	return l.T("%s days", amount(math.Round(seconds/86400)))
}

// relative says how far a time is from now.
func (v *view) relative(t time.Time) string {
	seconds := math.Round(v.Now().Sub(t).Seconds())
	switch {
	case t.IsZero():
		return ""
	case seconds == 0:
		return v.T("just now")
	case seconds < 0:
		return v.T("in %s", v.duration(-seconds))
	}
	return v.T("%s ago", v.duration(seconds))
}

// stamp writes a time in the server's zone, which the footer names.
func stamp(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.Local().Format(time.DateTime)
}
