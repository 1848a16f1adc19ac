package queue

import (
	"cmp"
	"math"
	"slices"

	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// TimeQuery says which message a search by time looks for.
type TimeQuery struct {
	Time    int64 // ms: the first message with this timestamp or a later one
	Largest bool  // in place of Time: the first message with the largest timestamp
	Stored  bool  // the timestamps are the store times, not the born times
}

// Found is the result of a search by time.
type Found struct {
	Offset message.QueueOffset // -1: there is no such message
	Time   int64               // its timestamp, in ms
}

// MessageReader reads the messages of one queue for a search, from wherever they are.
type MessageReader interface {
	// Entries reads some of the index entries from an offset on, or none if there is none.
	Entries(from message.QueueOffset, dst []Entry) ([]Entry, error)
	// Times reads the timestamps of a message. ok is false if its record is damaged or has just been deleted.
	Times(e Entry) (times shard.Times, ok bool, err error)
}

// TimeIndex is what is needed to search a queue by time without a lock. See times.go.
type TimeIndex struct {
	q                    *Queue
	low, high, persisted message.QueueOffset
	pending              []block
}

// TimeIndex captures the messages that the queue has now. REQUIRES: the state lock, shared.
func (q *Queue) TimeIndex() TimeIndex {
	return TimeIndex{q, q.Min(), q.end, q.persisted, q.times.pending()}
}

// Search finds a message. It reads the disk, and stores the bounds that it has found out, also if it fails later. Call it without any lock,
// and call [TimeIndex.Discard] if the topic is gone afterwards.
func (x TimeIndex) Search(query TimeQuery, r MessageReader) (Found, error) {
	s := timeSearch{TimeIndex: x, reader: r, stored: query.Stored, limit: query.Time, best: Found{math.MaxInt64, query.Time}}
	if query.Largest {
		s.limit, s.best.Time = math.MaxInt64, -1 // Kafka's producers write -1 for no timestamp
	}
	if _, err := s.visitRange(timeLevels-1, x.low, x.high-1); err != nil || s.best.Offset == math.MaxInt64 {
		return Found{Offset: -1}, err
	}
	return s.best, nil
}

// Discard deletes the bounds of a deleted topic, which a search may have stored after the topic's last checkpoint.
func (x TimeIndex) Discard() error {
	store := x.q.topic.view.store
	b := store.NewBatch()
	b.DeleteRange(topicRange(kindBound, x.q.topic.id))
	return store.CommitDerived(b)
}

// timeSearch looks for the first message with the highest rank. The rank is the timestamp up to a limit, so with the wanted time as the
// limit all messages from that time on are equal.
type timeSearch struct {
	TimeIndex
	reader MessageReader
	stored bool
	limit  int64
	best   Found // so far; at first the least timestamp that counts, behind all offsets

	gapFrom, gapEnd message.QueueOffset // the range without messages that was found last
	entries         [blockOffsets]Entry
}

func (s *timeSearch) timestamp(t shard.Times) int64 {
	if s.stored {
		return t.Stored
	}
	return t.Born
}

func (s *timeSearch) rank(t shard.Times) int64 { return min(s.timestamp(t), s.limit) }

// improves reports whether a message with some timestamps at an offset would be better than the best one so far.
func (s *timeSearch) improves(t shard.Times, off message.QueueOffset) bool {
	rank, best := s.rank(t), min(s.best.Time, s.limit)
	return rank > best || rank == best && off < s.best.Offset
}

// visitRange searches the blocks of a level between two offsets, the highest rank first, and returns a bound of that range.
func (s *timeSearch) visitRange(level int, first, last message.QueueOffset) (shard.Times, error) {
	blocks := make([]block, 0, 1<<fanOutBits)
	for done := first - 1; done < last; {
		b := blockAt(level, done+1)
		if err := s.lookUp(&b); err != nil {
			return unknownBound, err
		}
		blocks, done = append(blocks, b), b.last
	}
	slices.SortStableFunc(blocks, func(a, b block) int { return cmp.Compare(s.rank(b.bound), s.rank(a.bound)) })
	bound := emptyBound
	for i := range blocks {
		b := &blocks[i]
		if s.improves(b.bound, b.first()) {
			if err := s.visit(b); err != nil {
				return unknownBound, err
			}
		}
		bound = bound.Max(b.bound)
	}
	return bound, nil
}

// lookUp sets the bound of a block, if there is one.
func (s *timeSearch) lookUp(b *block) error {
	if b.last < s.persisted {
		return b.read(s.q)
	}
	i, ok := slices.BinarySearchFunc(s.pending, b, func(p block, b *block) int {
		return cmp.Or(cmp.Compare(p.last, b.last), cmp.Compare(p.level, b.level))
	})
	if ok {
		b.bound = s.pending[i].bound
	}
	return nil
}

// visit searches a block, and lowers its bound to what was found.
func (s *timeSearch) visit(b *block) (err error) {
	first, last, found := max(b.first(), s.low), min(b.last, s.high-1), emptyBound
	switch {
	case s.gapFrom <= first && last < s.gapEnd:
	case b.level == 0:
		found, err = s.readMessages(first, last)
	default:
		found, err = s.visitRange(b.level-1, first, last)
	}
	if found = found.Min(b.bound); err != nil || found == b.bound {
		return err
	}
	b.bound = found
	// A crash may take back what is behind the checkpoint: messages, and a rise of the smallest offset.
	if b.last >= s.persisted || b.first() < max(s.low, s.q.Min()) {
		return nil
	}
	store := s.q.topic.view.store
	batch := store.NewBatch()
	b.write(batch, s.q)
	return store.CommitDerived(batch)
}

// readMessages examines the messages between two offsets of one block, and returns their bound.
func (s *timeSearch) readMessages(from, last message.QueueOffset) (shard.Times, error) {
	bound := emptyBound
	for from <= last {
		entries, err := s.reader.Entries(from, s.entries[:last-from+1])
		switch low := s.q.Min(); {
		case err != nil:
			return unknownBound, err
		case low > from: // retention has gone on meanwhile
			from = low
			continue
		case len(entries) == 0 && !s.q.Sparse():
			return unknownBound, nil
		case len(entries) == 0:
			s.gapFrom, s.gapEnd = from, s.high
			return bound, nil
		}
		for _, e := range entries {
			if e.Offset > from && !s.q.Sparse() { // a recovery of the archive's catalog may still fill the gap
				bound = unknownBound
			}
			if e.Offset > last && !s.q.Sparse() {
				return bound, nil
			}
			if e.Offset > last {
				s.gapFrom, s.gapEnd = from, e.Offset
				return bound, nil
			}
			times, err := s.examine(e)
			if err != nil {
				return unknownBound, err
			}
			bound, from = bound.Max(times), e.Offset+1
		}
	}
	return bound, nil
}

// examine compares a message with the best one so far, and returns its bound.
func (s *timeSearch) examine(e Entry) (shard.Times, error) {
	if e.Size == 0 { // the log has lost it
		return emptyBound, nil
	}
	times, ok, err := s.reader.Times(e)
	if !ok { // a repair may bring it back
		return unknownBound, err
	}
	if s.improves(times, e.Offset) {
		s.best = Found{e.Offset, s.timestamp(times)}
	}
	return times, err
}
