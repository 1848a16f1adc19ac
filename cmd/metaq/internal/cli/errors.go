package cli

import "fmt"

// A UsageError is a mistake in the command line.
type UsageError struct{ err error }

func (e *UsageError) Error() string { return e.err.Error() }
func (e *UsageError) Unwrap() error { return e.err }

// Usagef returns a UsageError, which ends the program with exit code 2.
func Usagef(format string, args ...any) error { return &UsageError{fmt.Errorf(format, args...)} }

// A ReportedError ends a command with exit code 1 when the command has already printed the reason.
type ReportedError struct{ What string }

func (e *ReportedError) Error() string { return e.What }

// A FormError reports an unknown command or flag, or wrong arguments. The correct usage is printed with the error.
type FormError struct{ error }

func (e *FormError) Unwrap() error { return e.error }

// NewFormError returns a UsageError with a FormError.
func NewFormError(err error) error { return &UsageError{&FormError{err}} }
