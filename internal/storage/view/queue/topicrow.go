package queue

import (
	"encoding/binary"

	"github.com/metaqio/metaq/message"
)

// topicRow is what the store has of a topic: see key.go.
type topicRow struct {
	id                uint64
	queues            int
	kind              kind
	retained, thinned bool
	floor, retainedAt message.Position
	created           message.Position
}

// Bits of a row's flags. Part of the on-disk format.
const (
	flagRetained = 1 << iota
	flagThinned
)

// row takes a topic down. REQUIRES: the state lock.
func (t *Topic) row() topicRow {
	return topicRow{t.id, len(t.Queues), t.kind, t.Retained(), t.thinned.Load(), t.floor, t.retainedAt, t.created}
}

// append writes only the kind of a light queue. Releases before data format 19 read no further than the kind.
func (r *topicRow) append(dst []byte) []byte {
	dst = append(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(dst, r.id), uint32(r.queues)), byte(r.kind))
	if r.kind == light {
		return dst
	}
	var flags byte
	if r.retained {
		flags |= flagRetained
	}
	if r.thinned {
		flags |= flagThinned
	}
	dst = append(dst, flags)
	for _, at := range []message.Position{r.floor, r.retainedAt, r.created} {
		dst = binary.BigEndian.AppendUint64(dst, uint64(at))
	}
	return dst
}

func parseTopicRow(b []byte) topicRow {
	r := topicRow{id: binary.BigEndian.Uint64(b), queues: int(binary.BigEndian.Uint32(b[8:]))}
	if len(b) > 12 {
		r.kind = kind(b[12])
	}
	r.retained = r.kind == newest
	if len(b) >= 30 {
		r.retained, r.thinned = b[13]&flagRetained != 0, b[13]&flagThinned != 0
		r.floor, r.retainedAt = message.Position(binary.BigEndian.Uint64(b[14:])), message.Position(binary.BigEndian.Uint64(b[22:]))
	}
	if len(b) >= 38 {
		r.created = message.Position(binary.BigEndian.Uint64(b[30:]))
	}
	return r
}
