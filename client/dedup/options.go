package dedup

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/metaqio/metaq/client"
)

// Option configures a [Dedup].
type Option func(*options)

type options struct {
	log      *slog.Logger
	key      func(*client.Delivery) string
	lease    time.Duration
	remember int // capacity of the in-memory cache of handled messages
	errs     []error
}

// WithLogger sets the logger. Default: slog.Default().
func WithLogger(log *slog.Logger) Option { return func(o *options) { o.log = log } }

// By makes a [Dedup] detect duplicates within a topic by a business key, such as a payment number, instead of the message ID. A message
// whose key is "" is not deduplicated.
//
// The key must identify one event. If the events "created" and "paid" share their order number, the second is dropped as a duplicate, so
// add the message's tag to such a key. If a handler postpones a message by sending a delayed copy to the same topic, the copy is dropped
// too; return [client.Later] instead.
func By(key func(m *client.Delivery) string) Option { return func(o *options) { o.key = key } }

// Lease sets how long a message stays locked after the process that worked on it has died. The lease is renewed while the handler runs.
// Default: 30 s.
func Lease(d time.Duration) Option { return func(o *options) { o.lease = d } }

// Remember sets how many handled messages are cached in memory, to save queries to the store. Default: 100,000, which take about 15 MiB.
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
