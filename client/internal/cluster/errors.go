package cluster

import (
	"context"
	"errors"
	"fmt"
)

// Package client exports these, and tells what they mean.
var (
	ErrClosed      = errors.New("closed")
	ErrNoServer    = errors.New("no name server answers")
	ErrUnavailable = errors.New("server is unavailable")
	ErrNoQueue     = errors.New("topic has no usable queue")
	ErrNoTopic     = errors.New("topic does not exist")
)

var errClosed = fmt.Errorf("client: %w", ErrClosed)

// Unanswered makes the error of a connection match [ErrUnavailable], unless it is nil or the caller has given up.
func Unanswered(err error) error {
	if err == nil || errors.Is(err, context.Canceled) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrUnavailable, err)
}
