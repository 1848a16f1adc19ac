package commitlog

import (
	"errors"
	"fmt"
	"slices"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/message"
)

var (
	// ErrFull means that the disk takes no writes at the moment: it is full or read-only, or the process has too many files open. The text
	// around it names the cause. Nothing of the log is lost: the frames that wait can be written again later or be dropped with
	// [Log.Rollback].
	ErrFull = errors.New("the log cannot be written now")

	// ErrFailed means that the log failed for good, because a write or a sync did. Every error of this kind is a [*FailedError].
	ErrFailed = errors.New("log failed")

	// ErrTooLarge means that a frame is larger than a segment or a quarter of the ring. The text around it names size and limit.
	ErrTooLarge = errors.New("frame is too large")

	// ErrUnwritten means that half a ring of sealed frames waits to be written: call [Log.Write] first.
	ErrUnwritten = errors.New("too many bytes wait to be written")

	// ErrDropped means that a position is below the start of the log: retention removed it.
	ErrDropped = errors.New("position is below the start of the log")

	// ErrBeyondTail means that a range reaches beyond the tail, or that a position is no frame's (or not the tail, for AppendFrame).
	ErrBeyondTail = errors.New("position is beyond the tail of the log")

	// ErrPosition means that a frame of a leader does not fit to the tail of this log.
	ErrPosition = errors.New("frame does not belong at the tail")

	// ErrClosed means that the log was closed.
	ErrClosed = errors.New("log is closed")
)

// FailedError is a fatal error of the log. After a failed write the disk cannot be trusted. After a failed sync the kernel may have dropped
// the unwritten pages, so a second sync would prove nothing. Only a restart, which reads the disk again, can continue.
type FailedError struct {
	Path string // the file or directory
	Op   string // "write", "sync", "create", …
	Err  error
}

func (e *FailedError) Error() string {
	return fmt.Sprintf("log failed: %s %s: %v", e.Op, e.Path, e.Err)
}

// Unwrap makes errors.Is find ErrFailed and the cause.
func (e *FailedError) Unwrap() []error { return []error{ErrFailed, e.Err} }

// CorruptError reports synced bytes at a known position that differ from what was written.
type CorruptError struct {
	File     string           // the segment's path
	Position message.Position // of the frame that is damaged
	Why      string
	Newer    bool // nothing is damaged: a newer program wrote the frame

	state error // in an open log, the result of Log.Suspect
}

// Unwrap makes [AwaitRepairs] wait for the damage of an open log.
func (e *CorruptError) Unwrap() error { return e.state }

func (e *CorruptError) Error() string {
	return fmt.Sprintf("log is damaged: %s at position %d: %s", e.File, e.Position, e.Why)
}

// temporaryErrors leave the disk unchanged, and end when space is freed, files are closed or the disk is mounted for writing.
var temporaryErrors = []error{syscall.ENOSPC, syscall.EDQUOT, syscall.EMFILE, syscall.ENFILE, syscall.EROFS}

// advise says what to do when damage keeps the log from being opened.
func (l *Log) advise(err error) error {
	c, ok := errors.AsType[*CorruptError](err)
	switch {
	case !ok:
		return err
	case c.Newer:
		return fmt.Errorf("%w; nothing was changed: start the program that wrote it", err)
	}
	return fmt.Errorf("%w; nothing was changed: `metaq log repair %s` says what is lost, and saves the rest", err, l.opts.Dir)
}

// isTemporary reports whether a failed operation left the disk unchanged and may succeed later.
func isTemporary(err error) bool {
	f, ok := errors.AsType[*FailedError](err)
	return ok && f.Op != "sync" && isFull(f.Err)
}

// isFull reports whether an error means that the disk takes no writes at the moment.
func isFull(err error) bool {
	return err != nil && (vfs.IsNoSpaceError(err) || slices.ContainsFunc(temporaryErrors, func(e error) bool { return errors.Is(err, e) }))
}

// Temporary reports whether a write, to a log or to another file, may succeed when it is repeated later.
func Temporary(err error) bool {
	return errors.Is(err, ErrFull) || isFull(err) && !errors.Is(err, ErrFailed)
}
