package frame

import (
	"errors"
	"fmt"
)

var (
	// ErrMalformed is the cause of the errors for input that breaks the rules of STOMP.
	ErrMalformed = errors.New("malformed frame")
	// ErrTooLarge is the cause of the errors for a frame that exceeds its [Limits].
	ErrTooLarge = errors.New("frame too large")
	// ErrVersion means that a client accepts none of the [Supported] versions.
	ErrVersion = errors.New("no common version of STOMP")
)

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrMalformed, fmt.Sprintf(format, args...))
}
