package message

import (
	"errors"
	"fmt"
)

var (
	// ErrShort means that the input ends before the encoded value is complete.
	ErrShort = errors.New("bytes end too early")
	// ErrMalformed means that the input is invalid, and that more bytes would not help.
	ErrMalformed = errors.New("malformed bytes")
	// ErrTooLarge means that a size or count exceeds its limit.
	ErrTooLarge = errors.New("over the limit")
	// ErrBadName means that a name is empty, too long or has a forbidden character.
	ErrBadName = errors.New("invalid name")
)

// A FormatError reports which field of an encoded record, batch member or offset ID is invalid. It matches [ErrShort] or [ErrMalformed].
type FormatError struct {
	What   string // what was being decoded: "record", "batch member" or "offset id"
	Field  string // name of the invalid field, e.g. "body length"
	Actual int64  // the value of the invalid field
	Limit  int64  // the bound that Actual violates, or the expected value
	Kind   error  // ErrShort or ErrMalformed
}

// Error names the field, its value and what was expected.
func (e *FormatError) Error() string {
	return fmt.Sprintf("%s: %s is %d, limit %d: %v", e.What, e.Field, e.Actual, e.Limit, e.Kind)
}

// Unwrap returns e.Kind.
func (e *FormatError) Unwrap() error { return e.Kind }

// A LimitError reports a size or count that exceeds its limit. It matches [ErrTooLarge].
type LimitError struct {
	What   string // what is too large, e.g. "properties"
	Actual int    // the size in bytes, or the number of messages if What is "batch members"
	Limit  int
}

// Error describes what is too large, its size and the limit.
func (e *LimitError) Error() string {
	return fmt.Sprintf("%s: %d is over the limit of %d", e.What, e.Actual, e.Limit)
}

// Unwrap returns ErrTooLarge.
func (e *LimitError) Unwrap() error { return ErrTooLarge }

// A NameError tells why a topic or group name is refused. It matches [ErrBadName].
type NameError struct {
	Kind  string // "topic", "group" or "light queue"
	Name  string
	Why   string
	Limit int // the allowed length when the name is too long, else 0
}

// Error describes the name, why it is invalid and, if it is too long, its length and the limit.
func (e *NameError) Error() string {
	if e.Limit > 0 {
		return fmt.Sprintf("%s name %.32q… %s: %d bytes, limit %d", e.Kind, e.Name, e.Why, len(e.Name), e.Limit)
	}
	return fmt.Sprintf("%s name %q %s", e.Kind, e.Name, e.Why)
}

// Unwrap returns ErrBadName.
func (e *NameError) Unwrap() error { return ErrBadName }
