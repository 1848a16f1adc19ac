package graph

import (
	"math"
	"strconv"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/transfer/routed"
	"github.com/metaqio/metaq/message"
)

// DelayHeader names the property that has a message's delay in milliseconds.
const DelayHeader = "x-delay"

// DueBinding leads each due message from [admission.DelayedTopic] into the exchange that has delayed it. It is not stored, and nobody can
// change it: no other name begins with an underscore.
var DueBinding = &Binding{Row: Row{ID: 1, Definition: Definition{Name: "_delayed", From: admission.DelayedTopic, To: ExchangeNode("*")}}}

// Delay is a delayed exchange at which a message has to wait.
type Delay struct {
	Exchange string
	Millis   int64
	Stop     error // why a binding on the way there does not act now
}

// delayMillis returns the delay that a message asks for, or 0.
func (m *Message) delayMillis() int64 {
	text, _ := message.Property(m.Properties, DelayHeader)
	ms, err := strconv.ParseFloat(string(text), 64)
	if err != nil || math.IsNaN(ms) {
		return 0
	}
	return int64(min(max(ms, 0), math.MaxInt64/2))
}

// Delays lists where the last message has to wait. A message with MayWait does not pass these exchanges.
func (w *Walk) Delays() []Delay { return w.delays }

// waitsAt reports whether the message has to wait at an exchange, and notes that.
func (w *Walk) waitsAt(e *Exchange, by *Path) bool {
	if !e.Delayed || !w.message.MayWait {
		return false
	}
	d := Delay{Exchange: e.Name, Millis: w.message.delayMillis()}
	if by != nil {
		d.Stop = by.Stop
	}
	if d.Millis > 0 {
		w.delays = append(w.delays, d)
	}
	return d.Millis > 0
}

// followDue passes a due message to its exchange, if that still exists.
func (w *Walk) followDue() {
	d, _ := routed.DelayedOf(w.message.Properties)
	w.message.FurtherTags, w.message.FurtherHeaders = d.FurtherTags, d.FurtherHeaders
	w.reach(w.visitOf(ExchangeNode(d.Exchange)), nil)
	for i := range w.matches {
		w.matches[i].First = DueBinding.ID
	}
}
