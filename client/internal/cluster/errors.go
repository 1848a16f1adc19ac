package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// Package client exports these, and tells what they mean.
var (
	ErrClosed      = errors.New("closed")
	ErrNoServer    = errors.New("no name server answers")
	ErrUnavailable = errors.New("server is unavailable")
	ErrNoQueue     = errors.New("topic has no usable queue")
	ErrNoTopic     = errors.New("topic does not exist")
	ErrRefused     = errors.New("refused by the server")
)

// What a refusal says beyond its code: see protocol.FieldDetail.
var (
	ErrLeaderless = errors.New("the node reaches no leader")
	ErrStopping   = errors.New("the broker stops")
	ErrRecalled   = errors.New("recalled before")
)

var details = map[string]error{protocol.DetailNoLeader: ErrLeaderless, protocol.DetailStopping: ErrStopping, protocol.DetailRecalled: ErrRecalled}

// Detail is one of these errors, or nil.
func Detail(answer *protocol.Command) error { return details[answer.Detail()] }

var errClosed = fmt.Errorf("client: %w", ErrClosed)

// Unanswered makes the error of a connection match [ErrUnavailable], unless it is nil or the caller has given up.
func Unanswered(err error) error {
	if err == nil || errors.Is(err, context.Canceled) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrUnavailable, err)
}

// Code is a response code. A refusal matches its code by errors.Is.
type Code int32

func (c Code) Error() string { return protocol.RespName(int32(c)) }

// Answered tells whether err is a server's answer with one of the codes.
func Answered(err error, codes ...int32) bool {
	return err != nil && slices.ContainsFunc(codes, func(code int32) bool { return errors.Is(err, Code(code)) })
}

// MayBeStored tells whether a request that has left may have been carried out in spite of its error: some refusals come after the write.
func MayBeStored(err error) bool {
	return !errors.Is(err, ErrRefused) || Answered(err, protocol.RespSystemError) || errors.Is(err, ErrStopping)
}

// later are the answers of a server that may be others soon.
var later = []int32{
	protocol.RespServiceNotAvailable, protocol.RespSystemError, protocol.RespSystemBusy, protocol.RespFlowControl, protocol.RespGoAway,
	protocol.RespNotLeaderForQueue, protocol.RespSlaveNotAvailable, protocol.RespPollingFull,
}

// Transient tells whether what went wrong may go well soon.
func Transient(err error) bool { return !errors.Is(err, ErrRefused) || Answered(err, later...) }
