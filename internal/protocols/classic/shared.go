package classic

import (
	"context"
	"slices"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// groupCodes are the requests that change a group's configuration, which is the same on all shards.
var groupCodes = []int32{
	protocol.ReqUpdateAndCreateSubscriptiongroup, protocol.ReqUpdateAndCreateSubscriptiongroupList, protocol.ReqDeleteSubscriptiongroup,
	protocol.ReqUpdateAndGetGroupForbidden, protocol.ReqSetMessageRequestMode,
}

// sharedCodes are the requests that change what the control shard keeps for all shards.
var sharedCodes = append([]int32{
	protocol.ReqUpdateAndCreateTopic, protocol.ReqUpdateAndCreateTopicList, protocol.ReqDeleteTopicInBroker, protocol.ReqUpdateBrokerConfig,
}, groupCodes...)

// share has the control shard serve them, whichever shard is asked.
func (d *Door) share(t map[int32]handler) {
	for _, code := range sharedCodes {
		switch serve := t[code].cold; {
		case d.opts.Control != nil:
			t[code] = handler{cold: askControl}
		case d.opts.Settle != nil:
			t[code] = handler{cold: func(ctx context.Context, r *request) *protocol.Command {
				defer d.opts.Settle(ctx)
				a := serve(ctx, r)
				if a.Code == protocol.RespSuccess && slices.Contains(groupCodes, code) && r.namedShard() != "" {
					addNote(a, "the configuration of a group applies to all shards; its offsets belong to each shard")
				}
				return a
			}}
		}
	}
}

// namedShard is the shard that one of the sharedCodes is for. It is empty for all shards, and if there is only one.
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
	if !slices.Contains(sharedCodes, c.Code) {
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
