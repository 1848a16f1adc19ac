package cluster

import (
	"context"
	"errors"
	"net/netip"
	"strings"

	"github.com/metaqio/metaq/internal/cluster/wire"
)

// Command is what an operator has asked for with the cluster secret.
type Command struct {
	From         netip.AddrPort
	Action, Node string // like "move leader"; the address that it is about, if any
	Outcome      string
}

// audit notes a command that this node has carried out as the leader, and passes its result on. One that takes long is noted at its beginning too:
// it goes on if the operator hangs up.
func (n *Node) audit(r wire.Request, outcome string, err error) (string, error) {
	c := Command{From: r.From, Action: strings.ReplaceAll(r.Op, "-", " "), Node: r.Node, Outcome: outcome}
	switch {
	case n.opts.Audit == nil || !r.From.IsValid() || r.DryRun:
		return outcome, err
	case errors.As(err, new(wire.Pending)) && !r.Again:
		c.Outcome = "begun: " + err.Error()
	case err != nil, removes(r, n.Self().Address): // its successor has removed it, and noted that
		return outcome, err
	}
	ctx, cancel := context.WithTimeout(n.life, wire.OpenTime)
	defer cancel()
	if failed := n.opts.Audit(ctx, c); failed != nil {
		n.opts.Log.Warn("a command is not in the audit trail", "action", c.Action, "node", c.Node, "by", c.From, "error", failed)
		outcome += "; that is not in the audit log: " + failed.Error()
	}
	return outcome, err
}

func removes(r wire.Request, address string) bool {
	return r.Node == address && (r.Op == wire.OpRemove || r.Op == wire.OpReplace && r.By != address)
}
