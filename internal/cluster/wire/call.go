package wire

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"time"
)

// callTime bounds the work on a request.
const callTime = 30 * time.Second

// These are the operations of a [Request]. All but the first three are for the control shard's leader.
const (
	OpState      = "state"
	OpStatus     = "status"
	OpVolunteer  = "volunteer"
	OpPromote    = "promote"
	OpAdmit      = "admit"
	OpMoveLeader = "move-leader"
	OpRemove     = "remove"
	OpAdd        = "add"
	OpReplace    = "replace"
	OpRebalance  = "rebalance"
	OpSwitchover = "switchover"

	OpRecoverShard = "recover-shard"
	OpAddShard     = "add-shard"
	OpRemoveShard  = "remove-shard"
	OpDropShard    = "drop-shard"

	// These need no leader.
	OpTakeover = "takeover"
	OpEnds     = "ends"
	OpFenced   = "fenced"
)

// ErrNoLeader refuses a request that needs the leader of a shard.
var ErrNoLeader = errors.New("the cluster has no leader, or that is changing: try again, or see `metaq cluster status`")

// Request is what an operator or another node asks of a node.
type Request struct {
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

	// Dropped is the epoch in which the shard was last dropped, as the caller knows it. So a request that arrives late does not undo a later one.
	Dropped *int `json:"dropped,omitempty"`

	Audited bool           `json:"audited,omitempty"` // the caller writes the audit trail
	From    netip.AddrPort `json:"from,omitzero"`     // the operator's, unless it is audited; set by the first node that gets it
}

type answer struct {
	Result  any    `json:"result,omitempty"`
	Error   string `json:"error,omitempty"`
	Pending bool   `json:"pending,omitempty"` // of Error
	Final   bool   `json:"final,omitempty"`   // of Error: it does not pass with an election
}

// Unsettled is an error that may go away after an election. Older releases do not classify their errors, so all of those count as
// Unsettled.
type Unsettled struct{ error }

// Pending is the error of a request that is not complete and must be repeated. Its text describes the progress.
type Pending string

func (p Pending) Error() string { return string(p) }

// Call sends a request on a connection of its own.
func (p Peer) Call(ctx context.Context, r Request, result any) error {
	c, err := p.Open(ctx, Hello{Purpose: PurposeCall})
	if err != nil {
		return err
	}
	defer c.Close()
	a := answer{Result: result}
	if err := Within(ctx, c, func() error { return Exchange(c, r, &a) }); err != nil || a.Error == "" {
		return err
	}
	switch {
	case a.Pending:
		return Pending(a.Error)
	case a.Final:
		return errors.New(a.Error)
	}
	return Unsettled{errors.New(a.Error)}
}

// ServeCall answers the request on a stream with the result of handle, and closes the stream.
func ServeCall(ctx context.Context, c net.Conn, handle func(context.Context, Request) (any, error)) {
	defer c.Close()
	c.SetDeadline(time.Now().Add(callTime + OpenTime))
	var r Request
	if ReadJSON(c, &r) != nil {
		return
	}
	if !r.Forwarded && !r.Audited {
		r.From, _ = netip.ParseAddrPort(c.RemoteAddr().String()) // all are of TCP
	}
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	result, err := handle(ctx, r)
	a := answer{Result: result}
	if err != nil {
		a = answer{Error: err.Error(), Pending: errors.As(err, new(Pending)), Final: !errors.Is(err, ErrNoLeader) && !errors.As(err, new(Unsettled))}
	}
	_ = WriteJSON(c, a) // the caller notices
}
