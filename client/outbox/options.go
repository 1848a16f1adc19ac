package outbox

import (
	"errors"
	"fmt"
	"log/slog"
	"time"
)

// Option is a setting of an [Outbox].
type Option func(*options)

type options struct {
	log      *slog.Logger
	every    time.Duration
	batch    int
	parallel int
	lease    time.Duration
	rest     time.Duration
	errs     []error
}

// WithLogger has the outbox log there. Default: slog.Default().
func WithLogger(log *slog.Logger) Option { return func(o *options) { o.log = log } }

// Every is how often it looks for messages that others have put into the store: default 1 s. [Outbox.Wake] has it look at once.
func Every(d time.Duration) Option {
	return func(o *options) { o.positive("Every", int64(d)); o.every = d }
}

// Batch is how many messages are taken out of the store at a time: default 256. After a crash so many may be sent again.
func Batch(n int) Option { return func(o *options) { o.positive("Batch", int64(n)); o.batch = n } }

// Parallel is how many messages of a batch are under way at a time for each topic: default 64. Those that have to stay in order never are.
func Parallel(n int) Option {
	return func(o *options) { o.positive("Parallel", int64(n)); o.parallel = n }
}

// Lease is how long what a process has taken is closed to others, should it die: default 30 s, at least 10 ms. It has to be longer than a send takes.
func Lease(d time.Duration) Option {
	return func(o *options) { o.lease = d }
}

// Rest is how long it waits, at most, before it tries again what has failed: default 10 s. It begins with a tenth of a second.
func Rest(d time.Duration) Option {
	return func(o *options) { o.positive("Rest", int64(d)); o.rest = d }
}

func (o *options) positive(name string, n int64) {
	if n <= 0 {
		o.errs = append(o.errs, fmt.Errorf("option %s has to be more than 0", name))
	}
}

func newOptions(opts []Option) (options, error) {
	o := options{log: slog.Default(), every: time.Second, batch: 256, parallel: 64, lease: 30 * time.Second, rest: 10 * time.Second}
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
