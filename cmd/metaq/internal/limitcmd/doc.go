// Package limitcmd is `metaq limit` and `metaq breaker`: they set rate limits, show who is slowed or held, and steer degradation and breakers.
package limitcmd
