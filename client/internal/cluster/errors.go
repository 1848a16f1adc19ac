package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// Package client re-exports and documents these errors.
var (
	ErrClosed      = errors.New("closed")
	ErrNoServer    = errors.New("no name server answers")
	ErrUnavailable = errors.New("server is unavailable")
	ErrNoQueue     = errors.New("topic has no usable queue")
	ErrNoTopic     = errors.New("topic does not exist")
	ErrRefused     = errors.New("refused by the server")
)

// Errors for the detail that a refusal can have besides its code: see protocol.FieldDetail.
var (
	ErrLeaderless = errors.New("the node reaches no leader")
	ErrStopping   = errors.New("the broker stops")
	ErrRecalled   = errors.New("recalled before")
	ErrOutOfOrder = errors.New("an earlier message was refused")
)

var details = map[string]error{
	protocol.DetailNoLeader: ErrLeaderless, protocol.DetailStopping: ErrStopping, protocol.DetailRecalled: ErrRecalled, protocol.DetailOutOfOrder: ErrOutOfOrder,
}

// Detail returns the error for a response's detail field, or nil.
func Detail(answer *protocol.Command) error { return details[answer.Detail()] }

var errClosed = fmt.Errorf("client: %w", ErrClosed)

// Unanswered wraps a connection error so that it matches [ErrUnavailable], unless err is nil or the caller has canceled.
func Unanswered(err error) error {
	if err == nil || errors.Is(err, context.Canceled) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrUnavailable, err)
}

// Code is a response code. A refusal matches its code by errors.Is.
type Code int32

func (c Code) Error() string { return protocol.RespName(int32(c)) }

// Answered reports whether err is a server's answer with one of the codes.
func Answered(err error, codes ...int32) bool {
	return err != nil && slices.ContainsFunc(codes, func(code int32) bool { return errors.Is(err, Code(code)) })
}

// MayBeStored reports whether a request that was sent may have been executed despite its error. Some refusals come after the write.
func MayBeStored(err error) bool {
	return !errors.Is(err, ErrRefused) || Answered(err, protocol.RespSystemError) || errors.Is(err, ErrStopping)
}

// later are the answers of a server that may be others soon.
var later = []int32{
	protocol.RespServiceNotAvailable, protocol.RespSystemError, protocol.RespSystemBusy, protocol.RespFlowControl, protocol.RespGoAway,
	protocol.RespNotLeaderForQueue, protocol.RespSlaveNotAvailable, protocol.RespPollingFull,
}

// Transient reports whether a retry may succeed.
func Transient(err error) bool { return !errors.Is(err, ErrRefused) || Answered(err, later...) }
