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

// Idle is the time in which a request for messages is not repeated after an empty answer. It matters where a server does not hold requests.
const Idle = 20 * time.Millisecond

// Next is the pause that follows another.
func Next(pause time.Duration) time.Duration { return min(2*pause, Max) }

// Jitter returns a random time between half of a pause and all of it, so that clients do not all come back at once.
func Jitter(pause time.Duration) time.Duration { return pause/2 + rand.N(pause/2) }
