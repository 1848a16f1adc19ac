package protocol

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"
)

// FieldMerge is in MetaQ's answer to a send of its Go client if the topic takes the members of a batch of up to MergeBytes as it would take each
// alone: it neither deduplicates, nor limits, nor refuses single ones. In a batch, the field asks for that: the server adds the properties of
// single messages to each member, or refuses the batch as illegal if the topic has changed.
//
// Beside it, FieldMergeBytes may name a larger size for those batches, up to MaxMergeBytes.
//
// In the answer to a pull, FieldMerge says that the server takes PULL_QUEUES.
const (
	FieldMerge = "metaqMerge"
	MergeBytes = 16 << 10

	FieldMergeBytes = "metaqMergeBytes"
	MaxMergeBytes   = 128 << 10
)

// FieldAborted is in the answer to a pull that has skipped messages of aborted Kafka transactions, and counts them.
const FieldAborted = "metaqAborted"

// MergeLimit is the size of a merged batch that the answer to a send allows; 0 if it allows none.
func MergeLimit(answer *Ext) int {
	if _, allowed := answer.Get(FieldMerge); !allowed {
		return 0
	}
	limit := 0
	if text, ok := answer.Get(FieldMergeBytes); ok {
		limit, _ = strconv.Atoi(string(text)) // 0 if it is no number
	}
	return min(max(limit, MergeBytes), MaxMergeBytes)
}

// FieldPacked in a pull says that the client reads packed records, each of which refers to the last classic record of the answer.
const FieldPacked = "metaqPacked"

// FieldQueues lists the queue of each member of a merged batch, and FieldOffsets in the answer the offset of each. The header of such a batch
// names NoQueue, so that a server without the extension refuses the batch.
const (
	FieldQueues  = "metaqQueues"
	FieldOffsets = "metaqOffsets"
	NoQueue      = math.MaxInt32
)

// AppendNumbers appends a list for FieldQueues or FieldOffsets: decimal numbers with commas between them.
func AppendNumbers[T ~int32 | ~int64](dst []byte, numbers []T) []byte {
	for i, n := range numbers {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = strconv.AppendInt(dst, int64(n), 10)
	}
	return dst
}

// ParseNumbers appends the numbers of such a list, which are not negative.
func ParseNumbers[T ~int32 | ~int64](dst []T, list []byte) ([]T, error) {
	n, digits := int64(0), 0
	for i := 0; i <= len(list); i++ {
		switch {
		case i < len(list) && list[i]-'0' <= 9 && digits < 18:
			n, digits = 10*n+int64(list[i]-'0'), digits+1
		case (i == len(list) || list[i] == ',') && digits > 0 && int64(T(n)) == n:
			dst, n, digits = append(dst, T(n)), 0, 0
		default:
			return dst, fmt.Errorf("element %d of the list is no number, or too large", len(dst)+1)
		}
	}
	return dst, nil
}

// PULL_QUEUES reads several queues of one topic, and never waits. Its header is that of a pull, and its body has a QueuePull for each queue in
// place of the header's queue, offsets and maximum. The answer's body has a PulledQueue for each queue that had something in memory, in the
// request's order. The client asks for the others with ordinary pulls, which wait, read the disk and report errors.

// MaxQueuePulls is the number of queues that one PULL_QUEUES may name.
const MaxQueuePulls = 256

// QueuePull is the part of a pull that differs between queues.
type QueuePull struct {
	QueueID, Max   int32
	Offset, Commit int64 // Commit counts if the header's sysFlag says so
}

const queuePullBytes = 24

// Append appends q to the body of a request.
func (q *QueuePull) Append(dst []byte) []byte {
	be := binary.BigEndian
	return be.AppendUint64(be.AppendUint64(be.AppendUint32(be.AppendUint32(dst, uint32(q.QueueID)), uint32(q.Max)), uint64(q.Offset)), uint64(q.Commit))
}

// ParseQueuePulls appends the queues of a request's body.
func ParseQueuePulls(dst []QueuePull, body []byte) ([]QueuePull, error) {
	if len(body) == 0 || len(body)%queuePullBytes != 0 || len(body) > MaxQueuePulls*queuePullBytes {
		return dst, fmt.Errorf("the body has %d bytes; it must have %d for each of 1 to %d queues", len(body), queuePullBytes, MaxQueuePulls)
	}
	for be := binary.BigEndian; len(body) > 0; body = body[queuePullBytes:] {
		dst = append(dst, QueuePull{int32(be.Uint32(body)), int32(be.Uint32(body[4:])), int64(be.Uint64(body[8:])), int64(be.Uint64(body[16:]))})
	}
	return dst, nil
}

// PulledQueue is what an ordinary pull of one of the queues would have answered.
type PulledQueue struct {
	Index   int // in the request
	Code    int32
	Next    int64
	Records []byte
}

const pulledQueueBytes = 16 // before the records

// BeginPulledQueue appends the head of a PulledQueue. The records follow, and then [EndPulledQueue].
func BeginPulledQueue(dst []byte, index int, code int32, next int64) []byte {
	be := binary.BigEndian
	return be.AppendUint32(be.AppendUint64(be.AppendUint16(be.AppendUint16(dst, uint16(index)), uint16(code)), uint64(next)), 0)
}

// EndPulledQueue completes the PulledQueue that begins at dst[at].
func EndPulledQueue(dst []byte, at int) []byte {
	binary.BigEndian.PutUint32(dst[at+12:], uint32(len(dst)-at-pulledQueueBytes))
	return dst
}

// CutPulledQueue splits the first PulledQueue off the body of an answer. The records alias the body.
func CutPulledQueue(body []byte) (q PulledQueue, rest []byte, err error) {
	be := binary.BigEndian
	if len(body) < pulledQueueBytes || int64(be.Uint32(body[12:])) > int64(len(body)-pulledQueueBytes) {
		return q, nil, errors.New("the answer ends within the part of a queue")
	}
	end := pulledQueueBytes + int(be.Uint32(body[12:]))
	return PulledQueue{int(be.Uint16(body)), int32(be.Uint16(body[2:])), int64(be.Uint64(body[4:])), body[pulledQueueBytes:end]}, body[end:], nil
}
