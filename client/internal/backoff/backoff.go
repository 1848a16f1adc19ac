package backoff

import (
	"math/rand/v2"
	"time"
)

// The pause after a failure doubles from First to Max.
const (
	First = 50 * time.Millisecond
	Max   = 3 * time.Second
)

// Idle is the minimum interval between requests for messages after an empty response. It matters if a server does not long-poll.
const Idle = 20 * time.Millisecond

// Next returns the pause after the given one: twice as long, up to Max.
func Next(pause time.Duration) time.Duration { return min(2*pause, Max) }

// Jitter returns a random time between half of a pause and all of it, so that clients do not all come back at once.
func Jitter(pause time.Duration) time.Duration { return pause/2 + rand.N(pause/2) }
