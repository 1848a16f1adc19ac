package shard

import (
	"maps"
	"sync"
	"time"

	"github.com/metaqio/metaq/message"
)

// reportLifetime is how long a leader acts on a report that is not repeated.
const reportLifetime = 5 * time.Second

// DiskReport is what a follower tells its leader while its disk is above a limit. Only the leader can delete messages or refuse sends.
type DiskReport struct {
	Node       string           `json:"-"`                    // the sender's address, set by the receiver
	Use        float64          `json:"use"`                  // the used fraction of the disk
	Size       int64            `json:"size,omitempty"`       // of the disk; 0 from release 1.0.0
	DropBefore message.Position `json:"dropBefore,omitempty"` // deleting the log before it is this shard's part in meeting disk-max-use
	Refusing   bool             `json:"refusing,omitempty"`   // the disk is above disk-stop-use, or full
	// RetainedFull says that the topics which outlive the log have more than their share of the disk.
	RetainedFull bool `json:"retainedFull,omitempty"`
	// Applied is the sender's position in the log.
	Applied message.Position `json:"applied,omitempty"`
}

// DiskReports passes reports between the retention of a replica and its connections to other nodes. Any goroutine may use it.
type DiskReports struct {
	outgoing chan DiskReport

	mu       sync.Mutex // guards the following
	received map[uint64]DiskReport
	times    map[uint64]time.Time
}

func newDiskReports() *DiskReports {
	return &DiskReports{outgoing: make(chan DiskReport, 1), received: map[uint64]DiskReport{}, times: map[uint64]time.Time{}}
}

// DiskReports are the reports that this replica sends and receives.
func (s *Shard) DiskReports() *DiskReports { return s.reports }

// Send queues a report for the leader, in place of one that is still queued. One goroutine at a time.
func (d *DiskReports) Send(r DiskReport) {
	select {
	case <-d.outgoing:
	default:
	}
	d.outgoing <- r
}

// Outgoing delivers the reports to send.
func (d *DiskReports) Outgoing() <-chan DiskReport { return d.outgoing }

// Receive stores the report of another replica.
func (d *DiskReports) Receive(from uint64, r DiskReport) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.received[from], d.times[from] = r, time.Now()
}

// Current returns the reports that have not expired, by the sender's ID.
func (d *DiskReports) Current() map[uint64]DiskReport {
	d.mu.Lock()
	defer d.mu.Unlock()
	for id, at := range d.times {
		if time.Since(at) > reportLifetime {
			delete(d.received, id)
			delete(d.times, id)
		}
	}
	return maps.Clone(d.received)
}

// FollowLeaderStart lets a follower with a full disk delete the segments that its leader has deleted. The entry that orders this is committed, but
// the follower has no space to store it. It applies the entry before it can serve.
func (s *Shard) FollowLeaderStart(start message.Position) {
	if !s.Full() || start <= s.log.Start() {
		return
	}
	s.do(func() { s.checkpoint.drop.Store(max(s.checkpoint.drop.Load(), int64(start))) })
	s.CheckpointNow()
}
