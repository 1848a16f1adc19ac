package codes

import (
	"errors"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// responseCodes turns the broker's reasons into response codes.
var responseCodes = [...]int32{
	refusal.Internal:          protocol.RespSystemError,
	refusal.InvalidName:       protocol.RespInvalidParameter,
	refusal.TopicNotFound:     protocol.RespTopicNotExist,
	refusal.TopicForbidden:    protocol.RespNoPermission,
	refusal.GroupNotFound:     protocol.RespSubscriptionGroupNotExist,
	refusal.NoPermission:      protocol.RespNoPermission,
	refusal.InvalidQueue:      protocol.RespInvalidParameter,
	refusal.InvalidParameter:  protocol.RespInvalidParameter,
	refusal.MessageIllegal:    protocol.RespMessageIllegal,
	refusal.NotSubscribed:     protocol.RespSubscriptionNotExist,
	refusal.SubscriptionStale: protocol.RespSubscriptionNotLatest,
	refusal.BadExpression:     protocol.RespSubscriptionParseFailed,
	refusal.NoFilter:          protocol.RespFilterDataNotExist,
	refusal.NoOffset:          protocol.RespQueryNotFound,
	refusal.NotOnline:         protocol.RespConsumerNotOnline,
	refusal.NoMessage:         protocol.RespSystemError,
	refusal.Busy:              protocol.RespSystemBusy,
	refusal.Unavailable:       protocol.RespServiceNotAvailable,
	refusal.NoTransaction:     protocol.RespSystemError,
	refusal.IllegalOperation:  protocol.RespIllegalOperation,
	refusal.NotLeading:        protocol.RespSlaveNotAvailable,
	refusal.Unsupported:       protocol.RespRequestCodeNotSupported,
	refusal.ReplyFailed:       protocol.RespSystemError,
	refusal.ClientSilent:      protocol.RespConsumeMsgTimeout,
	refusal.Unauthenticated:   protocol.RespNoPermission,
	refusal.NotFound:          protocol.RespSystemError,
	refusal.Conflict:          protocol.RespSystemError,
	refusal.Throttled:         protocol.RespSystemBusy,
	refusal.BadReceipt:        protocol.RespNoMessage,
}

// details are the values of protocol.FieldDetail.
var details = map[refusal.Detail]string{
	refusal.NoLeader: protocol.DetailNoLeader, refusal.Stopping: protocol.DetailStopping, refusal.Recalled: protocol.DetailRecalled,
	refusal.OutOfSequence: protocol.DetailOutOfOrder,
}

// Outcome converts an error to the refusal that the client gets, and counts the refusal with count.
func Outcome(count func(error) *refusal.Error, err error) *refusal.Error {
	if errors.Is(err, protocol.ErrMalformed) { // the code is what RocketMQ's servers answer then
		return &refusal.Error{Reason: refusal.Internal, Text: count(&refusal.Error{Reason: refusal.InvalidParameter, Text: err.Error()}).Text}
	}
	return count(err)
}

// Refusal is the answer that refuses a request.
func Refusal(request *protocol.Command, why *refusal.Error) *protocol.Command {
	a := request.Reply(responseCodes[why.Reason], why.Text)
	if detail, ok := details[why.Detail]; ok {
		a.Ext.Set(protocol.FieldDetail, detail)
	}
	if why.RetryAfter > 0 {
		a.Ext.SetInt(protocol.FieldRetryAfter, why.RetryAfter.Milliseconds())
	}
	return a
}

// Failure counts an error at a broker, and returns the answer that refuses the request.
func Failure(b *broker.Broker, request *protocol.Command, err error) *protocol.Command {
	return Refusal(request, Outcome(b.Refusal, err))
}

// IsNotLeader reports whether an answer is a not-leader refusal: the node no longer leads, and has changed nothing.
func IsNotLeader(a *protocol.Command) bool {
	return a.Code != protocol.RespSuccess && a.Ext.Text(protocol.FieldDetail) == protocol.DetailNoLeader
}
