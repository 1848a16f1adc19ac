package auditcopy

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/base/period"
)

const (
	maxWaiting = 4096 // events for one destination
	maxBatch   = 32
	retryPause = time.Second
	lastTry    = time.Second // for the events that wait at a stop
)

// Event is an event of the audit trail.
type Event struct {
	ID   string
	JSON []byte
}

// Write stores events at a destination.
type Write func(context.Context, []Event) error

type destination struct {
	setting string
	write   Write
	waiting chan Event
}

// Copier is safe for concurrent use. The zero value copies nothing.
type Copier struct {
	// Lost counts the events that a destination has not got.
	Lost atomic.Int64

	log          *slog.Logger
	destinations []destination
	failure      atomic.Pointer[error]
}

// To adds a destination, which a setting names. It has to be called before the other methods.
func (c *Copier) To(setting string, write Write, log *slog.Logger) {
	c.log, c.destinations = log, append(c.destinations, destination{setting, write, make(chan Event, maxWaiting)})
}

// Add queues an event for all destinations. It does not block.
func (c *Copier) Add(id string, text []byte) {
	for _, d := range c.destinations {
		select {
		case d.waiting <- Event{id, text}:
		default:
			c.lose(d, Event{id, text})
		}
	}
}

func (c *Copier) lose(d destination, events ...Event) {
	for _, e := range events {
		c.Lost.Add(1)
		c.log.Warn("an event of the audit trail is not copied", "setting", d.setting, "event", string(e.JSON))
	}
}

// Failure returns why a destination takes no events at the moment, or nil.
func (c *Copier) Failure() error {
	if err := c.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// Run copies until ctx ends.
func (c *Copier) Run(ctx context.Context) error {
	var tasks panics.Tasks
	for _, d := range c.destinations {
		tasks.Go(c.log, func() { c.serve(ctx, d) })
	}
	<-ctx.Done()
	tasks.Wait()
	return nil
}

func (c *Copier) serve(ctx context.Context, d destination) {
	var batch []Event
	for ctx.Err() == nil {
		select {
		case e := <-d.waiting:
			batch = d.fill([]Event{e})
			if c.writeWithRetries(ctx, d, batch) {
				batch = nil
			}
		case <-ctx.Done():
		}
	}
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastTry)
	defer cancel()
	for batch = d.fill(batch); len(batch) > 0; batch = d.fill(nil) {
		if d.write(last, batch) != nil {
			c.lose(d, batch...)
		}
	}
}

// fill adds waiting events to a batch.
func (d destination) fill(batch []Event) []Event {
	for len(batch) < maxBatch && len(d.waiting) > 0 {
		batch = append(batch, <-d.waiting)
	}
	return batch
}

// writeWithRetries reports whether the events were stored before ctx ended.
func (c *Copier) writeWithRetries(ctx context.Context, d destination, batch []Event) bool {
	var failure *error
	defer func() { c.failure.CompareAndSwap(failure, nil) }()
	for err := d.write(ctx, batch); err != nil; err = d.write(ctx, batch) {
		if failure == nil && ctx.Err() == nil {
			c.log.Warn("events of the audit trail are not copied yet; that is tried again", "setting", d.setting, "error", err)
		}
		failure = new(fmt.Errorf("%s: %w", d.setting, err))
		c.failure.Store(failure)
		if !period.Sleep(ctx, retryPause) {
			return false
		}
	}
	return true
}

// File appends a line for each event. It opens the file each time, so that a rotation needs no signal.
func File(path string) Write {
	return func(_ context.Context, events []Event) error {
		var lines []byte
		for _, e := range events {
			lines = append(append(lines, e.JSON...), '\n')
		}
		f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o640)
		if err != nil {
			return err
		}
		written, err := f.Write(lines)
		if err != nil && written > 0 {
			err = errors.Join(err, cutOff(f, written))
		}
		return errors.Join(err, f.Close())
	}
}

// cutOff removes what a failed write has appended, because the next write would continue its last line.
func cutOff(f *os.File, written int) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	return f.Truncate(info.Size() - int64(written))
}
