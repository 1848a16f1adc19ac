package popreceipt

import (
	"bytes"
	"strconv"

	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// ReviveOrder is the revive queue ID in the receipts of ordered pops. Other receipts have 0; MetaQ has no revive queues.
const ReviveOrder = 999

// receipt is a parsed pop receipt.
type receipt struct {
	popped, invisible int64 // ms
	order             bool
	kind              popping.Kind
	shard             []byte
	queue             int32
	offset            int64 // -1: the receipt does not say it, as very old clients' do not
}

// parseReceipt reads a receipt.
func parseReceipt(text []byte) (r receipt, err error) {
	bad := func(why string) (receipt, error) {
		return receipt{}, &protocol.FieldError{Field: "extraInfo", Why: why, Value: string(text[:min(len(text), 256)])}
	}
	var parts [8][]byte
	n, rest, more := 0, text, true
	for ; more && n < len(parts); n++ {
		parts[n], rest, more = bytes.Cut(rest, []byte(" "))
	}
	if more || n < 7 {
		return bad("is not the eight parts of a receipt")
	}
	var nums [8]int64
	for i, p := range parts[:n] {
		if i == 5 {
			continue
		}
		v, err := strconv.ParseInt(string(p), 10, 64)
		if err != nil || v < 0 {
			return bad("has a part that is not a number")
		}
		nums[i] = v
	}
	if nums[4] > int64(popping.PopRetryV2) || nums[6] > 1<<31-1 {
		return bad("names a kind of topic or a queue that there is not")
	}
	r = receipt{popped: nums[1], invisible: nums[2], order: nums[3] == ReviveOrder, kind: popping.Kind(nums[4]), shard: parts[5], queue: int32(nums[6]), offset: nums[7]}
	if n == 7 {
		r.offset = -1
	}
	return r, nil
}

// Parse reads a receipt that comes without a header.
func Parse(group, topic, text []byte) (popping.Receipt, error) {
	t, err := parseReceipt(text)
	return t.of(group, topic, t.offset), err
}

// Check checks a receipt against the header that it came with.
func Check(group, topic []byte, queue int32, offset int64, text []byte) (r popping.Receipt, err error) {
	t, err := parseReceipt(text)
	if err != nil {
		return r, err
	}
	if t.queue != queue || t.offset >= 0 && t.offset != offset {
		return r, refusal.New(refusal.BadReceipt, "the receipt is for message %d of queue %d, the request is about message %d of queue %d", t.offset, t.queue, offset, queue)
	}
	return t.of(group, topic, offset), nil
}

// of is the broker's receipt for the message at an offset.
func (t *receipt) of(group, topic []byte, offset int64) popping.Receipt {
	return popping.Receipt{
		Group: group, Topic: topic, Kind: t.kind, Broker: t.shard, Queue: t.queue, Time: t.popped, Invisible: t.invisible, Order: t.order,
		Base: message.QueueOffset(offset), Bits: 1,
	}
}

// Append appends the receipt of one message.
func Append(dst []byte, got *popping.Popped, part int, shard string, offset message.QueueOffset) []byte {
	p := &got.Parts[part]
	revive := int64(0)
	if got.Order {
		revive = ReviveOrder
	}
	for _, v := range [...]int64{int64(got.Offsets(part)[0]), got.Time, got.Invisible, revive, int64(p.Kind)} {
		dst = append(strconv.AppendInt(dst, v, 10), ' ')
	}
	dst = append(append(dst, shard...), ' ')
	dst = append(strconv.AppendInt(dst, int64(p.Queue), 10), ' ')
	return strconv.AppendInt(dst, int64(offset), 10)
}
