package outbox

import (
	"errors"
	"fmt"
	"log/slog"
	"time"
)

// Option configures an [Outbox].
type Option func(*options)

type options struct {
	log          *slog.Logger
	pollInterval time.Duration
	batch        int
	parallel     int
	lease        time.Duration
	maxBackoff   time.Duration
	errs         []error
}

// WithLogger sets the logger. Default: slog.Default().
func WithLogger(log *slog.Logger) Option { return func(o *options) { o.log = log } }

// Every sets how often the outbox polls the store for new messages. [Outbox.Wake] triggers a poll at once. Default: 1 s.
func Every(d time.Duration) Option {
	return func(o *options) { o.requirePositive("Every", int64(d)); o.pollInterval = d }
}

// Batch sets how many messages are taken from the store at a time. Up to that many may be sent again after a crash. Default: 256.
func Batch(n int) Option {
	return func(o *options) { o.requirePositive("Batch", int64(n)); o.batch = n }
}

// Parallel sets how many messages of a batch are sent concurrently to each topic. Messages that must stay in order are never sent
// concurrently. Default: 64.
func Parallel(n int) Option {
	return func(o *options) { o.requirePositive("Parallel", int64(n)); o.parallel = n }
}

// Lease sets how long a process has exclusive use of the messages that it has read from the store for sending. If the process dies, others
// can send the messages after this time. It must be at least 10 ms, and longer than a send takes. Default: 30 s.
func Lease(d time.Duration) Option {
	return func(o *options) { o.lease = d }
}

// Rest sets the longest backoff before a failed send is retried. The backoff starts at 100 ms. Default: 10 s.
func Rest(d time.Duration) Option {
	return func(o *options) { o.requirePositive("Rest", int64(d)); o.maxBackoff = d }
}

func (o *options) requirePositive(name string, n int64) {
	if n <= 0 {
		o.errs = append(o.errs, fmt.Errorf("option %s has to be more than 0", name))
	}
}

func newOptions(opts []Option) (options, error) {
	o := options{log: slog.Default(), pollInterval: time.Second, batch: 256, parallel: 64, lease: 30 * time.Second, maxBackoff: 10 * time.Second}
	for _, set := range opts {
		set(&o)
	}
	if o.log == nil {
		o.log = slog.New(slog.DiscardHandler)
	}
	if o.lease < 10*time.Millisecond {
		o.errs = append(o.errs, fmt.Errorf("option Lease: %v is less than 10 ms, and would be over before anything is sent", o.lease))
	}
	return o, errors.Join(o.errs...)
}
