package txn

import (
	"hash/fnv"
	"strconv"

	"github.com/metaqio/metaq/message"
)

// PropertySender is the property in which a half message has its [Sender], as a decimal number.
const PropertySender = "TRAN_SENDER"

// Sender stands for the client that sent a half message; 0: it is not known. It is a hash, because client ids have any length
// and any bytes. Part of the on-disk format.
type Sender int64

// SenderOf is the sender with a client id.
func SenderOf(id string) Sender {
	h := fnv.New64a()
	_, _ = h.Write([]byte(id))
	return Sender(h.Sum64()>>1 | 1<<62)
}

// SenderIn is the sender that the properties of a half message name.
func SenderIn(props []byte) Sender {
	text, ok := message.Property(props, PropertySender)
	if !ok {
		return 0
	}
	n, _ := strconv.ParseInt(string(text), 10, 64)
	return Sender(n)
}
