package remotingdoor

import (
	"context"
	"slices"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/protocol"
)

// sharedCodes are the requests that change what all shards of a cluster have in common.
var sharedCodes = []int32{
	protocol.ReqUpdateAndCreateTopic, protocol.ReqUpdateAndCreateTopicList, protocol.ReqDeleteTopicInBroker,
	protocol.ReqUpdateAndCreateSubscriptiongroup, protocol.ReqUpdateAndCreateSubscriptiongroupList, protocol.ReqDeleteSubscriptiongroup,
	protocol.ReqUpdateAndGetGroupForbidden, protocol.ReqSetMessageRequestMode, protocol.ReqUpdateBrokerConfig,
}

// share has the control shard serve them, whichever shard is asked.
func (d *Door) share(t map[int32]handler) {
	for _, code := range sharedCodes {
		switch serve := t[code].cold; {
		case d.opts.Control != nil:
			t[code] = handler{cold: askControl}
		case d.opts.Settle != nil:
			t[code] = handler{cold: func(ctx context.Context, r *request) *protocol.Command {
				defer d.opts.Settle(ctx)
				return serve(ctx, r)
			}}
		}
	}
}

func askControl(ctx context.Context, r *request) *protocol.Command {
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
	a := d.table[c.Code].cold(ctx, &request{Command: c, d: d, caller: by})
	if bounces(a) {
		return nil, refusal.ErrFollower
	}
	return a.Append(nil), nil
}
