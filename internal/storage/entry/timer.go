package entry

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/metaqio/metaq/message"
)

// Outcome is the final result of a delayed message. Part of the on-disk format: do not renumber.
type Outcome byte

// The outcomes.
const (
	Delivered Outcome = 0 // its copy is in the same entry
	Recalled  Outcome = 1
	// Undelivered: its topic is gone, or it could not be read. Its copy, if there can be one, is in the same entry, in the topic of
	// undelivered messages.
	Undelivered Outcome = 2
)

// String says what became of it.
func (o Outcome) String() string {
	switch o {
	case Delivered:
		return "delivered"
	case Recalled:
		return "recalled"
	case Undelivered:
		return "undelivered"
	}
	return fmt.Sprintf("outcome %d", byte(o))
}

// MarshalText implements encoding.TextMarshaler.
func (o Outcome) MarshalText() ([]byte, error) { return []byte(o.String()), nil }

// TimerDone records the outcome of a delayed message. It is in the same entry as the message's copy, so both are stored atomically. A
// leader writes it once, and only for a pending message.
type TimerDone struct {
	Parked  message.Position // of the parked record
	Due     int64            // ms
	Outcome Outcome
	Actor   string // who recalled it, or why it could not be delivered
}

// Kind implements Command.
func (*TimerDone) Kind() Kind { return KindTimerDone }

// AppendBody implements Command.
func (c *TimerDone) AppendBody(dst []byte) []byte {
	dst = appendInt(appendInt(dst, 1, int64(c.Parked)), 2, c.Due)
	return appendString(appendInt(dst, 3, int64(c.Outcome)), 15, c.Actor)
}

// ParseBody implements Command.
func (c *TimerDone) ParseBody(b []byte) error {
	*c = TimerDone{}
	return fields(b, func(n protowire.Number, f field) {
		switch n {
		case 1:
			c.Parked = message.Position(f.num)
		case 2:
			c.Due = f.int()
		case 3:
			c.Outcome = Outcome(f.num)
		case 15:
			c.Actor = f.str()
		}
	})
}
