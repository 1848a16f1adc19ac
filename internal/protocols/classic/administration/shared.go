package administration

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/classic/codes"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// share has the control shard serve the shared requests, whichever shard is asked.
func (s *Service) share() {
	for code, serve := range s.handlers {
		switch rule := codes.RuleOf(code); {
		case rule.Flags&codes.Shared == 0:
		case s.opts.Control != nil:
			s.handlers[code] = askControl
		case s.opts.Settle != nil && code != protocol.ReqCallApi: // the API's changes wait by themselves
			s.handlers[code] = func(ctx context.Context, r *request) *protocol.Command {
				defer s.opts.Settle(ctx)
				a := serve(ctx, r)
				if a.Code == protocol.RespSuccess && rule.Resource == admission.Group && r.namedShard() != "" {
					addRemark(a, "the configuration of a group applies to all shards; its offsets belong to each shard")
				}
				return a
			}
		}
	}
}

// namedShard is the shard that a shared request is for. It is empty for all shards, and if there is only one.
func (r *request) namedShard() string {
	switch name, ok := r.Ext.Get(protocol.FieldShard); {
	case len(r.b.Registry.Shards()) < 2 || string(name) == protocol.AllShards:
		return ""
	case ok && len(name) > 0:
		return string(name)
	}
	return r.b.Config().Name
}

// replyWithRemark answers a change with its error, or with success and an optional remark.
func (r *request) replyWithRemark(remark string, err error) *protocol.Command {
	if err != nil {
		return r.fail(err)
	}
	a := r.ok()
	if remark != "" {
		addRemark(a, remark)
	}
	return a
}

func addRemark(a *protocol.Command, remark string) {
	a.Remark = remark
	a.Ext.Set(protocol.FieldRemark, remark)
}

func askControl(ctx context.Context, r *request) *protocol.Command {
	if name, _ := r.Ext.Get(protocol.FieldShard); len(name) == 0 {
		r.Ext.Set(protocol.FieldShard, r.b.Config().Name)
	}
	frame, err := r.opts.Control(ctx, r.caller, r.Append(nil))
	if err != nil {
		return r.fail(err)
	}
	return decoded(frame)
}

// ServeShared answers a frame that another shard has forwarded through Options.Control. After [refusal.ErrFollower] the caller may ask the
// next leader.
func (s *Service) ServeShared(ctx context.Context, by *broker.Caller, frame []byte) ([]byte, error) {
	c := decoded(frame)
	if !codes.Has(c.Code, codes.Shared) {
		return nil, refusal.New(refusal.Unsupported, "request type %d is not for the control shard: run the same release of metaq everywhere", c.Code)
	}
	a := s.Serve(ctx, nil, by, c)
	if codes.IsNotLeader(a) {
		return nil, refusal.ErrFollower
	}
	return a.Append(nil), nil
}

// decoded is the command in a frame that another shard has encoded.
func decoded(frame []byte) *protocol.Command {
	c := new(protocol.Command)
	_ = c.Decode(frame) // Command.Append has made the frame
	return c
}
