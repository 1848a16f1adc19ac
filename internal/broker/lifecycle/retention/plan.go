package retention

import (
	"math"
	"slices"
	"sort"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// Each replica stores two copies of a protected message before it deletes the segment. So deleting a backlog's segments would take more space
// than it frees, and they stay until the backlog is consumed, or until enough unprotected messages lie behind them.

// protectedRange is the messages of a queue that have to outlive their segments.
type protectedRange struct {
	store.Window
	from message.QueueOffset
}

// planDrop returns the position up to which the log is deleted, given what is due. If the space is needed, that may lie behind what is due.
func (s *Service) planDrop(dropped message.Position, due dueDrop) (message.Position, error) {
	if due.before <= dropped {
		return dropped, nil
	}
	ranges, pinned, err := s.protectedRanges(dropped)
	if err != nil {
		return dropped, err
	}
	segments := slices.DeleteFunc(s.store.Shard.Log().Segments(), func(one commitlog.SegmentInfo) bool { return one.Start < dropped })
	count := func(before message.Position) int { // of the segments that end there or earlier
		return max(sort.Search(len(segments), func(i int) bool { return segments[i].Start > before })-1, 0)
	}
	wanted := count(due.before)
	limit := min(wanted, count(pinned))
	if due.isEarly(due.before) {
		limit = count(pinned)
	}
	room := int64(math.MaxInt64)
	if _, free, known := s.store.Shard.DiskSpace(); known {
		room = free / 2
	}
	n, err := choosePrefix(segments, wanted, limit, room, func(before message.Position) (int64, error) { return s.copiedBytes(ranges, before) })
	if n == 0 {
		return dropped, err
	}
	return segments[n].Start, err
}

// choosePrefix returns how many of the first segments to delete, at most limit. That is the number with the most gain up to the wanted one
// or, if none gains anything, the first further one that does. cost gives the bytes of the copies before a position; they may exceed what
// is freed meanwhile by room at most.
func choosePrefix(segments []commitlog.SegmentInfo, wanted, limit int, room int64, cost func(message.Position) (int64, error)) (best int, _ error) {
	freed := func(n int) int64 {
		total, _ := sizes(segments[:n])
		return total
	}
	var bestGain int64
	for done, n := 0, 0; done < limit && (done < wanted || best == 0); done = n {
		n = min(max(2*done, 1), wanted, limit)
		if done >= wanted {
			n = min(max(2*done-wanted, done+1), limit)
		}
		copies, err := cost(segments[n].Start)
		if err != nil {
			return best, err
		}
		if gain := freed(n) - copies; copies-freed(done) > room && (done > 0 || gain <= 0) {
			break
		} else if gain > bestGain {
			best, bestGain = n, gain
		}
	}
	return best, nil
}

// protectedRanges finds the protected messages behind the log's start, except those for which retained-max-use has reserved space. The log
// has to stay from pinned on, because a message there cannot be copied: it is in a light queue, or a node is not upgraded yet.
func (s *Service) protectedRanges(start message.Position) (ranges []protectedRange, pinned message.Position, _ error) {
	s.holding.FindReaders()
	pinned, ages := s.store.Shard.Applied(), s.store.Ages.Look()
	upgraded := s.store.CheckFormat(entry.FormatAwaited) == nil
	for _, index := range s.holding.Topics() {
		t := s.holding.Look(index)
		for id := int32(0); t.Protects() && !t.Keeps && int(id) < len(t.Queues); id++ {
			w, ok := s.store.Window(index.Name, id)
			if !ok {
				break
			}
			from, err := protectedFrom(t, &w, &ages)
			if err != nil {
				return nil, 0, err
			}
			if from >= w.High {
				continue
			}
			first, err := s.positionOf(&w, from)
			if err == nil && first < start { // these are copied already
				from, err = w.Since(start)
			}
			switch {
			case err != nil:
				return nil, 0, err
			case message.IsLight(index.Name) || !upgraded && !index.Retained():
				pinned = min(pinned, max(first, start))
			default:
				ranges = append(ranges, protectedRange{w, from})
			}
		}
	}
	return ranges, pinned, nil
}

// positionOf returns the position of the first message from an offset on, or one behind the log if there is none.
func (s *Service) positionOf(w *store.Window, from message.QueueOffset) (message.Position, error) {
	found, err := s.store.RawEntries(w.Queue, from, make([]queue.Entry, 1))
	if err != nil || len(found) == 0 {
		return s.store.Shard.Applied(), err
	}
	return found[0].Position, nil
}

// copiedBytes estimates what the copies of the protected messages before a position take.
func (s *Service) copiedBytes(ranges []protectedRange, before message.Position) (bytes int64, _ error) {
	for i := range ranges {
		r := &ranges[i]
		to := r.from
		first, err := s.positionOf(&r.Window, r.from)
		if err == nil && first < before {
			to, err = r.Since(before)
		}
		if err != nil {
			return 0, err
		}
		bytes += sample.RetainedCopies * s.holding.Bytes(r.Queue, r.from, to)
	}
	return bytes, nil
}
