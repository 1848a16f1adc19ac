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
}

// skippedDelay is a delayed exchange to which a stopped path has led.
type skippedDelay struct {
	at *node
	by *Path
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
func (w *Walk) waitsAt(n *node, by *Path) bool {
	if !n.exchange.Delayed || !w.message.MayWait || w.delay > 0 {
		return false
	}
	switch millis := w.message.delayMillis(); {
	case millis == 0:
		return false
	case by != nil && by.Stop != nil:
		w.skipped = append(w.skipped, skippedDelay{n, by})
	default:
		w.delays = append(w.delays, Delay{n.exchange.Name, millis})
	}
	return true
}

// passSkippedDelays finds the topics behind the delayed exchanges that only stopped paths have reached. Their copies become dead letters at
// once, because a timer would pass the stopped binding.
func (w *Walk) passSkippedDelays() {
	for _, s := range w.skipped {
		if !w.visitOf(ExchangeNode(s.at.exchange.Name)).open {
			w.delay = w.message.delayMillis()
			w.exchange(s.at, s.by)
		}
	}
	w.skipped, w.delay = w.skipped[:0], 0
}

// followDue passes a due message to its exchange, if that still exists.
func (w *Walk) followDue() {
	d, _ := routed.DelayedOf(w.message.Properties)
	w.message.FurtherTags, w.message.FurtherHeaders = d.FurtherTags, d.FurtherHeaders
	if d.SealedTags != "" && w.graph.unseal != nil {
		w.message.FurtherTags = append(d.FurtherTags, w.graph.unseal(d.SealedTags)...)
	}
	w.reach(w.visitOf(ExchangeNode(d.Exchange)), nil)
	for i := range w.matches {
		w.matches[i].First = DueBinding.ID
	}
}
