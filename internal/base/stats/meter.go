package stats

import "time"

// Reading is a sample of two related counters at one moment.
type Reading struct {
	At    int64 // ms
	Count int64 // of things
	Bytes int64
}

// Growth is how much a Meter's counters grew over a while.
type Growth struct {
	Over         time.Duration
	Count, Bytes int64
}

// PerSecond converts an increase of n during the period of g to a rate per second.
func (g Growth) PerSecond(n int64) float64 {
	if g.Over <= 0 {
		return 0
	}
	return float64(n) / g.Over.Seconds()
}

// A Meter keeps readings of two counters, in order to tell how they grew over the last minute, hour and day. It is not for
// several goroutines at a time.
type Meter struct {
	minute, hour, day []Reading // the oldest first
}

// How often readings are kept, and how many: so that the oldest is about a minute, an hour, a day old.
const (
	minuteStep, minuteKeep = 10 * time.Second, 7
	hourStep, hourKeep     = 10 * time.Minute, 7
	dayStep, dayKeep       = time.Hour, 25

	early = time.Second // how much too early a tick may come
)

// Take records a reading. Call it about every ten seconds.
func (m *Meter) Take(r Reading) {
	m.minute = keep(m.minute, r, minuteStep, minuteKeep)
	m.hour = keep(m.hour, r, hourStep, hourKeep)
	m.day = keep(m.day, r, dayStep, dayKeep)
}

func keep(list []Reading, r Reading, step time.Duration, most int) []Reading {
	if n := len(list); n > 0 && r.At-list[n-1].At < (step-early).Milliseconds() {
		return list
	}
	if len(list) == most {
		copy(list, list[1:])
		list = list[:most-1]
	}
	return append(list, r)
}

// Minute returns how much the counters grew in about the last minute. now is the current reading.
func (m *Meter) Minute(now Reading) Growth { return grown(m.minute, now) }

// Hour returns how much the counters grew in about the last hour.
func (m *Meter) Hour(now Reading) Growth { return grown(m.hour, now) }

// Day returns how much the counters grew in about the last day.
func (m *Meter) Day(now Reading) Growth { return grown(m.day, now) }

func grown(list []Reading, now Reading) Growth {
	if len(list) == 0 {
		return Growth{}
	}
	first := list[0]
	return Growth{
		Over: time.Duration(now.At-first.At) * time.Millisecond, Count: max(now.Count-first.Count, 0), Bytes: max(now.Bytes-first.Bytes, 0),
	}
}

// Idle says that the counters have not grown for about a day.
func (m *Meter) Idle() bool {
	return len(m.day) == dayKeep && m.day[0].Count == m.day[dayKeep-1].Count
}
