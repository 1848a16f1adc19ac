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

// cost has the Argon2id parameters for new password hashes: 19 MiB and two passes. Each hash stores its own parameters.
var cost = argon2id.Params{Memory: 19 << 10, Iterations: 2, Parallelism: 1, SaltLength: 16, KeyLength: 32}

// hasher hashes passwords, and bounds the memory and time that hashing takes.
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

// choose hashes a new password. If password is empty, it generates one.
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

// matches reports whether a password matches a hash. An empty hash takes just as long, so that timing does not reveal which users exist.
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
