package client

import (
	"errors"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/internal/protocol"
)

// What can go wrong. Errors of this package wrap one of these, or the context's error, or an error of a server ([ServerError]).
var (
	// ErrClosed says that the client, producer or consumer is closed.
	ErrClosed = cluster.ErrClosed
	// ErrInvalid says that a message or an option is not valid. Nothing was sent.
	ErrInvalid = errors.New("invalid")
	// ErrNoServer says that no name server answered.
	ErrNoServer = cluster.ErrNoServer
	// ErrNoTopic says that the topic does not exist, and that the servers do not make it by themselves.
	ErrNoTopic = cluster.ErrNoTopic
	// ErrNoQueue says that the topic has no queue that may be used so: no permission, or no broker with it is registered.
	ErrNoQueue = errors.New("topic has no usable queue")
	// ErrFull says that too much is under way (option [MaxInFlight]), and that the producer was told not to wait.
	ErrFull = errors.New("too many messages under way")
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
}

// Error names the code, the remark, and who said it.
func (e *ServerError) Error() string {
	return fmt.Sprintf("%s answers %s with %s (%d): %s", e.Server, e.Request, e.Name, e.Code, e.Remark)
}

// Is makes TOPIC_NOT_EXIST match [ErrNoTopic], and NO_MESSAGE, which is about receipts, [ErrExpired].
func (e *ServerError) Is(target error) bool {
	return target == ErrNoTopic && int32(e.Code) == protocol.RespTopicNotExist || target == ErrExpired && int32(e.Code) == protocol.RespNoMessage
}

func serverError(request int32, server string, answer *protocol.Command) error {
	return &ServerError{
		Request: protocol.ReqName(request), Server: server, Code: int(answer.Code), Name: protocol.RespName(answer.Code), Remark: answer.Remark,
	}
}

// answered tells whether err is a server's answer with one of the codes.
func answered(err error, codes ...int32) bool {
	e, ok := errors.AsType[*ServerError](err)
	return ok && slices.Contains(codes, int32(e.Code))
}

// invalid makes an error that matches [ErrInvalid].
func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrInvalid, fmt.Errorf(format, args...))
}
