package amqp

import (
	"sync"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
)

// blockedChannels has the channels of a connection whose messages wait for disk space.
type blockedChannels struct {
	mu  sync.Mutex // guards all
	all map[uint16]bool
}

// reportBlocked tells the client when its first channel begins to wait, and when the last one goes on. It returns whether the client is
// still there.
func (c *connection) reportBlocked(channel uint16, why error) bool {
	b := &c.blocked
	b.mu.Lock()
	defer b.mu.Unlock()
	before := len(b.all)
	if b.all == nil {
		b.all = map[uint16]bool{}
	}
	b.all[channel] = true
	if why == nil {
		delete(b.all, channel)
	}
	switch {
	case c.wantsBlocked && before == 0 && len(b.all) > 0:
		c.out.method(0, &wire.ConnectionBlocked{Reason: wire.Errorf(wire.ResourceError, 0, "%v", why).Text})
	case c.wantsBlocked && before > 0 && len(b.all) == 0:
		c.out.method(0, &wire.ConnectionUnblocked{})
	case why != nil: // the connection may not be read meanwhile, so only a write shows that the client has left
		c.out.add(false, wire.AppendHeartbeat)
	}
	return c.ContextUntilDisconnect().Err() == nil
}
