package metrics

import (
	"slices"
	"sync"
	"time"
)

// point is the values of the counters at one moment.
type point struct{ puts, gets, found, missed int64 }

// history keeps a sample every ten seconds, and those of the last two midnights.
type history struct {
	mu        sync.Mutex // guards the following
	samples   []point    // the newest last, ten minutes' worth
	morning   point
	yesterday point
	day       int // of the year, of morning
}

// SamplePeriod is how often Tick is to be called.
const SamplePeriod = 10 * time.Second

const maxSamples = 61

func (m *Meters) sample() {
	s := point{m.Stats.Sends.Load(), m.Stats.Pulled.Load(), m.Stats.Pulls.Load() - m.Stats.EmptyPulls.Load(), m.Stats.EmptyPulls.Load()}
	h := &m.history
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.samples) == maxSamples {
		h.samples = slices.Delete(h.samples, 0, 1)
	}
	h.samples = append(h.samples, s)
	if day := time.Now().YearDay(); day != h.day {
		if h.day != 0 {
			h.yesterday, h.morning = h.morning, s
		}
		h.day = day
	}
}

// Traffic is the recent counts and rates of sent and delivered messages.
type Traffic struct {
	PutsMorning, PutsYesterday  int64 // at the last midnight, and the one before
	GetsMorning, GetsYesterday  int64
	PutTPS, GetTPS              [3]float64 // over 10, 60 and 600 s
	FoundTPS, MissTPS, TotalTPS [3]float64 // pulls that found something, nothing, all
}

// Traffic returns the message traffic as of the last Tick.
func (m *Meters) Traffic() (i Traffic) {
	h := &m.history
	h.mu.Lock()
	defer h.mu.Unlock()
	i.PutsMorning, i.GetsMorning = h.morning.puts, h.morning.gets
	i.PutsYesterday, i.GetsYesterday = h.yesterday.puts, h.yesterday.gets
	n := len(h.samples)
	for k, back := range []int{1, 6, 60} {
		if back = min(back, n-1); back <= 0 {
			continue
		}
		now, then := h.samples[n-1], h.samples[n-1-back]
		seconds := float64(back) * SamplePeriod.Seconds()
		i.PutTPS[k] = float64(now.puts-then.puts) / seconds
		i.GetTPS[k] = float64(now.gets-then.gets) / seconds
		i.FoundTPS[k] = float64(now.found-then.found) / seconds
		i.MissTPS[k] = float64(now.missed-then.missed) / seconds
		i.TotalTPS[k] = i.FoundTPS[k] + i.MissTPS[k]
	}
	return i
}
