package cluster

import (
	"context"
	"fmt"

	"github.com/metaqio/metaq/internal/cluster/wire"
)

// Spools gives the control shard's leader access to the nodes' spools, so that removing a node does not lose the messages that only that
// node has. The zero value means that there are no spools.
type Spools struct {
	// Waiting counts the spooled messages of the node at an address. known is false if the node does not answer and may have some.
	Waiting func(ctx context.Context, address string) (messages int64, known bool)
	// Discard records that the node's spooled messages are given up.
	Discard func(ctx context.Context, address string, messages int64) error
}

// spoolCheck is what a node that is to be removed has in its spool.
type spoolCheck struct {
	messages int64
	lost     bool   // the request gives it up
	remark   string // text to append to the command's outcome
}

// checkSpool has a removal wait for the node's spool, unless the request gives that up.
func (n *Node) checkSpool(ctx context.Context, r wire.Request) (c spoolCheck, _ error) {
	known := true
	if n.opts.Spools.Waiting != nil {
		c.messages, known = n.opts.Spools.Waiting(ctx, r.Node)
	}
	switch {
	case known && c.messages == 0:
	case r.Discard:
		c.lost, c.remark = true, "\n  its spool is given up, which may lose acknowledged messages: `metaq cluster salvage` still gets them from its data folder"
	case !known:
		return c, fmt.Errorf("%s does not answer, and its spool may have acknowledged messages of available topics. Start it or repair its network, "+
			"so that it delivers them. If it is gone for good, add --discard-spool", r.Node)
	case r.DryRun:
		c.remark = fmt.Sprintf("\n  it would first deliver its spool of %d messages", c.messages)
	default:
		return c, wire.Pending(fmt.Sprintf("%s first delivers its spool of %d messages: see `metaq cluster spools`; --discard-spool gives them up", r.Node, c.messages))
	}
	return c, nil
}
