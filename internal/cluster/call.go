package cluster

import (
	"cmp"
	"context"
	"fmt"
	"net"

	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/operator"
	"github.com/metaqio/metaq/internal/cluster/wire"
)

// Operator returns a client that administers the cluster through this node. The client's changes are not passed to Options.Audit.
func (n *Node) Operator() operator.Client {
	return operator.Client{Address: n.Self().Address, Secret: n.opts.Secret, Dial: n.opts.Dial, Audited: true, Credentials: n.credentials}
}

// peerAt returns the peer by which this node dials the node at an address.
func (n *Node) peerAt(address string) wire.Peer {
	return wire.Peer{Address: address, Dial: n.opts.Dial, Credentials: n.credentials}
}

func (n *Node) serveCall(_ uint64, c net.Conn) { wire.ServeCall(n.life, c, n.answer) }

func (n *Node) answer(ctx context.Context, r wire.Request) (any, error) {
	switch own := n.state(); {
	case r.Op == wire.OpState:
		if n.opts.Disk != nil {
			own.Disk = n.opts.Disk()
		}
		own.Lags, own.Foreign = n.StandbyLags(), n.ForeignAddresses()
		return own, nil
	case r.Op == wire.OpTakeover:
		return n.takeOver(ctx, r)
	case r.Op == wire.OpEnds:
		return n.logEnds()
	case r.Op == wire.OpFenced:
		return "", n.handleFenced(ctx, r)
	case r.Op == wire.OpStatus && own.Pending != nil:
		return health.Status{Summary: "a takeover is under way: " + cmp.Or(n.WaitReason(), "the nodes close their replicas")}, nil
	case len(own.Voters) == 0:
		return nil, errStarting
	case r.Op == wire.OpStatus:
		return n.currentStatus(ctx), nil
	case r.Op == wire.OpVolunteer:
		return "", n.requestPromotion()
	case own.Leader != own.Self.ID:
		return n.forward(ctx, r)
	case !own.Leading:
		return nil, wire.ErrNoLeader
	case r.Op == wire.OpAdmit:
		return "", n.admit(ctx, r.Node)
	}
	outcome, err := n.command(ctx, r)
	switch { // the outcome is all that the audit trail has to undo the command
	case err != nil:
	case r.Op == wire.OpMoveLeader && r.Shard != "":
		outcome += " (shard " + r.Shard + ")"
	case r.Op == wire.OpReplace && r.By != "" && r.By != r.Node:
		outcome += " (replaced by " + r.By + ")"
	}
	return n.audit(r, outcome, err)
}

// command runs an operator's request at the leader.
func (n *Node) command(ctx context.Context, r wire.Request) (outcome string, err error) {
	switch r.Op {
	case wire.OpMoveLeader:
		return n.moveLeader(ctx, r)
	case wire.OpRemove:
		return n.remove(ctx, r)
	case wire.OpPromote:
		return n.promote(ctx, r)
	case wire.OpAdd:
		return n.add(ctx, r)
	case wire.OpReplace:
		return n.replace(ctx, r)
	case wire.OpSwitchover:
		return n.switchOver(ctx, r)
	case wire.OpRebalance:
		return n.rebalance(ctx, r)
	case wire.OpRecoverShard:
		return n.recoverShard(ctx, r)
	case wire.OpAddShard:
		return n.addShard(ctx, r)
	case wire.OpRemoveShard:
		return n.removeShard(ctx, r)
	case wire.OpDropShard:
		return n.dropShard(ctx, r)
	}
	return "", fmt.Errorf("it does not know the request %q: run the same release of metaq everywhere", r.Op)
}

// forward passes a request to the leader. A request is forwarded at most once.
func (n *Node) forward(ctx context.Context, r wire.Request) (outcome string, err error) {
	leader, ok := n.Member(n.state().Leader)
	if !ok || r.Forwarded {
		return "", wire.ErrNoLeader
	}
	r.Forwarded = true
	err = n.peerAt(leader.Address).Call(ctx, r, &outcome)
	return outcome, err
}
