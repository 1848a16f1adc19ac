package client

import (
	"errors"
	"maps"
	"math"
	"slices"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// allAssignedQueues returns a snapshot of the queues that are assigned to the member.
func (m *groupMember) allAssignedQueues() []*assignedQueue {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Values(m.assignedQueues))
}

// handleOffsetReset handles the server's notification that an administrator has reset a group's offsets.
func (c *Client) handleOffsetReset(cmd *protocol.Command) {
	var h protocol.ResetOffsetRequest
	var body protocol.ResetOffsetBody
	err := errors.Join(h.Decode(&cmd.Ext), protocol.ParseJSON(cmd.Body, &body))
	if err != nil {
		c.o.log.Warn("a server resets offsets in a way that is not understood", "error", err)
		return
	}
	m := c.memberOfGroup(h.Group)
	if m == nil {
		return
	}
	for _, l := range m.allAssignedQueues() {
		if to, ok := body.OffsetTable[l.location.Key]; ok && to != math.MaxInt64 {
			c.o.log.Info("an administrator has reset the offset of a queue", "queue", l.queue, "to", to)
			l.fetched.Move(to)
		}
	}
}
