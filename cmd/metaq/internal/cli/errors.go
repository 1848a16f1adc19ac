package cli

import "fmt"

// A UsageError is a mistake in the command line.
type UsageError struct{ err error }

func (e *UsageError) Error() string { return e.err.Error() }
func (e *UsageError) Unwrap() error { return e.err }

// Usagef returns a UsageError, which ends the program with exit code 2.
func Usagef(format string, args ...any) error { return &UsageError{fmt.Errorf(format, args...)} }

// A ReportedError ends a command with exit code 1 after it has printed why.
type ReportedError struct{ What string }

func (e *ReportedError) Error() string { return e.What }
