package diskbudget

import (
	"fmt"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/tokenbucket"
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

// burst is the period for which a token bucket accumulates unused tokens.
const burst = 250 * time.Millisecond

// clock converts a time for the token buckets.
func (b *Budget) clock(now time.Time) time.Duration { return now.Sub(b.began) }

// setRate changes the rate of a bucket and keeps its tokens, so a new limit begins empty and a debt stays the same number of bytes.
func (b *Budget) setRate(k *tokenbucket.Bucket, now time.Time, rate float64) {
	if rate == k.Rate() {
		return
	}
	at := b.clock(now)
	tokens := k.Tokens(at)
	*k = tokenbucket.Bucket{Burst: burst}
	k.SetRate(at, rate)
	k.Take(at, k.Tokens(at)-tokens)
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
