package protocol

import (
	"encoding/binary"
	"fmt"
)

// Fields of the XA requests and their answers.
const (
	FieldXID      = "xid"
	FieldOnePhase = "onePhase"
	FieldProducer = "producerGroup"
	FieldXACode   = "xaCode" // of a refusal: the number that the XA specification gives it
)

// OnePhaseHeader is the header of a one-phase XA_COMMIT.
type OnePhaseHeader struct{ XID, Producer string }

// Encode sets the fields.
func (h OnePhaseHeader) Encode(e *Ext) {
	e.Set(FieldXID, h.XID)
	e.Set(FieldOnePhase, "true")
	e.Set(FieldProducer, h.Producer)
}

// XAWork is the body of XA_PREPARE and of a one-phase XA_COMMIT: see docs/reference/xa.md.
type XAWork struct {
	Messages []XAMessage
	Receipts []XAReceipt
}

// XAMessage is a message to be sent.
type XAMessage struct {
	Topic                []byte
	Queue, SysFlag, Flag int32
	Born                 int64 // ms
	Properties, Body     []byte
}

// XAReceipt is a popped message to be acknowledged.
type XAReceipt struct{ Group, Topic, Text []byte }

// The first byte of an item.
const (
	xaMessage = 1
	xaReceipt = 2
)

// MaxXAItems bounds the messages and receipts of one branch together.
const MaxXAItems = 10_000

// ErrXAItems is the error of a body with more than MaxXAItems items.
var ErrXAItems = fmt.Errorf("a transaction may have %d messages and receipts in one shard", MaxXAItems)

// Append appends the encoding.
func (w *XAWork) Append(dst []byte) []byte {
	be := binary.BigEndian
	put := func(fields ...[]byte) {
		for _, b := range fields {
			dst = append(be.AppendUint32(dst, uint32(len(b))), b...)
		}
	}
	for _, m := range w.Messages {
		dst = append(dst, xaMessage)
		put(m.Topic)
		dst = be.AppendUint32(be.AppendUint32(be.AppendUint32(dst, uint32(m.Queue)), uint32(m.SysFlag)), uint32(m.Flag))
		dst = be.AppendUint64(dst, uint64(m.Born))
		put(m.Properties, m.Body)
	}
	for _, r := range w.Receipts {
		dst = append(dst, xaReceipt)
		put(r.Group, r.Topic, r.Text)
	}
	return dst
}

// ParseXAWork decodes a body; the result aliases it.
func ParseXAWork(body []byte) (w XAWork, err error) {
	r := xaReader{rest: body}
	for n := 0; len(r.rest) > 0; n++ {
		switch kind := r.take(1)[0]; {
		case n == MaxXAItems:
			return w, ErrXAItems
		case kind == xaMessage:
			w.Messages = append(w.Messages, XAMessage{
				Topic: r.bytes(), Queue: int32(r.number(4)), SysFlag: int32(r.number(4)), Flag: int32(r.number(4)), Born: int64(r.number(8)), Properties: r.bytes(), Body: r.bytes(),
			})
		case kind == xaReceipt:
			w.Receipts = append(w.Receipts, XAReceipt{r.bytes(), r.bytes(), r.bytes()})
		default:
			return w, fmt.Errorf("item %d of the body is of kind %d; known are 1 (message) and 2 (receipt)", n, kind)
		}
		if r.short {
			return w, fmt.Errorf("the body ends within item %d", n)
		}
	}
	return w, nil
}

type xaReader struct {
	rest  []byte
	short bool
}

func (r *xaReader) take(n uint64) (b []byte) {
	if n > uint64(len(r.rest)) {
		r.short = true
		return nil
	}
	b, r.rest = r.rest[:n:n], r.rest[n:]
	return b
}

func (r *xaReader) number(size uint64) (n uint64) {
	for _, b := range r.take(size) {
		n = n<<8 | uint64(b)
	}
	return n
}

func (r *xaReader) bytes() []byte { return r.take(r.number(4)) }
