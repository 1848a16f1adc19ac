package access

import (
	"crypto/sha256"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// maxRemembered bounds each set of a KeyGuard, and its buckets.
const maxRemembered = 1 << 15

var errTooManyKeys = &refusal.Error{
	Reason: refusal.Throttled, Text: "too many wrong keys from this address", Limit: "5 different secrets for a name, then one a minute; 20 in all, then one in 3 s",
	Next: "Correct the access key and its secret, and try again in a minute.",
}

// KeyGuard verifies access key secrets that are sent unsigned, and rate-limits guessing. A secret counts as a guess only the first time
// that a network sends it, because repeating it reveals nothing. So a client with an outdated secret cannot lock out its neighbours, and a
// secret that has worked from a network is never throttled there. No limit applies to a user as a whole.
type KeyGuard struct {
	// Check is [broker.Broker.AuthenticateSecret].
	Check func(c *broker.Caller, user, secret string) error

	mu           sync.Mutex
	guesses      guessLimiter
	right, wrong attemptSet // separate sets, so that wrong secrets do not evict right ones
}

// attemptSet contains digests of network, user and secret.
type attemptSet map[[sha256.Size]byte]bool

// add drops an arbitrary element if the set is full.
func (s *attemptSet) add(attempt [sha256.Size]byte) {
	if *s == nil {
		*s = attemptSet{}
	}
	if len(*s) >= maxRemembered {
		for other := range *s {
			delete(*s, other)
			break
		}
	}
	(*s)[attempt] = true
}

// Authenticate sets a new caller's identity to the user, if the user has a key with the secret. An error has the reason Unauthenticated, or
// Throttled after too many failures.
func (g *KeyGuard) Authenticate(c *broker.Caller, user, secret string) error {
	user = canonical(user[:min(len(user), 2*maxName)])
	from := networkOf(c.Addr.Addr())
	attempt := sha256.Sum256([]byte(from.String() + " " + user + ":" + secret)) // a name from HTTP has no colon
	g.mu.Lock()
	if g.right[attempt] || g.wrong[attempt] {
		g.mu.Unlock()
		return g.Check(c, user, secret)
	}
	defer g.mu.Unlock()                        // held during the check, so that parallel first requests with one secret count once
	if len(g.guesses.tokens) > maxRemembered { // limits by address do not stop somebody who has that many addresses
		clear(g.guesses.tokens)
	}
	buckets := bucketsFor(":"+user, from, true) // an empty name would be the bucket of the whole network
	if g.guesses.take(time.Now(), buckets) != nil {
		return errTooManyKeys
	}
	if err := g.Check(c, user, secret); err != nil {
		g.wrong.add(attempt)
		return err
	}
	g.guesses.giveBack(time.Now(), buckets)
	g.right.add(attempt)
	return nil
}
