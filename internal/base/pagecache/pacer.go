package pagecache

import (
	"sync/atomic"
	"time"
)

const (
	// A piece has at least minPiece bytes, and grows to maxPiece on a disk whose syncs are slow anyway.
	minPiece = 128 << 10
	maxPiece = 2 << 20
	// requestBytes is the least that a request to the disk counts for in a piece.
	requestBytes = 16 << 10
	// sendingTime is for how long after a send more sends are expected.
	sendingTime = time.Second
	// maxSyncWait keeps a sync that hangs from stopping reads.
	maxSyncWait = 20 * time.Millisecond
)

// Pacer keeps reads of old data out of the way of syncs, for all logs of a node. A disk serves requests in about their order, so a sync waits for all
// reads before it. While senders wait for syncs, the node therefore reads one piece at a time, which takes about half as long as a sync, and
// lets a running sync end first. Any goroutine may use it.
type Pacer struct {
	on       atomic.Bool
	lastSend atomic.Int64 // Unix ns
	syncing  atomic.Int32
	syncTime atomic.Int64  // ns, on average
	synced   chan struct{} // signals that a sync has ended; capacity 1

	permit chan struct{} // taken while a piece is read; readers get it in arrival order
	piece  int64         // bytes; guarded by permit
}

// NewPacer makes a pacer that is off.
func NewPacer() *Pacer {
	return &Pacer{synced: make(chan struct{}, 1), permit: make(chan struct{}, 1), piece: minPiece}
}

// Enable turns the pacer on or off.
func (p *Pacer) Enable(on bool) { p.on.Store(on) }

// RecordSends records that senders have just waited for a sync.
func (p *Pacer) RecordSends() { p.lastSend.Store(time.Now().UnixNano()) }

// Active reports whether reads are paced now.
func (p *Pacer) Active() bool {
	since := time.Since(time.Unix(0, p.lastSend.Load()))
	return p.on.Load() && since >= 0 && since < sendingTime
}

// BeginSync records the start of a sync, and returns the time to pass to EndSync.
func (p *Pacer) BeginSync() time.Time {
	p.syncing.Add(1)
	return time.Now()
}

// EndSync records the end of a sync.
func (p *Pacer) EndSync(began time.Time) {
	p.syncTime.Add((int64(time.Since(began)) - p.syncTime.Load()) / 16)
	p.syncing.Add(-1)
	select {
	case p.synced <- struct{}{}:
	default:
	}
}

// Read passes all pages to load, which returns the bytes that it has read from the disk.
func (p *Pacer) Read(pages []Extent, load func([]Extent) int64) {
	for len(pages) > 0 {
		if !p.Active() {
			load(pages)
			return
		}
		pages = p.readPiece(pages, load)
	}
}

func (p *Pacer) readPiece(pages []Extent, load func([]Extent) int64) (rest []Extent) {
	p.permit <- struct{}{}
	defer func() { <-p.permit }()
	p.awaitSync()
	piece, rest := cutPiece(pages, p.piece)
	began := time.Now()
	bytes := load(piece)
	switch slow := time.Since(began) > time.Duration(p.syncTime.Load()/2); {
	case slow:
		p.piece = max(p.piece-minPiece, minPiece)
	case bytes >= p.piece:
		p.piece = min(p.piece+minPiece, maxPiece)
	}
	return rest
}

// awaitSync waits for the end of one sync, if any runs. Waiting for all could take for ever.
func (p *Pacer) awaitSync() {
	select {
	case <-p.synced: // an earlier one
	default:
	}
	if p.syncing.Load() > 0 {
		select {
		case <-p.synced:
		case <-time.After(maxSyncWait):
		}
	}
}

// cutPiece takes so many bytes from the front of pages.
func cutPiece(pages []Extent, bytes int64) (piece, rest []Extent) {
	for bytes > 0 && len(pages) > 0 {
		first := &pages[0]
		end := min(first.To, first.From+bytes)
		piece, bytes = append(piece, Extent{first.From, end}), bytes-max(end-first.From, requestBytes)
		first.From = end
		if end == first.To {
			pages = pages[1:]
		}
	}
	return piece, pages
}
