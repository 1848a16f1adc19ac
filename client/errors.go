package client

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/client/internal/inflight"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// Errors returned by this package match one or more of these, or the context's error, with errors.Is. An operation that a server does not
// support matches errors.ErrUnsupported.
var (
	// ErrClosed means that the client, producer or consumer is closed.
	ErrClosed = cluster.ErrClosed
	// ErrInvalid means that a message or an option is not valid. Trying again does not help.
	ErrInvalid = errors.New("invalid")
	// ErrTooLarge means that a body, the properties or a batch exceed a limit. The error also matches [ErrInvalid].
	ErrTooLarge = errors.New("too large")
	// ErrUncertain means that a message may have been stored although its send failed. After any other error, the message was not stored.
	// The error also wraps the cause. See [Message.ID] for resending safely.
	ErrUncertain = errors.New("the message may have arrived")
	// ErrUnavailable means that a server is unreachable, does not respond in time, or cannot serve now because it is stopping or its disk
	// is full.
	ErrUnavailable = cluster.ErrUnavailable
	// ErrRefused means that a server has answered with an error, which is a [ServerError].
	ErrRefused = cluster.ErrRefused
	// ErrBusy means that a server is overloaded, or that a rate limit has refused a send.
	ErrBusy = errors.New("server is busy")
	// ErrDenied means that the credentials, or the permissions of a topic, group or broker, do not allow the operation.
	ErrDenied = errors.New("permission denied")
	// ErrNoGroup means that the consumer group does not exist, and that the servers do not create it automatically.
	ErrNoGroup = errors.New("group does not exist")
	// ErrTooLate means that a delayed message cannot be recalled any more.
	ErrTooLate = errors.New("too late to recall")
	// ErrNoServer means that no name server answered.
	ErrNoServer = cluster.ErrNoServer
	// ErrNoTopic means that the topic does not exist, and that the servers do not create it automatically.
	ErrNoTopic = cluster.ErrNoTopic
	// ErrNoQueue means that the topic has no queue for this operation: the topic's permissions forbid it, or none of its brokers is
	// registered.
	ErrNoQueue = cluster.ErrNoQueue
	// ErrFull means that the [MaxInFlight] limit is reached and [FailWhenFull] is set.
	ErrFull = inflight.ErrFull
	// ErrLost means that this group member has lost a queue: the queue is no longer assigned to it, so the offset cannot be committed.
	// [Puller.Commit] also returns it if the server has moved the group's offset, and so ignores the commit.
	ErrLost = errors.New("queue belongs to somebody else now")
	// ErrExpired means that the [Invisible] time of a received message has passed. The message will be redelivered, or already was. Apache
	// RocketMQ does not report this, and responds with success.
	ErrExpired = errors.New("the time for the message is over")
	// ErrNoReply means that no consumer has replied to [Producer.Request] in time.
	ErrNoReply = errors.New("no reply came in time")
)

// ServerError is an error response from a server.
type ServerError struct {
	Request string // RocketMQ's name of the request, such as SEND_MESSAGE_V2
	Server  string // address of the server that responded
	Code    int    // RocketMQ's response code
	Name    string // name of the response code, such as TOPIC_NOT_EXIST
	Remark  string // the server's error text
	// RetryAfter is how long to wait until a MetaQ rate limit would admit the request, or 0 if the server did not say.
	RetryAfter time.Duration

	detail error // a more specific error from MetaQ's detail field, such as cluster.ErrLeaderless, or nil
}

// Error returns a message with the response code, the remark and the server's address.
func (e *ServerError) Error() string {
	return fmt.Sprintf("%s answers %s with %s (%d): %s", e.Server, e.Request, e.Name, e.Code, e.Remark)
}

// Is reports whether target is [ErrRefused], or the error of this package that corresponds to e's response code.
func (e *ServerError) Is(target error) bool {
	if target == ErrTooLarge { // RocketMQ has no response code for "too large", so check the error text
		return e.Code == protocol.RespMessageIllegal && (strings.Contains(e.Remark, "bytes") || strings.Contains(e.Remark, "length"))
	}
	return target == ErrRefused || target == cluster.Code(e.Code) || errors.Is(e.sentinelError(), target) || errors.Is(e.detail, target)
}

// sentinelError returns the sentinel error that corresponds to the response code.
func (e *ServerError) sentinelError() error {
	switch e.Code {
	case protocol.RespTopicNotExist:
		return ErrNoTopic
	case protocol.RespSubscriptionGroupNotExist:
		return ErrNoGroup
	case protocol.RespNoMessage: // servers use this code for a message whose invisibility time has expired
		return ErrExpired
	case protocol.RespNoPermission:
		return ErrDenied
	case protocol.RespSystemBusy, protocol.RespFlowControl, protocol.RespPollingFull:
		return ErrBusy
	case protocol.RespServiceNotAvailable, protocol.RespSlaveNotAvailable, protocol.RespNotLeaderForQueue, protocol.RespGoAway:
		return ErrUnavailable
	case protocol.RespRequestCodeNotSupported, protocol.RespVersionNotSupported:
		return errors.ErrUnsupported
	case protocol.RespMessageIllegal, protocol.RespSubscriptionParseFailed:
		return ErrInvalid
	case protocol.RespInvalidParameter:
		if e.Request == protocol.ReqName(protocol.ReqSendMessageV2) {
			return ErrNoQueue
		}
		return ErrInvalid
	case protocol.RespIllegalOperation:
		if e.Request == protocol.ReqName(protocol.ReqRecallMessage) {
			return ErrTooLate
		}
	}
	return ErrRefused
}

// newServerError converts a server's error response into a *ServerError.
func newServerError(request int32, server string, answer *protocol.Command) error {
	text, _ := answer.Ext.Get(protocol.FieldRetryAfter)
	ms, _ := strconv.ParseInt(string(text), 10, 64) // 0 if the response has no retry-after field
	return &ServerError{
		Request: protocol.ReqName(request), Server: server, Code: int(answer.Code), Name: protocol.RespName(answer.Code), Remark: answer.Remark,
		RetryAfter: time.Duration(ms) * time.Millisecond, detail: cluster.Detail(answer),
	}
}

// invalidErrorf makes an error that matches [ErrInvalid].
func invalidErrorf(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrInvalid, fmt.Errorf(format, args...))
}

// tooLargeErrorf makes an error that matches [ErrInvalid] and [ErrTooLarge].
func tooLargeErrorf(format string, args ...any) error {
	return invalidErrorf("%w: %w", ErrTooLarge, fmt.Errorf(format, args...))
}
