package routed

import (
	"encoding/json"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/message"
)

// Delayed says how a message that waits in a delayed exchange is routed when it is due. Copies lose it. Part of the on-disk format.
type Delayed struct {
	Exchange       string   `json:"exchange"`
	FurtherTags    []string `json:"further_tags,omitempty"`
	SealedTags     string   `json:"sealed_tags,omitempty"`
	FurtherHeaders []string `json:"further_headers,omitempty"`
	Priority       uint8    `json:"priority,omitempty"` // for the destinations that have priorities
}

// AppendTo appends the property that [DelayedOf] reads.
func (d *Delayed) AppendTo(properties []byte) []byte {
	text, _ := json.Marshal(d) // it has only plain types
	return message.AppendProperty(message.AppendWithout(nil, properties, sending.PropertyDelayed), sending.PropertyDelayed, string(text))
}

// DelayedOf reads the property of a message. ok is false if it is absent or wrong.
func DelayedOf(properties []byte) (d Delayed, ok bool) {
	text, ok := message.Property(properties, sending.PropertyDelayed)
	ok = ok && json.Unmarshal(text, &d) == nil
	return d, ok
}
