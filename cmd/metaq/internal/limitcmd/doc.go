// Package limitcmd implements `metaq limit` and `metaq breaker`. The commands set rate limits, show which clients are delayed or blocked,
// and control load shedding (degradation levels) and circuit breakers.
package limitcmd
