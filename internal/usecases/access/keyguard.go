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

// KeyGuard checks secrets that are sent as they are, and limits guessing.
//
// Only a secret that is new from its network counts as a guess, because repeating one reveals nothing. So a client with an outdated secret
// cannot lock out its neighbours, and a secret that has worked from a network is never held back there. No limit applies to a user as a whole.
type KeyGuard struct {
	// Check is [broker.Broker.AuthenticateSecret].
	Check func(c *broker.Caller, user, secret string) error

	mu           sync.Mutex
	guesses      guesses
	right, wrong attemptSet // apart, so that wrong secrets do not displace right ones
}

// attemptSet holds digests of network, user and secret.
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

// Authenticate makes a new caller the user who has a key with the secret. The reason of an error is Unauthenticated, or Throttled after too many.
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
