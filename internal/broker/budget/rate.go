package budget

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/units"
)

// Attribute is the attribute of a group that limits its disk reads on each node.
const Attribute = "limit.disk.bytes"

// ParseLimit reads the value of Attribute, a size for each second or for another period, and returns bytes a second.
func ParseLimit(text string) (float64, error) {
	size, per, hasPeriod := strings.Cut(text, "/")
	bytes, err := units.ParseSize(size)
	period := time.Second
	if err == nil && hasPeriod && per != "s" {
		period, err = units.ParseDuration(per)
	}
	if err != nil || bytes <= 0 || period < time.Second || period > time.Minute {
		return 0, fmt.Errorf("%s is %.60q, but it has to be a size above 0 for each second, like 20MiB, or for a period of 1s to 1m, "+
			"like 100MiB/5s; remove it for no limit", Attribute, text)
	}
	return float64(bytes) / period.Seconds(), nil
}

// LimitOf reads a group's attributes. A value that ParseLimit refuses, which an older release may have stored, is no limit: 0.
func LimitOf(attributes map[string]string) float64 {
	text, ok := attributes[Attribute]
	if !ok {
		return 0
	}
	limit, _ := ParseLimit(text)
	return limit
}

// burst is for how long a bucket saves up.
const burst = 250 * time.Millisecond

// bucket is a token bucket that may be in debt. With the rate 0 it is no limit.
type bucket struct {
	rate, tokens float64
	at           time.Time
}

func (k *bucket) take(now time.Time, bytes int64) {
	if k.rate > 0 {
		most := k.rate * burst.Seconds()
		saved := min(k.tokens+k.rate*now.Sub(k.at).Seconds(), most)
		k.tokens, k.at = min(saved-float64(bytes), most), now
	}
}

func (k *bucket) setRate(now time.Time, rate float64) {
	if rate == k.rate {
		return
	}
	k.take(now, 0)
	if k.rate, k.at = rate, now; rate == 0 {
		k.tokens = 0
	}
}

// wait is the time until the debt is paid, or an hour if that is longer.
func (k *bucket) wait(now time.Time) time.Duration {
	if k.take(now, 0); k.tokens >= 0 {
		return 0
	}
	return time.Duration(math.Ceil(min(-k.tokens/k.rate, time.Hour.Seconds()) * float64(time.Second)))
}

// Window is the period of recent reads. It is RocketMQ's for its cold data thresholds.
const Window = 5 * time.Second

// meter counts bytes by the second, for one Window.
type meter struct {
	seconds [Window/time.Second + 1]int64
	newest  int64
}

func (m *meter) add(now time.Time, bytes int64) {
	second, n := now.Unix(), int64(len(m.seconds))
	for s := max(m.newest, second-n) + 1; s <= second; s++ {
		m.seconds[s%n] = 0
	}
	m.newest = second
	m.seconds[second%n] += bytes
}

// sum is the bytes of the last Window, of whose oldest second a part counts.
func (m *meter) sum(now time.Time) (bytes int64) {
	m.add(now, 0)
	for _, n := range m.seconds {
		bytes += n
	}
	oldest := m.seconds[(m.newest+1)%int64(len(m.seconds))]
	return bytes - int64(float64(oldest)*float64(now.Nanosecond())/float64(time.Second))
}

func (m *meter) rate(now time.Time) float64 { return float64(m.sum(now)) / Window.Seconds() }
