package shards

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/netip"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/broker/registry"
	"github.com/metaqio/metaq/message"
)

// callStreams is the purpose of the streams that carry a call and its reply, in JSON.
const callStreams = "shards"

// A call is repeated after callPause until a leader answers, for callTime at most.
const callPause, callTime = 50 * time.Millisecond, 10 * time.Second

// call is for the leader of a shard. Each may be served twice. The control shard gets Missing or Admin, or else is asked for a fence.
type call struct {
	Shard   string            `json:"shard"`
	Sync    message.Position  `json:"sync,omitempty"` // up to which another shard is to copy
	Missing *registry.Missing `json:"missing,omitempty"`
	Admin   *adminCall        `json:"admin,omitempty"`
}

// adminCall is a request of the classic protocol, and who has made it.
type adminCall struct {
	Frame                 []byte
	Protocol, User, Token string
	Role                  broker.Role
	Addr                  netip.AddrPort
}

type reply struct {
	At      message.Position `json:"at,omitempty"` // in the control shard's log, behind what was done
	Frame   []byte           `json:"frame,omitempty"`
	Refusal *refusal.Error   `json:"refusal,omitempty"`
}

func (h *Host) controlName() string { return h.opts.Control.Config().Name }

// call gets a reply from whoever leads.
func (h *Host) call(ctx context.Context, c call) (reply, error) {
	ctx, cancel := context.WithTimeout(withoutValues{ctx}, callTime)
	defer cancel()
	for {
		r, err := h.callOnce(ctx, c)
		switch {
		case err != nil:
		case r.Refusal == nil:
			return r, nil
		case !strings.Contains(r.Refusal.Text, refusal.Follower):
			return r, r.Refusal
		}
		select {
		case <-time.After(callPause):
		case <-ctx.Done():
			return r, refusal.New(refusal.Unavailable, "the leader of shard %s does not answer: try again, and see `metaq cluster status`", c.Shard)
		}
	}
}

// withoutValues keeps the term to which a request is bound in one shard from reaching another.
type withoutValues struct{ context.Context }

// Value implements context.Context.
func (withoutValues) Value(any) any { return nil }

func (h *Host) callOnce(ctx context.Context, c call) (r reply, err error) {
	leader := h.opts.Control.Leader()
	if c.Shard != h.controlName() {
		leader = h.Leader(c.Shard)
	}
	if leader.Here {
		return h.reply(ctx, c), nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() { // a leader that hangs is not waited for once there is another
		select {
		case <-leader.Changed:
			cancel()
		case <-ctx.Done():
		}
	}()
	conn, err := h.opts.Node.Dial(ctx, leader.ID, callStreams)
	if err != nil {
		return r, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if err = json.NewEncoder(conn).Encode(c); err == nil {
		err = json.NewDecoder(conn).Decode(&r)
	}
	return r, err
}

func (h *Host) serveCall(_ uint64, conn net.Conn) {
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(callTime))
	ctx, cancel := context.WithTimeout(h.life, callTime)
	defer cancel()
	var c call
	if json.NewDecoder(conn).Decode(&c) == nil {
		_ = json.NewEncoder(conn).Encode(h.reply(ctx, c)) // the caller notices
	}
}

func (h *Host) reply(ctx context.Context, c call) (r reply) {
	var err error
	switch control, a := h.opts.Control, c.Admin; {
	case c.Shard != h.controlName():
		err = h.sync(ctx, c.Shard, c.Sync)
	case !control.Leader().Here:
		err = refusal.ErrFollower
	case c.Missing != nil:
		err = control.Registry.Provide(control.InTerm(ctx), *c.Missing)
		r.At = control.Shard().Applied()
	case a != nil:
		by := &broker.Caller{Identity: broker.Identity{Protocol: a.Protocol, User: a.User, Token: a.Token, Role: a.Role, Addr: a.Addr}}
		r.Frame, err = h.opts.Door.ServeShared(control.InTerm(ctx), by, a.Frame)
	default:
		r.At, err = control.Fence(ctx)
	}
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		err = refusal.ErrFollower // this node stops, or is stuck
	}
	if err != nil {
		r.Refusal = refusal.Of(err)
	}
	return r
}
