package usage

import (
	"sync"
	"time"

	"github.com/prometheus/procfs"
)

// Process is the resource usage of a process.
type Process struct {
	Memory          int64   // resident bytes
	Processors      float64 // average number of busy processors since the previous reading
	Files, MaxFiles int64
}

// Meter samples the resource usage of this process. Any goroutine may use it.
type Meter struct {
	mu      sync.Mutex // guards the following
	at      time.Time
	seconds float64 // of processor time, until at
}

// Read returns the zero value if m is nil or /proc cannot be read.
func (m *Meter) Read() (p Process) {
	if m == nil {
		return p
	}
	self, err := procfs.Self()
	if err != nil {
		return p
	}
	stat, err := self.Stat()
	if err != nil {
		return p
	}
	files, _ := self.FileDescriptorsLen() // 0 shows as unknown
	limits, _ := self.Limits()
	p = Process{Memory: int64(stat.ResidentMemory()), Files: int64(files), MaxFiles: int64(min(limits.OpenFiles, 1<<62))}
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	if !m.at.IsZero() && now.After(m.at) {
		p.Processors = max(stat.CPUTime()-m.seconds, 0) / now.Sub(m.at).Seconds()
	}
	m.at, m.seconds = now, stat.CPUTime()
	return p
}
