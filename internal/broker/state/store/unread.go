package store

import (
	"errors"
	"time"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// A disk that fails to read a record may read it the next time. So the message stays where it is and is tried again, after a second first and each minute
// at last, while others go on. Only a record that is damaged, or that retention has taken, is given up.

// lastPause is the longest time between two tries.
const lastPause = time.Minute

// WhereToLook tells an operator what to do about damage.
const WhereToLook = "metaq doctor"

// Backoff are messages that could not be read, or not be stored elsewhere. It belongs to one goroutine.
type Backoff map[message.Position]*try

// try is when a message is tried again: at a time of the broker's clock, which may stand still, or when so much has really passed.
type try struct {
	at    int64 // ms
	again time.Time
	pause time.Duration
}

// Waits says whether a message is not to be tried yet.
func (u Backoff) Waits(at message.Position, now int64) bool {
	t := u[at]
	return t != nil && now < t.at && time.Now().Before(t.again)
}

// Failed says that a try has failed, and returns after what time there is another one.
func (u Backoff) Failed(at message.Position, now int64) time.Duration {
	t := u[at]
	if t == nil {
		t = &try{pause: time.Second / 2}
		u[at] = t
	}
	t.pause = min(2*t.pause, lastPause)
	t.at, t.again = now+t.pause.Milliseconds(), time.Now().Add(t.pause)
	return t.pause
}

// Tidy forgets messages that nobody has tried again for a while: they are not there any more.
func (u Backoff) Tidy() {
	for at, t := range u {
		if time.Since(t.again) > lastPause {
			delete(u, at)
		}
	}
}

// Whole reads a record of which a copy is made: a body that the disk has damaged must not become a message that looks whole.
func (s *Store) Whole(e queue.Entry) (message.Record, error) {
	r, err := s.Record(e)
	if err == nil {
		err = r.CheckBody()
	}
	return r, err
}

// IsGone says whether the error of a read means that there is no use in another one.
func IsGone(err error) bool {
	return errors.Is(err, commitlog.ErrDamaged) || errors.Is(err, commitlog.ErrDropped) || errors.Is(err, message.ErrMalformed) || errors.Is(err, message.ErrShort)
}

// notRead is what a client is told whose request names the position of a record that could not be read.
func notRead(at message.Position, err error) error {
	if IsGone(err) || errors.Is(err, commitlog.ErrBeyondTail) {
		return refusal.New(refusal.NoMessage, "can not find message by the offset, %d", at)
	}
	if known, ok := errors.AsType[*refusal.Error](err); ok { // of the archive
		return known
	}
	return refusal.New(refusal.Unavailable, "the disk of the broker cannot read the message at %d now: it is kept, try again (%v)", at, err)
}

// ConcernsAll says whether an error is the shard's, and not that of one message.
func ConcernsAll(err error) bool {
	for _, of := range []error{shard.ErrStopped, shard.ErrNotLeader, shard.ErrFull, shard.ErrBusy, shard.ErrLost, commitlog.ErrClosed} {
		if errors.Is(err, of) {
			return true
		}
	}
	return false
}
