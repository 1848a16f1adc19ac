package outbox

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"time"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/message"
)

// Entry is a message in an outbox, with its send history. If the stored bytes cannot be decoded, Message has no Topic, and Problem gives
// the reason.
type Entry struct {
	Seq      int64 // sequence number, greater than that of every earlier entry
	Message  client.Message
	Added    time.Time
	Attempts int    // number of failed attempts
	Problem  string // error of the last failed attempt
	Refused  bool   // the message was permanently rejected as invalid or damaged, and is not retried
}

// Prepare validates m and readies it for storage: it generates a missing ID, and converts a Delay to a delivery time. Store implementations
// call it.
func Prepare(m *client.Message) error {
	if m == nil {
		return fmt.Errorf("%w: the message is nil", client.ErrInvalid)
	}
	if err := m.Check(); err != nil {
		return err
	}
	if m.ID == "" {
		m.ID = message.NewUniqueKey()
	}
	if m.Delay > 0 {
		m.DeliverAt, m.Delay = time.Now().Add(m.Delay), 0
	}
	return nil
}

// Lane returns the ordering group of m, called its lane: a hash of its topic and OrderKey. The messages of one lane are sent one at a time,
// in order. A message without an OrderKey is hashed by its topic and ID instead. If the hashes of unrelated messages collide, those
// messages are merely sent in order too.
func Lane(m *client.Message) int64 {
	h := fnv.New64a()
	if m.OrderKey == "" {
		h.Write([]byte(m.Topic + "\x01" + m.ID))
	} else {
		h.Write([]byte(m.Topic + "\x00" + m.OrderKey))
	}
	return int64(h.Sum64())
}

// formatVersion is the first byte of a stored message. The header's length as a varint, the header as JSON, and the body follow.
const formatVersion = 1

// storedHeader is the stored form of a message without its body. The JSON names are short, because every stored message repeats them.
type storedHeader struct {
	ID         string             `json:"id"`
	Topic      string             `json:"topic"`
	Tag        string             `json:"tag,omitempty"`
	Keys       []string           `json:"keys,omitempty"`
	OrderKey   string             `json:"order,omitempty"`
	Properties map[string]string  `json:"props,omitempty"`
	DeliverAt  int64              `json:"at,omitempty"` // ms since 1970
	DelayLevel int                `json:"level,omitempty"`
	Flag       int32              `json:"flag,omitempty"`
	Raw        *binarySafeStrings `json:"raw,omitempty"`
}

// Encode returns the stored form of a message that has passed [Prepare].
func Encode(m *client.Message) ([]byte, error) {
	h := storedHeader{
		ID: m.ID, Topic: m.Topic, Tag: m.Tag, Keys: m.Keys, OrderKey: m.OrderKey, Properties: m.Properties, DelayLevel: m.DelayLevel, Flag: m.Flag,
		Raw: binarySafeStringsOf(m),
	}
	if !m.DeliverAt.IsZero() {
		h.DeliverAt = m.DeliverAt.UnixMilli()
	}
	text, err := json.Marshal(&h)
	if err != nil {
		return nil, fmt.Errorf("encode message: %w", err)
	}
	b := make([]byte, 0, 1+binary.MaxVarintLen32+len(text)+len(m.Body))
	b = binary.AppendUvarint(append(b, formatVersion), uint64(len(text)))
	return append(append(b, text...), m.Body...), nil
}

// ErrDamaged means that a stored entry cannot be decoded as a message.
var ErrDamaged = errors.New("damaged message")

// Decode decodes the result of [Encode]. The body aliases b.
func Decode(b []byte) (client.Message, error) {
	if len(b) == 0 || b[0] != formatVersion {
		return client.Message{}, fmt.Errorf("%w: it is empty, or was written by a newer version", ErrDamaged)
	}
	size, n := binary.Uvarint(b[1:])
	if n <= 0 || size > uint64(len(b)-1-n) {
		return client.Message{}, fmt.Errorf("%w: it is cut off", ErrDamaged)
	}
	b = b[1+n:]
	var h storedHeader
	if err := json.Unmarshal(b[:size], &h); err != nil {
		return client.Message{}, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	m := client.Message{
		ID: h.ID, Topic: h.Topic, Tag: h.Tag, Keys: h.Keys, OrderKey: h.OrderKey, Properties: h.Properties, DelayLevel: h.DelayLevel, Flag: h.Flag,
		Body: b[size:],
	}
	if h.Raw != nil {
		h.Raw.restore(&m)
	}
	if h.DeliverAt != 0 {
		m.DeliverAt = time.UnixMilli(h.DeliverAt)
	}
	return m, nil
}
