package popping

import (
	"bytes"
	"encoding/base64"
	"hash/crc32"
	"slices"
	"strconv"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/message"
)

// Receipt identifies the messages that one pop has leased from one queue. It does not depend on the process that made it.
type Receipt struct {
	Group, Topic    []byte
	Kind            Kind   // of which topic they are, unless Topic names a retry topic itself
	Broker          []byte // that gave them; nil: it is not said
	Queue           int32
	Time, Invisible int64 // ms: when they were popped, and for how long
	Base            message.QueueOffset
	Bits            uint64 // bit i stands for the message at Base+i
	Order           bool   // of a pop in order
	Flags           Flags
	Lite            string // the lite topic of Topic in which the messages are; "": none
}

// Clone copies a receipt with its names.
func (r *Receipt) Clone() Receipt {
	own := *r
	own.Group, own.Topic, own.Broker = bytes.Clone(r.Group), bytes.Clone(r.Topic), bytes.Clone(r.Broker)
	return own
}

// Flags are bits in a receipt that identify special kinds of receives.
type Flags uint16

// The text of a receipt is URL-safe base64 of these fields, separated by single spaces:
//
//	shard, kind, queue, time, invisible time, base, bits, order, flags, lite topic (if there is one), check value
//
// Older releases wrote only the first eight, and a client may still hold such a receipt after an upgrade. The check value detects altered
// receipts and those of other groups and topics. It is no signature: access rules protect a group.
const (
	oldReceiptFields, receiptFields, liteReceiptFields = 8, 10, 11
	maxReceiptText                                     = 1024
)

// ErrNoReceipt is the error for a text that does not have the form of a receipt.
var ErrNoReceipt = refusal.New(refusal.BadReceipt, "the receipt is malformed: pass it exactly as it came with the message")

var receiptEncoding = base64.RawURLEncoding.Strict()

// Text returns the receipt as clients get it: printable, safe in a URL, and valid only with its group and topic.
func (r *Receipt) Text() string {
	raw := append(append(make([]byte, 0, 128), r.Broker...), ' ')
	for _, n := range [...]int64{int64(r.Kind), int64(r.Queue), r.Time, r.Invisible, int64(r.Base)} {
		raw = append(strconv.AppendInt(raw, n, 10), ' ')
	}
	raw = append(strconv.AppendUint(raw, r.Bits, 10), ' ')
	raw = append(strconv.AppendBool(raw, r.Order), ' ')
	raw = append(strconv.AppendUint(raw, uint64(r.Flags), 10), ' ')
	if r.Lite != "" {
		raw = append(append(raw, r.Lite...), ' ')
	}
	return receiptEncoding.EncodeToString(strconv.AppendUint(raw, r.checkValue(raw), 10))
}

func (r *Receipt) checkValue(fields []byte) uint64 {
	sum := crc32.Update(uint32(len(r.Group)), crc32.IEEETable, r.Group) // the length separates the two names
	return uint64(crc32.Update(crc32.Update(sum, crc32.IEEETable, r.Topic), crc32.IEEETable, fields))
}

// ParseReceipt reads what [Receipt.Text] has written. Its errors are BadReceipt refusals.
func ParseReceipt(group, topic, text string) (Receipt, error) {
	if len(text) > maxReceiptText {
		return Receipt{}, ErrNoReceipt
	}
	names := make([]byte, 0, len(group)+len(topic)+len(text)) // one allocation for all slices of the receipt
	names = append(append(names, group...), topic...)
	raw, err := receiptEncoding.AppendDecode(names[len(names):], []byte(text))
	count := bytes.Count(raw, []byte(" ")) + 1
	if err != nil || count != oldReceiptFields && count != receiptFields && count != liteReceiptFields {
		return Receipt{}, ErrNoReceipt
	}
	in := fieldReader{rest: raw}
	r := Receipt{
		Group: names[:len(group):len(group)], Topic: names[len(group):len(names):len(names)], Broker: in.next(),
		Kind: Kind(in.number(8)), Queue: int32(in.number(31)), Time: int64(in.number(62)), Invisible: int64(in.number(62)),
		Base: message.QueueOffset(in.number(62)), Bits: in.number(64), Order: in.boolean(),
	}
	matches := true
	if count >= receiptFields {
		r.Flags = Flags(in.number(16))
		if count == liteReceiptFields {
			r.Lite = string(in.next())
		}
		want := r.checkValue(raw[:len(raw)-len(in.rest)])
		matches = in.number(32) == want
	}
	switch {
	case in.malformed || r.Bits == 0 || len(r.Broker) == 0:
		return Receipt{}, ErrNoReceipt
	case !matches:
		return Receipt{}, refusal.New(refusal.BadReceipt, "the receipt is not for group %.255s and topic %.255s: it is another group's or topic's, or forged", group, topic)
	}
	return r, nil
}

// fieldReader reads the fields of a receipt in order.
type fieldReader struct {
	rest      []byte
	malformed bool
}

func (f *fieldReader) next() (field []byte) {
	field, f.rest, _ = bytes.Cut(f.rest, []byte(" "))
	return slices.Clip(field)
}

func (f *fieldReader) number(bits int) uint64 {
	n, err := strconv.ParseUint(string(f.next()), 10, bits)
	f.malformed = f.malformed || err != nil
	return n
}

func (f *fieldReader) boolean() bool {
	b, err := strconv.ParseBool(string(f.next()))
	f.malformed = f.malformed || err != nil
	return b
}
