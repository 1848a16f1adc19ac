package access

import (
	"context"
	"crypto/rand"
	"sync/atomic"
	"unicode/utf8"

	"github.com/alexedwards/argon2id"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

const (
	minPassword = 12   // characters
	maxPassword = 1024 // bytes

	parallelHashes = 1 // so that sign-ins never take more than one core from messages
	waitingHashes  = 64
)

// cost is that of new hashes: 19 MiB and two passes. Each hash names its own.
var cost = argon2id.Params{Memory: 19 << 10, Iterations: 2, Parallelism: 1, SaltLength: 16, KeyLength: 32}

// hasher bounds the memory and the time that passwords take.
type hasher struct {
	slots   chan struct{}
	waiting atomic.Int32
}

func (h *hasher) run(ctx context.Context, f func() error) error {
	defer h.waiting.Add(-1)
	if h.waiting.Add(1) > waitingHashes {
		return refusal.New(refusal.Throttled, "%d passwords are waiting to be checked, which is the limit: try again in a moment", waitingHashes)
	}
	select {
	case h.slots <- struct{}{}:
		defer func() { <-h.slots }()
		return f()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// choose hashes a new password, or one that it generates if that is empty.
func (h *hasher) choose(ctx context.Context, password string) (generated, hash string, err error) {
	if password == "" {
		generated = rand.Text()
		password = generated
	}
	if utf8.RuneCountInString(password) < minPassword || len(password) > maxPassword {
		return "", "", invalid("a password has at least %d characters and at most %d bytes", minPassword, maxPassword)
	}
	err = h.run(ctx, func() (err error) {
		hash, err = argon2id.CreateHash(password, &cost)
		return err
	})
	return generated, hash, err
}

// matches compares a password with a hash. Without one it takes just as long, so that the time does not tell which users exist.
func (h *hasher) matches(ctx context.Context, password, hash string) (ok bool, err error) {
	err = h.run(ctx, func() (err error) {
		if hash == "" {
			_, err = argon2id.CreateHash(password, &cost)
		} else {
			ok, err = argon2id.ComparePasswordAndHash(password, hash)
		}
		return err
	})
	return ok, err
}
