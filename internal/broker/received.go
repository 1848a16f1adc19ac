package broker

import "github.com/metaqio/metaq/internal/broker/support/refusal"

// Limit returns the refusal of a receive that a limit has left without messages, or nil.
func (got *Received) Limit(group string, conf *Config) error {
	switch {
	case len(got.Messages) > 0:
	case got.Crowded:
		return refusal.New(refusal.Busy, "too many requests wait for messages, the limit is %d (max-waiters)", conf.MaxWaiters)
	case got.Full:
		return refusal.New(refusal.Busy, "group %s has too many unacknowledged messages of a queue, the limit is %d (max-popped)", group, conf.MaxPopped)
	}
	return nil
}
