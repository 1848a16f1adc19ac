package client

import (
	"errors"
	"maps"
	"math"
	"slices"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// all gives the lanes that are ours.
func (m *member) all() []*lane {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Values(m.lanes))
}

// offsetsReset follows an administrator who has reset the offsets of a group.
func (c *Client) offsetsReset(cmd *protocol.Command) {
	var h protocol.ResetOffsetRequest
	var body protocol.ResetOffsetBody
	err := errors.Join(h.Decode(&cmd.Ext), protocol.ParseJSON(cmd.Body, &body))
	if err != nil {
		c.o.log.Warn("a server resets offsets in a way that is not understood", "error", err)
		return
	}
	m := c.member(h.Group)
	if m == nil {
		return
	}
	for _, l := range m.all() {
		if to, ok := body.OffsetTable[l.place.Key]; ok && to != math.MaxInt64 {
			c.o.log.Info("an administrator has reset the offset of a queue", "queue", l.queue, "to", to)
			l.fetched.Move(to)
		}
	}
}
