package kafka

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/base/memory"
)

const (
	maxProduceElements = 100_000 // topics and partitions in one request
	elementBytes       = 256     // about the memory of a topic or a partition in a request and its response
)

var errCutOff = errors.New("it is cut off")

// wire reads what kmsg does not: the head of a request, and Produce, for whose large frames kmsg would allocate whatever a length claims.
// After an error it returns zeros.
type wire struct {
	rest     []byte
	flexible bool
	bad      bool
}

func (w *wire) take(n int) []byte {
	if n < 0 || n > len(w.rest) {
		w.rest, w.bad = nil, true
		return nil
	}
	b := w.rest[:n:n]
	w.rest = w.rest[n:]
	return b
}

func (w *wire) int16() int16 {
	if b := w.take(2); b != nil {
		return int16(binary.BigEndian.Uint16(b))
	}
	return 0
}

func (w *wire) int32() int32 {
	if b := w.take(4); b != nil {
		return int32(binary.BigEndian.Uint32(b))
	}
	return 0
}

func (w *wire) uvarint() int {
	v, n := binary.Uvarint(w.rest)
	if n <= 0 || v >= 1<<31 {
		w.take(-1)
		return 0
	}
	w.take(n)
	return int(v)
}

// length reads the length of an array or of bytes; null counts as empty.
func (w *wire) length() int {
	if w.flexible {
		return max(w.uvarint()-1, 0)
	}
	return max(int(w.int32()), 0)
}

// string reads null as empty.
func (w *wire) string() string {
	if w.flexible {
		return string(w.take(w.length()))
	}
	return string(w.take(max(int(w.int16()), 0)))
}

// skipTags passes over the tagged fields of a flexible version, and reports whether the input is bad.
func (w *wire) skipTags() (bad bool) {
	if w.flexible {
		for n := w.uvarint(); n > 0 && !w.bad; n-- {
			w.uvarint()
			w.take(w.uvarint())
		}
	}
	return w.bad
}

func (w *wire) produceRequest(r *kmsg.ProduceRequest, reservation *memory.Reservation) error {
	if r.Version >= 3 {
		if id := w.string(); id != "" {
			r.TransactionID = &id
		}
	}
	r.Acks, r.TimeoutMillis = w.int16(), w.int32()
	elements := 0
	for topics := w.length(); topics > 0 && !w.bad; topics-- {
		var t kmsg.ProduceRequestTopic
		if r.Version < firstVersionWithIDs {
			t.Topic = w.string()
		} else {
			copy(t.TopicID[:], w.take(len(t.TopicID)))
		}
		count := w.length()
		if elements += 1 + count; elements > maxProduceElements {
			return fmt.Errorf("it has more than %d topics and partitions", maxProduceElements)
		}
		for ; count > 0 && !w.bad; count-- {
			t.Partitions = append(t.Partitions, kmsg.ProduceRequestTopicPartition{Partition: w.int32(), Records: w.take(w.length())})
			w.skipTags()
		}
		w.skipTags()
		r.Topics = append(r.Topics, t)
	}
	if w.skipTags() {
		return errCutOff
	}
	reservation.Add(int64(elements) * elementBytes)
	return nil
}
