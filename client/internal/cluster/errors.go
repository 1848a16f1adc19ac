package cluster

import (
	"context"
	"errors"
	"fmt"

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
