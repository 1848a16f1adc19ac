package sending

import (
	"encoding/base64"
	"encoding/binary"
	"slices"

	"github.com/metaqio/metaq/internal/storage/view/txn"
	"github.com/metaqio/metaq/message"
)

// Consumers and the server trust some properties, because only the server writes them. A sender's values are removed and not refused: programs
// pass on what they have received.

// Properties that exchanges and queues write. Part of the on-disk format.
const (
	PropertyAMQP        = EncodedPrefix + "AMQP" // the properties as the publisher has encoded them, in Base64
	PropertyExchange    = "METAQ_EXCHANGE"       // escaped as in a URL
	PropertyDeaths      = "METAQ_DEATHS"         // JSON
	PropertyFurtherKeys = "METAQ_FURTHER_KEYS"   // as the query of a URL
	PropertyWaited      = "METAQ_WAITED"         // ms
	PropertyDelayed     = "METAQ_DELAYED"        // JSON
)

// vouchedProperties are removed from a new message. The scan of a send has the same list.
var vouchedProperties = []string{
	PropertyExchange, PropertyDeaths, PropertyFurtherKeys, PropertyWaited, PropertyDelayed, propertyQueue, message.PropertyBinding,
	message.PropertyRetryTopic, message.PropertyLastAttempt, message.PropertyPopReceipt, txn.PropertySender,
}

// Vouched reports whether only the server may write a property.
func Vouched[S string | []byte](name S) bool { return vouchedSet[string(name)] }

var vouchedSet = setOf(vouchedProperties...)

// Unvouched returns what stays of a property of a sender who cannot vouch for it. An empty value means nothing.
func Unvouched(name string, value []byte) []byte {
	switch {
	case name == PropertyAMQP:
		return withoutUserID(value)
	case Vouched(name):
		return nil
	}
	return value
}

// cannotVouch reports whether the properties of the current request are as a client has written them.
func (p *Pass) cannotVouch(r *Request) bool {
	return !r.internal && p.sender != nil && !p.sender.Traits().Vouches
}

// unvouched applies [Unvouched] to the properties of a message. A consumer that sends a message to its own group again keeps its history.
func unvouched(r *Request, props []byte) (kept []byte) {
	again := message.IsRetryTopic(string(r.Topic)) || message.IsDLQTopic(string(r.Topic))
	for name, value := range message.Properties(props) {
		if !again || string(name) == PropertyAMQP {
			value = Unvouched(string(name), value)
		}
		kept = message.AppendPropertyAt(kept, 0, string(name), value)
	}
	return kept
}

// amqpSizes has the sizes of AMQP's properties up to user-id, in the order of their flags. A negative one is that of a length in front.
var amqpSizes = []int{-1, -1, -4, 1, 1, -1, -1, -1, -1, 8, -1, -1}

// withoutUserID removes user-id from the value of [PropertyAMQP]. If that is malformed, nothing stays.
func withoutUserID(value []byte) []byte {
	const flagBytes, userID = 2, 1 << 4
	raw, err := base64.StdEncoding.AppendDecode(nil, value)
	if err != nil || len(raw) < flagBytes || raw[1]&userID == 0 {
		return value
	}
	from, to := 0, flagBytes
	for i, size := range amqpSizes {
		if binary.BigEndian.Uint16(raw)>>(15-i)&1 == 0 {
			continue
		}
		from = to
		switch {
		case size > 0:
			to += size
		case from-size > len(raw):
			return nil
		case size == -1:
			to += 1 + int(raw[from])
		default:
			to += 4 + int(min(binary.BigEndian.Uint32(raw[from:]), uint32(len(raw))))
		}
	}
	if to > len(raw) {
		return nil
	}
	raw[1] &^= userID
	return base64.StdEncoding.AppendEncode(nil, slices.Delete(raw, from, to))
}
