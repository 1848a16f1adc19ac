package moveback

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/tools/importer/source"
)

// none stands for an offset that does not exist.
const none = -1

// queue is a queue of MetaQ with the queue of RocketMQ that gets its messages.
type queue struct {
	from      admin.Queue
	broker    *broker
	to        source.Queue
	origin    string // how PropertyOrigin begins in its copies
	compacted bool

	start int64 // the first offset in MetaQ that has to be copied
	end   int64 // of the queue in MetaQ, when the plan was made

	first, last int64 // the offsets in MetaQ of the first and the last copy, or none
	foreign     int64 // messages on RocketMQ that are no copies

	// readers are sorted by their progress. The first stopped of them have their final offset; the others are at prefixEnd.
	readers []reader
	stopped int
	// RocketMQ's queue had the offsets from lowest up to highest when the plan was made. It has only copies, in order, up to prefixEnd.
	lowest, highest, prefixEnd int64
}

// reader is a group's progress in a queue.
type reader struct {
	group      string
	unconsumed int64 // the first offset in MetaQ that the group has not consumed
	offset     int64 // the corresponding one on RocketMQ
}

func newQueue(from admin.Queue, topicID string, b *broker, id int32) *queue {
	// The checksum tells a topic from an earlier one of its name, and from the retry topic into which a consumer has sent a copy back.
	origin := fmt.Sprintf("%08x/%s/%d@", crc32.ChecksumIEEE([]byte(from.Topic+"/"+topicID)), from.Broker, from.ID)
	return &queue{from: from, broker: b, to: source.Queue{Topic: nameOnRocketMQ(from.Topic), ID: id}, origin: origin, first: none, last: none}
}

func (q *queue) String() string {
	return fmt.Sprintf("queue %d of topic %s on %s", q.from.ID, q.from.Topic, q.from.Broker)
}

// setBounds takes the range of the queue in MetaQ, and the groups' first unconsumed offsets. Without a group, nothing is consumed.
func (q *queue) setBounds(low, end int64, unconsumed map[string]int64) {
	for group, offset := range unconsumed {
		q.readers = append(q.readers, reader{group: group, unconsumed: offset})
	}
	slices.SortFunc(q.readers, func(a, b reader) int { return cmp.Compare(a.unconsumed, b.unconsumed) })
	q.start, q.end = low, end
	if len(q.readers) > 0 {
		q.start = max(low, q.readers[0].unconsumed)
	}
}

// next is the offset in MetaQ from which the copy continues.
func (q *queue) next() int64 {
	if q.last == none {
		return q.start
	}
	return q.last + 1
}

func (q *queue) originOf(offset int64) string { return q.origin + strconv.FormatInt(offset, 10) }

// observe records the message at an offset of RocketMQ's queue, by its PropertyOrigin. Offsets ascend from call to call.
func (q *queue) observe(at int64, origin string) {
	digits, ours := strings.CutPrefix(origin, q.origin)
	original, err := strconv.ParseInt(digits, 10, 64)
	if !ours || err != nil || original <= q.last {
		if !ours && !strings.HasPrefix(origin, delayedOrigin) {
			q.foreign++
		}
		return
	}
	if q.first == none {
		q.first = original
	}
	q.last = original
	if at != q.prefixEnd {
		return
	}
	for ; q.stopped < len(q.readers) && q.readers[q.stopped].unconsumed <= original; q.stopped++ {
		q.readers[q.stopped].offset = at
	}
	q.prefixEnd++
}

// translated returns the readers with their offsets on RocketMQ, as far as the copy has come.
func (q *queue) translated() []reader {
	for i := q.stopped; i < len(q.readers); i++ {
		q.readers[i].offset = q.prefixEnd
	}
	return q.readers
}
