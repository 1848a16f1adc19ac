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

// What can go wrong. Errors of this package match one or more of these, or the context's error, by errors.Is. What a server cannot do
// matches errors.ErrUnsupported.
var (
	// ErrClosed says that the client, producer or consumer is closed.
	ErrClosed = cluster.ErrClosed
	// ErrInvalid says that a message or an option is not valid. Trying again does not help.
	ErrInvalid = errors.New("invalid")
	// ErrTooLarge says that a body, the properties or a batch are beyond a limit. It comes with [ErrInvalid].
	ErrTooLarge = errors.New("too large")
	// ErrUncertain says that a message may be stored although its send has failed; after any other error it is not. It comes with the cause.
	// See [Message.ID] for sending it again.
	ErrUncertain = errors.New("the message may have arrived")
	// ErrUnavailable says that a server cannot be reached, does not answer in time, or cannot serve now: it stops, or its disk is full.
	ErrUnavailable = cluster.ErrUnavailable
	// ErrRefused says that a server has answered with an error, which is a [ServerError].
	ErrRefused = cluster.ErrRefused
	// ErrBusy says that a server is overloaded, or that a rate limit has refused a send.
	ErrBusy = errors.New("server is busy")
	// ErrDenied says that the credentials, or the permissions of a topic, group or broker, do not allow it.
	ErrDenied = errors.New("permission denied")
	// ErrNoGroup says that the consumer group does not exist, and that the servers do not make it by themselves.
	ErrNoGroup = errors.New("group does not exist")
	// ErrTooLate says that a delayed message cannot be recalled any more.
	ErrTooLate = errors.New("too late to recall")
	// ErrNoServer says that no name server answered.
	ErrNoServer = cluster.ErrNoServer
	// ErrNoTopic says that the topic does not exist, and that the servers do not make it by themselves.
	ErrNoTopic = cluster.ErrNoTopic
	// ErrNoQueue says that the topic has no queue that may be used so: no permission, or no broker with it is registered.
	ErrNoQueue = cluster.ErrNoQueue
	// ErrFull says that too much is under way (option [MaxInFlight]), and that the producer was told not to wait.
	ErrFull = inflight.ErrFull
	// ErrLost says that a queue is no longer ours, so that nothing can be committed for it.
	ErrLost = errors.New("queue belongs to somebody else now")
	// ErrExpired says that the time is over for which a [Receiver] had a message: it comes again, or somebody else has it. Apache's brokers do not
	// tell, and answer as if it was in time.
	ErrExpired = errors.New("the time for the message is over")
	// ErrNoReply says that nobody has answered a request in time.
	ErrNoReply = errors.New("no reply came in time")
)

// ServerError is an answer of a server that says no.
type ServerError struct {
	Request string // what was asked, by RocketMQ's name, such as SEND_MESSAGE_V2
	Server  string // address of who answered
	Code    int    // RocketMQ's response code
	Name    string // its name, such as TOPIC_NOT_EXIST
	Remark  string // the server's words
	// RetryAfter is the time after which a rate limit of MetaQ would let the request pass; 0: the server does not say.
	RetryAfter time.Duration

	detail error // see cluster.Detail
}

// Error names the code, the remark, and who said it.
func (e *ServerError) Error() string {
	return fmt.Sprintf("%s answers %s with %s (%d): %s", e.Server, e.Request, e.Name, e.Code, e.Remark)
}

// Is makes e match [ErrRefused], and the error of this package that its code stands for.
func (e *ServerError) Is(target error) bool {
	if target == ErrTooLarge { // which has no code of its own
		return e.Code == protocol.RespMessageIllegal && (strings.Contains(e.Remark, "bytes") || strings.Contains(e.Remark, "length"))
	}
	return target == ErrRefused || target == cluster.Code(e.Code) || errors.Is(e.cause(), target) || errors.Is(e.detail, target)
}

func (e *ServerError) cause() error {
	switch e.Code {
	case protocol.RespTopicNotExist:
		return ErrNoTopic
	case protocol.RespSubscriptionGroupNotExist:
		return ErrNoGroup
	case protocol.RespNoMessage: // which is about receipts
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

func serverError(request int32, server string, answer *protocol.Command) error {
	text, _ := answer.Ext.Get(protocol.FieldRetryAfter)
	ms, _ := strconv.ParseInt(string(text), 10, 64) // 0 without the field
	return &ServerError{
		Request: protocol.ReqName(request), Server: server, Code: int(answer.Code), Name: protocol.RespName(answer.Code), Remark: answer.Remark,
		RetryAfter: time.Duration(ms) * time.Millisecond, detail: cluster.Detail(answer),
	}
}

// invalid makes an error that matches [ErrInvalid].
func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrInvalid, fmt.Errorf(format, args...))
}

// tooLarge makes an error that matches [ErrInvalid] and [ErrTooLarge].
func tooLarge(format string, args ...any) error {
	return invalid("%w: %w", ErrTooLarge, fmt.Errorf(format, args...))
}
