package dedup

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/metaqio/metaq/client"
)

// Option is a setting of a [Dedup].
type Option func(*options)

type options struct {
	log      *slog.Logger
	key      func(*client.Delivery) string
	lease    time.Duration
	remember int
	errs     []error
}

// WithLogger has it log there. Default: slog.Default().
func WithLogger(log *slog.Logger) Option { return func(o *options) { o.log = log } }

// By tells the messages of a topic apart by something else than their ID, say by the number of a payment. A message without it ("") is not looked after.
//
// The key has to name one event. If the events "created" and "paid" share the number of their order, the second one is dropped as a duplicate:
// add the tag to such a key. A delayed copy that a handler sends to its own topic is dropped too, so return [client.Later] instead.
func By(key func(m *client.Delivery) string) Option { return func(o *options) { o.key = key } }

// Lease is how long a message is closed to others after the process that worked on it has died: default 30 s. It is renewed while the handler works.
func Lease(d time.Duration) Option { return func(o *options) { o.lease = d } }

// Remember is how many messages that were handled this process knows by itself, without the store: default 100,000, which take about 15 MiB.
func Remember(n int) Option { return func(o *options) { o.remember = n } }

func newOptions(opts []Option) (options, error) {
	o := options{log: slog.Default(), key: (*client.Delivery).ID, lease: 30 * time.Second, remember: 100_000}
	for _, set := range opts {
		set(&o)
	}
	if o.log == nil {
		o.log = slog.New(slog.DiscardHandler)
	}
	if o.key == nil {
		o.errs = append(o.errs, errors.New("option By: the function is nil"))
	}
	if o.lease < 10*time.Millisecond {
		o.errs = append(o.errs, fmt.Errorf("option Lease: %v is less than 10 ms", o.lease))
	}
	if o.remember < 0 {
		o.errs = append(o.errs, fmt.Errorf("option Remember: %d is less than 0", o.remember))
	}
	return o, errors.Join(o.errs...)
}
