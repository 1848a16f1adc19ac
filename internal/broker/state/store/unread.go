package store

import (
	"errors"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/packed"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// A failed disk read may succeed the next time. So an unreadable message stays in place and is retried, first after a second and finally
// once a minute, while other messages proceed. Only a record that is damaged, or that retention has deleted, is abandoned.

// maxRetryPause is the longest time between two tries.
const maxRetryPause = time.Minute

// DoctorCommand is the command that messages about damaged data recommend to the operator.
const DoctorCommand = "metaq doctor"

// Backoff schedules the retries of messages that could not be read or stored elsewhere. It belongs to one goroutine.
type Backoff map[message.Position]*retrySchedule

// retrySchedule says when to retry a message: at a time on the broker's clock, or after enough real time, because that clock may stand
// still.
type retrySchedule struct {
	at    int64 // ms
	again time.Time
	pause time.Duration
}

// Waits reports whether a message is not to be tried yet.
func (u Backoff) Waits(at message.Position, now int64) bool {
	t := u[at]
	return t != nil && now < t.at && time.Now().Before(t.again)
}

// Failed records a failed attempt, and returns the time until the next attempt.
func (u Backoff) Failed(at message.Position, now int64) time.Duration {
	t := u[at]
	if t == nil {
		t = &retrySchedule{pause: time.Second / 2}
		u[at] = t
	}
	t.pause = min(2*t.pause, maxRetryPause)
	t.at, t.again = now+t.pause.Milliseconds(), time.Now().Add(t.pause)
	return t.pause
}

// Tidy forgets messages that nobody has tried again for a while: they are not there any more.
func (u Backoff) Tidy() {
	for at, t := range u {
		if time.Since(t.again) > maxRetryPause {
			delete(u, at)
		}
	}
}

// VerifiedRecord reads and verifies a record that is about to be copied, so that a damaged body cannot become a message that looks intact.
func (s *Store) VerifiedRecord(e queue.Entry) (message.Record, error) {
	r, err := s.Record(e)
	if err == nil {
		err = r.CheckBody()
	}
	return r, err
}

// IsGone reports whether a read error is permanent, so that a retry is useless.
func IsGone(err error) bool {
	return slices.ContainsFunc([]error{commitlog.ErrDamaged, commitlog.ErrDropped, message.ErrMalformed, message.ErrShort, packed.ErrMalformed},
		func(permanent error) bool { return errors.Is(err, permanent) })
}

// unreadableError returns the error for a client whose request names the position of an unreadable record.
func unreadableError(at message.Position, err error) error {
	if IsGone(err) || errors.Is(err, commitlog.ErrBeyondTail) {
		return refusal.New(refusal.NoMessage, "can not find message by the offset, %d", at)
	}
	if known, ok := errors.AsType[*refusal.Error](err); ok { // of the archive
		return known
	}
	return refusal.New(refusal.Unavailable, "the disk of the broker cannot read the message at %d now: it is kept, try again (%v)", at, err)
}

// AffectsShard reports whether an error affects the whole shard, and not just one message.
func AffectsShard(err error) bool {
	for _, of := range []error{shard.ErrStopped, shard.ErrNotLeader, shard.ErrFull, shard.ErrBusy, shard.ErrLost, commitlog.ErrClosed} {
		if errors.Is(err, of) {
			return true
		}
	}
	return false
}
