package raftlog

import (
	"errors"
	"log/slog"
	"slices"
	"sort"

	"go.etcd.io/raft/v3"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/message"
)

const (
	// A run of entries ends after so many, or after so many bytes.
	runEntries, runBytes = 256, 1 << 20
	// maxRuns bounds what one look-up reads, for heartbeats wait meanwhile. The next one goes on from there.
	maxRuns = 32
)

var errEnough = errors.New("enough")

// history finds applied entries whose descriptors are not in memory. It reads the log in runs and remembers where each begins, so the way from a segment's
// start to an entry is read only one time.
type history struct {
	log    *commitlog.Log
	logger *slog.Logger
	points []indexPoint // in order
	first  uint64       // index of run[0]
	run    []desc       // that was read last
	bad    uint64       // the entry that was complained of last
}

// indexPoint is an entry of the sparse index: it locates a log entry by the end of the previous one.
type indexPoint struct {
	index uint64
	pos   message.Position
}

// find describes an entry; those from limit on may still change. The error is raft.ErrCompacted, after which raft asks again later: it panics at others.
func (h *history) find(index, limit uint64) (desc, error) {
	for runs := 0; index < h.first || index >= h.first+uint64(len(h.run)); runs++ {
		from := h.before(index)
		if from.index == 0 || runs == maxRuns {
			return desc{}, raft.ErrCompacted
		}
		err := h.read(from, limit)
		if len(h.run) == 0 {
			h.logUnreadable(from.index, err)
			return desc{}, raft.ErrCompacted
		}
	}
	return h.run[index-h.first], nil
}

// before returns the nearest index point at or before an entry; zero if retention has deleted the entry.
func (h *history) before(index uint64) (m indexPoint) {
	for len(h.points) > 0 && h.points[0].pos < h.log.Start() {
		h.points = h.points[1:]
	}
	if i := h.behind(index); i > 0 {
		m = h.points[i-1]
	}
	for _, s := range h.log.Segments() {
		if s.FirstIndex > m.index && s.FirstIndex <= index {
			m = indexPoint{s.FirstIndex, s.Start}
		}
	}
	return m
}

// behind returns the number of the first index point after an entry.
func (h *history) behind(index uint64) int {
	return sort.Search(len(h.points), func(i int) bool { return h.points[i].index > index })
}

// read reads as much of a run as possible, and adds an index point for its end. The error tells why reading stopped.
func (h *history) read(from indexPoint, limit uint64) error {
	h.first, h.run = from.index, h.run[:0]
	next := from
	err := h.log.Iterate(from.pos, func(f commitlog.Frame) error {
		h.run = append(h.run, describe(f.Header))
		next = indexPoint{f.Index + 1, f.Position + message.Position(f.Size)}
		if next.index >= limit || len(h.run) == runEntries || next.pos-from.pos >= runBytes {
			return errEnough
		}
		return nil
	})
	if i := h.behind(next.index); i == 0 || h.points[i-1].index != next.index {
		h.points = slices.Insert(h.points, i, next)
	}
	return err
}

// logUnreadable tells of an entry that a follower needs and cannot get, unless it has just done so. An entry that retention has deleted is
// no fault: the follower takes a snapshot.
func (h *history) logUnreadable(index uint64, err error) {
	if h.bad != index && !errors.Is(err, commitlog.ErrDropped) {
		h.bad = index
		h.logger.Warn("an entry cannot be read for another replica; it is tried again", "entry", index, "error", err)
	}
}
