package classic

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// share has the control shard serve the shared requests, whichever shard is asked.
func (d *Door) share(t map[int32]*codeRule) {
	for code, rule := range t {
		switch serve := rule.cold; {
		case rule.flags&shared == 0:
		case d.opts.Control != nil:
			rule.cold = askControl
		case d.opts.Settle != nil && code != protocol.ReqCallApi: // the API's changes wait by themselves
			rule.cold = func(ctx context.Context, r *request) *protocol.Command {
				defer d.opts.Settle(ctx)
				a := serve(ctx, r)
				if a.Code == protocol.RespSuccess && rule.resource == admission.Group && r.namedShard() != "" {
					addNote(a, "the configuration of a group applies to all shards; its offsets belong to each shard")
				}
				return a
			}
		}
	}
}

// namedShard is the shard that a shared request is for. It is empty for all shards, and if there is only one.
func (r *request) namedShard() string {
	switch name, ok := r.Ext.Get(protocol.FieldShard); {
	case len(r.d.b.Registry.Shards()) < 2 || string(name) == protocol.AllShards:
		return ""
	case ok && len(name) > 0:
		return string(name)
	}
	return r.d.b.Config().Name
}

// noted answers a change with its error, or with success and a note if there is one.
func (r *request) noted(note string, err error) *protocol.Command {
	if err != nil {
		return r.fail(err)
	}
	a := r.ok()
	if note != "" {
		addNote(a, note)
	}
	return a
}

func addNote(a *protocol.Command, note string) {
	a.Remark = note
	a.Ext.Set(protocol.FieldNote, note)
}

func askControl(ctx context.Context, r *request) *protocol.Command {
	if name, _ := r.Ext.Get(protocol.FieldShard); len(name) == 0 {
		r.Ext.Set(protocol.FieldShard, r.d.b.Config().Name)
	}
	frame, err := r.d.opts.Control(ctx, r.caller, r.Append(nil))
	if err != nil {
		return r.fail(err)
	}
	return decoded(frame)
}

// ServeShared answers the frame that Options.Control of another shard's door was given. After [refusal.ErrFollower] the next leader may be asked.
func (d *Door) ServeShared(ctx context.Context, by *broker.Caller, frame []byte) ([]byte, error) {
	c := decoded(frame)
	if !hasFlag(c.Code, shared) {
		return nil, refusal.New(refusal.Unsupported, "request type %d is not for the control shard: run the same release of metaq everywhere", c.Code)
	}
	if _, ok := c.Ext.Get(protocol.FieldShard); !ok { // an older release does not say which shard was asked
		c.Ext.Set(protocol.FieldShard, protocol.AllShards)
	}
	a := d.table[c.Code].cold(ctx, &request{Command: c, d: d, caller: by})
	if bounces(a) {
		return nil, refusal.ErrFollower
	}
	return a.Append(nil), nil
}
