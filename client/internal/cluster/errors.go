package cluster

import (
	"errors"
	"fmt"
)

// Package client exports these, and tells what they mean.
var (
	ErrClosed   = errors.New("closed")
	ErrNoServer = errors.New("no name server answers")
	ErrNoTopic  = errors.New("topic does not exist")
)

var errClosed = fmt.Errorf("client: %w", ErrClosed)
