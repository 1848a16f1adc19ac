package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/cluster/handshake"
)

// callTime bounds the work on a request.
const callTime = 30 * time.Second

// What a request asks for. All but the first three are for the control shard's leader.
const (
	opState      = "state"
	opStatus     = "status"
	opVolunteer  = "volunteer"
	opPromote    = "promote"
	opAdmit      = "admit"
	opMoveLeader = "move-leader"
	opRemove     = "remove"
	opAdd        = "add"
	opReplace    = "replace"
	opRebalance  = "rebalance"
	opSwitchover = "switchover"

	opRecoverShard = "recover-shard"
	opAddShard     = "add-shard"
	opDropShard    = "drop-shard"

	// These need no leader.
	opTakeover = "takeover"
	opEnds     = "ends"
	opFenced   = "fenced"
)

var errNoLeader = errors.New("the cluster has no leader, or that is changing: try again, or see `metaq cluster status`")

type request struct {
	Op        string `json:"op"`
	Node      string `json:"node,omitempty"` // the address of the one that it is about; of a switchover, the region
	By        string `json:"by,omitempty"`   // the address of its replacement; who starts a takeover
	Cluster   string `json:"cluster,omitempty"`
	Shard     string `json:"shard,omitempty"`
	Shards    int    `json:"shards,omitempty"`
	Discard   bool   `json:"discard,omitempty"`
	Again     bool   `json:"again,omitempty"` // it was pending
	DryRun    bool   `json:"dryRun,omitempty"`
	Forwarded bool   `json:"forwarded,omitempty"`

	Audited bool           `json:"audited,omitempty"` // see Operator.audited
	From    netip.AddrPort `json:"from,omitzero"`     // the operator's, unless it is audited; set by the first node that gets it
}

type answer struct {
	Result  any    `json:"result,omitempty"`
	Error   string `json:"error,omitempty"`
	Pending bool   `json:"pending,omitempty"` // of Error
	Final   bool   `json:"final,omitempty"`   // of Error: it does not pass with an election
}

// unsettled is an error that may pass with an election. Older releases do not tell, so all their errors count as such.
type unsettled struct{ error }

// unsettledTime is how long a change that was pending is repeated after such an error.
const unsettledTime = 30 * time.Second

// pending says how far a request has come that has to be repeated.
type pending string

func (p pending) Error() string { return string(p) }

// Operator administers a cluster through any of its nodes.
type Operator struct {
	Address, Secret string
	Dial            DialFunc     // default a net.Dialer's
	Shard           string       // of MoveLeader and RecoverShard; default the control shard
	Discard         bool         // of Rebalance: a shard is dropped although it has consumed messages
	Progress        func(string) // is told what a change waits for; may be nil

	audited     bool                   // by its user, who knows the person
	credentials *handshake.Credentials // of a node; default those of Secret
}

// Operator administers the cluster through this node. Its changes are not given to Options.Audit.
func (n *Node) Operator() Operator {
	o := n.at(n.Self().Address)
	o.audited = true
	return o
}

// at is how this node reaches the one at an address.
func (n *Node) at(address string) Operator {
	return Operator{Address: address, Secret: n.opts.Secret, Dial: n.opts.Dial, credentials: n.credentials}
}

// Status is the cluster as that node sees it.
func (o Operator) Status(ctx context.Context) (s Status, err error) {
	err = o.call(ctx, request{Op: opStatus}, &s)
	return s, err
}

// MoveLeader returns when the node at an address leads; "" means any other one. It says what was done or, in a dry run, would be.
func (o Operator) MoveLeader(ctx context.Context, to string, dryRun bool) (outcome string, err error) {
	return o.await(ctx, request{Op: opMoveLeader, Node: to, Shard: o.Shard, DryRun: dryRun})
}

// Remove returns when the node at an address is no member any more. It says what was done or, in a dry run, would be.
func (o Operator) Remove(ctx context.Context, node string, dryRun bool) (outcome string, err error) {
	return o.await(ctx, request{Op: opRemove, Node: node, DryRun: dryRun})
}

// Add returns when a node that was started with --join is a member and has its share of the shards.
func (o Operator) Add(ctx context.Context, node string, dryRun bool) (outcome string, err error) {
	return o.await(ctx, request{Op: opAdd, Node: node, DryRun: dryRun})
}

// Replace removes a node as soon as another one is a member, which may have the same address.
func (o Operator) Replace(ctx context.Context, node, by string, dryRun bool) (outcome string, err error) {
	return o.await(ctx, request{Op: opReplace, Node: node, By: by, DryRun: dryRun})
}

// Rebalance returns when there are so many shards (0: as now), and their replicas and leads are spread evenly.
func (o Operator) Rebalance(ctx context.Context, shards int, dryRun bool) (outcome string, err error) {
	return o.await(ctx, request{Op: opRebalance, Shards: shards, Discard: o.Discard, DryRun: dryRun})
}

