package cluster

import (
	"context"
	"errors"
	"net/netip"
	"strings"

	"github.com/metaqio/metaq/internal/cluster/wire"
)

// Command describes, for the audit trail, an operator's request that was authenticated by the cluster secret.
type Command struct {
	From         netip.AddrPort
	Action, Node string // like "move leader"; the address that it is about, if any
	Outcome      string
}

// audit records a command that this node has run as the leader, and returns outcome and err. A long command is also recorded when it
// begins, because it continues if the operator disconnects.
func (n *Node) audit(r wire.Request, outcome string, err error) (string, error) {
	c := Command{From: r.From, Action: strings.ReplaceAll(r.Op, "-", " "), Node: r.Node, Outcome: outcome}
	switch {
	case n.opts.Audit == nil || !r.From.IsValid() || r.DryRun:
		return outcome, err
	case errors.As(err, new(wire.Pending)) && !r.Again:
		c.Outcome = "begun: " + err.Error()
	case err != nil, removes(r, n.Self().Address): // the next leader has removed this node, and audited that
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
