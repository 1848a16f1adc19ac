package administration

import (
	"context"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// Requests that RocketMQ does not have.

// DESCRIBE_SETTINGS (30001): all settings, and where their values come from.
func describeSettings(_ context.Context, r *request) *protocol.Command {
	if r.opts.Describe == nil {
		return r.Reply(protocol.RespRequestCodeNotSupported, "the sources of settings are not known")
	}
	return r.json(protocol.AppendJSON(nil, r.opts.Describe()))
}

// DELETE_OFFSETS (30002): forgets the offsets of a group in a topic; 22 when it has none, 29 while members subscribe it.
func deleteOffsets(ctx context.Context, r *request) *protocol.Command {
	var h protocol.DeleteOffsetsRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	if err := r.admin().DeleteOffsets(ctx, h.Group, h.Topic); err != nil {
		return r.fail(err)
	}
	return r.ok()
}

// RESEND_DEAD_LETTER (30003): gives a group one of its dead letters again.
func resendDeadLetter(ctx context.Context, r *request) *protocol.Command {
	var h protocol.ResendDeadLetterRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	topic, err := r.admin().Resend(ctx, h.Group, message.Position(h.Offset))
	if err != nil {
		return r.fail(err)
	}
	a := r.ok()
	a.Ext.Set("topic", topic)
	return a
}

// CALL_API (30004): a request of the HTTP API, with the rights that this connection has.
func callAPI(ctx context.Context, r *request) *protocol.Command {
	if r.opts.API == nil {
		return r.Reply(protocol.RespRequestCodeNotSupported, "there is no HTTP API")
	}
	response, err := r.opts.API(ctx, r.caller, r.Body)
	if err != nil {
		return r.fail(err)
	}
	return r.json(response)
}

// PUBLISH (30011): gives a message to an exchange.
func publish(ctx context.Context, r *request) *protocol.Command {
	var h protocol.PublishRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	if r.opts.Publish == nil {
		return r.Reply(protocol.RespRequestCodeNotSupported, "there are no exchanges")
	}
	copies, err := r.opts.Publish(ctx, r.caller, h.Exchange, r.Body)
	if err != nil {
		return r.fail(err)
	}
	return r.json(copies)
}