// await repeats a request while it is pending, also over the elections that it causes.
func (o Operator) await(ctx context.Context, r request) (outcome string, err error) {
	var last pending
	var progressed time.Time
	r.Audited = o.audited
	for again := true; again; again = period.Sleep(ctx, urgentSurvey) {
		err = o.call(ctx, r, &outcome)
		if p, ok := errors.AsType[pending](err); ok {
			if p != last && o.Progress != nil {
				o.Progress(string(p))
			}
			last, r.Again, progressed = p, true, time.Now()
		} else if err == nil || !r.Again || ctx.Err() == nil && (!errors.As(err, new(unsettled)) || time.Since(progressed) > unsettledTime) {
			return outcome, err
		}
	}
	return "", fmt.Errorf("the time is up, and the change goes on: %w. After that, repeat the command to complete it", last)
}

// call sends a request on a connection of its own.
func (o Operator) call(ctx context.Context, r request, result any) error {
	c, err := o.open(ctx, hello{Purpose: purposeCall})
	if err != nil {
		return err
	}
	defer c.Close()
	a := answer{Result: result}
	if err := within(ctx, c, func() error { return exchange(c, r, &a) }); err != nil || a.Error == "" {
		return err
	}
	switch {
	case a.Pending:
		return pending(a.Error)
	case a.Final:
		return errors.New(a.Error)
	}
	return unsettled{errors.New(a.Error)}
}

func (n *Node) serveCall(_ uint64, c net.Conn) {
	defer c.Close()
	c.SetDeadline(time.Now().Add(callTime + openTime))
	var r request
	if readJSON(c, &r) != nil {
		return
	}
	if !r.Forwarded && !r.Audited {
		r.From, _ = netip.ParseAddrPort(c.RemoteAddr().String()) // all are of TCP
	}
	ctx, cancel := context.WithTimeout(n.life, callTime)
	defer cancel()
	result, err := n.answer(ctx, r)
	a := answer{Result: result}
	if err != nil {
		a = answer{Error: err.Error(), Pending: errors.As(err, new(pending)), Final: !errors.Is(err, errNoLeader) && !errors.As(err, new(unsettled))}
	}
	_ = writeJSON(c, a) // the caller notices
}

func (n *Node) answer(ctx context.Context, r request) (any, error) {
	switch own := n.state(); {
	case r.Op == opState:
		if n.opts.Disk != nil {
			own.Disk = n.opts.Disk()
		}
		own.Lags = n.StandbyLags()
		return own, nil
	case r.Op == opTakeover:
		return n.takeOver(ctx, r)
	case r.Op == opEnds:
		return n.logEnds()
	case r.Op == opFenced:
		return "", n.hearFenced(ctx, r)
	case r.Op == opStatus && own.Pending != nil:
		return Status{Summary: "a takeover is under way: " + cmp.Or(n.Awaits(), "the nodes close their replicas")}, nil
	case len(own.Voters) == 0:
		return nil, errStarting
	case r.Op == opStatus:
		return n.Status(ctx), nil
	case r.Op == opVolunteer:
		return "", n.volunteer()
	case own.Leader != own.Self.ID:
		return n.forward(ctx, r)
	case !own.Leading:
		return nil, errNoLeader
	case r.Op == opAdmit:
		return "", n.admit(ctx, r.Node)
	}
	outcome, err := n.command(ctx, r)
	switch { // the outcome is all that the audit trail has to undo the command
	case err != nil:
	case r.Op == opMoveLeader && r.Shard != "":
		outcome += " (shard " + r.Shard + ")"
	case r.Op == opReplace && r.By != "" && r.By != r.Node:
		outcome += " (replaced by " + r.By + ")"
	}
	return n.audit(r, outcome, err)
}

// command does what an operator asks of the leader.
func (n *Node) command(ctx context.Context, r request) (outcome string, err error) {
	switch r.Op {
	case opMoveLeader:
		return n.moveLeader(ctx, r)
	case opRemove:
		return n.remove(ctx, r)
	case opPromote:
		return n.promote(ctx, r)
	case opAdd:
		return n.add(ctx, r)
	case opReplace:
		return n.replace(ctx, r)
	case opSwitchover:
		return n.switchOver(ctx, r)
	case opRebalance:
		return n.rebalance(ctx, r)
	case opRecoverShard:
		return n.recoverShard(ctx, r)
	case opAddShard:
		return n.addShard(ctx, r)
	case opDropShard:
		return n.dropShard(ctx, r)
	}
	return "", fmt.Errorf("it does not know the request %q: run the same release of metaq everywhere", r.Op)
}

// forward passes a request to the leader, one hop at the most.
func (n *Node) forward(ctx context.Context, r request) (outcome string, err error) {
	leader, ok := n.Member(n.state().Leader)
	if !ok || r.Forwarded {
		return "", errNoLeader
	}
	r.Forwarded = true
	err = n.at(leader.Address).call(ctx, r, &outcome)
	return outcome, err
}
