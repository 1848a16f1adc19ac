package breaker

import (
	"time"

	"github.com/metaqio/metaq/internal/broker/gate"
)

// AttributeOpen is "true" while an operator keeps a group's breaker open. As an attribute, it reaches all shards and survives a change of leader.
const AttributeOpen = "breaker.open"

// Manual is the gate that holds all readers of such a group.
type Manual struct{}

// Allow implements gate.Gate.
func (Manual) Allow(r gate.Reader) gate.Grant {
	if r.Group.Attributes[AttributeOpen] == "true" {
		return gate.Grant{Wait: time.Second}
	}
	return gate.Grant{}
}

// Delivered implements gate.Gate.
func (Manual) Delivered(gate.Reader, int, int) {}
