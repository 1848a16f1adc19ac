package commitlog

import (
	"slices"
	"sync"
	"time"
)

// recentRepairs is how many repairs [Health] lists.
const recentRepairs = 16

// The sources of a repair, besides the address of another replica.
const (
	FromMemory   = "memory"   // the ring still had the bytes
	FromChecksum = "checksum" // a CRC has identified the only wrong byte
)

// Repair describes a damaged part of the log that has its original bytes again.
type Repair struct {
	Span
	File   string
	Time   time.Time
	Source string // [FromMemory], [FromChecksum] or the address of a replica
}

// Health describes the known damage of a log, and the repairs since the log was opened.
type Health struct {
	PendingBytes  int64     // damaged, and to be fetched from another replica
	PendingSince  time.Time // when the oldest of those bytes were found; zero if there are none
	LostBytes     int64     // damaged, and no replica has them
	Repairs       int64
	RepairedBytes int64
	Recent        []Repair // the oldest first
}

// repairHistory counts and lists the repairs of a log.
type repairHistory struct {
	mu           sync.Mutex
	count, bytes int64
	recent       []Repair
}

// Health returns the state of the log's damage. Any goroutine may call it.
func (l *Log) Health() Health {
	h := &l.repairs
	h.mu.Lock()
	defer h.mu.Unlock()
	health := Health{LostBytes: l.DamagedBytes(), Repairs: h.count, RepairedBytes: h.bytes, Recent: slices.Clone(h.recent)}
	for _, f := range l.damage.findings() {
		health.PendingBytes += int64(f.size())
		if health.PendingSince.IsZero() || f.since.Before(health.PendingSince) {
			health.PendingSince = f.since
		}
	}
	return health
}

// recordRepair logs and counts a repair.
func (l *Log) recordRepair(s Span, source string) {
	r := Repair{Span: s, File: l.pathOf(s.From), Time: time.Now(), Source: source}
	l.opts.Log.Warn("the disk had damaged a part of the log; it was put back as it was, and nothing is lost", "file", r.File,
		"position", int64(s.From), "bytes", int64(s.To-s.From), "source", source)
	h := &l.repairs
	h.mu.Lock()
	defer h.mu.Unlock()
	h.count, h.bytes = h.count+1, h.bytes+int64(s.To-s.From)
	h.recent = append(h.recent[max(0, len(h.recent)-recentRepairs+1):], r)
}
