package mapping

import (
	"errors"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
)

// codes has the reply code of each refusal that a client can cause. Any other one closes the connection, which clients then open again.
var codes = map[refusal.Reason]wire.Code{
	refusal.NotFound: wire.NotFound, refusal.TopicNotFound: wire.NotFound, refusal.GroupNotFound: wire.NotFound,
	refusal.NoPermission: wire.AccessRefused, refusal.Unauthenticated: wire.AccessRefused, refusal.TopicForbidden: wire.AccessRefused,
	refusal.InvalidName: wire.AccessRefused, refusal.IllegalOperation: wire.ResourceLocked,
	refusal.Conflict: wire.PreconditionFailed, refusal.InvalidParameter: wire.PreconditionFailed, refusal.MessageIllegal: wire.PreconditionFailed,
	refusal.Unsupported: wire.PreconditionFailed, refusal.BadReceipt: wire.PreconditionFailed,
}

// ErrorOf returns what the client is told when a method fails.
func ErrorOf(err error, method wire.MethodID) *wire.Error {
	if e, ok := errors.AsType[*wire.Error](err); ok {
		if e.Method != 0 || e.Code == wire.UnexpectedFrame {
			return e
		}
		return &wire.Error{Code: e.Code, Text: e.Text, Method: method}
	}
	why := refusal.Of(err)
	code, ok := codes[why.Reason]
	if !ok {
		code = wire.InternalError
	}
	return wire.Errorf(code, method, "%s", why.Text)
}

// refuse returns an error of the current method.
func refuse(code wire.Code, format string, args ...any) error {
	return wire.Errorf(code, 0, format, args...)
}
