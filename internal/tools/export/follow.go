package export

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/base/bucket"
)

const (
	heartbeatPeriod = 30 * time.Second
	retryPause      = 10 * time.Second
)

// Follow runs a pass at each multiple of an interval, until ctx ends or Until is reached. It stops at an error in the first pass, which
// suggests a wrong setup, at a changed topic ID, and at expired keys. After other errors it warns and repeats the pass.
func (e *Exporter) Follow(ctx context.Context, interval time.Duration) error {
	for first := true; ; first = false {
		last := !e.Until.IsZero() && e.Now().After(e.Until.Add(e.Grace))
		err := e.Pass(ctx)
		now := e.Now()
		pause := now.Truncate(interval).Add(interval).Sub(now)
		switch {
		case ctx.Err() != nil:
			return nil
		case err == nil && last, err != nil && first, errors.Is(err, errRemade):
			return err
		case errors.Is(err, bucket.ErrExpired):
			return fmt.Errorf("%w; start the export with new keys, or add ?keys=role to the address to have those of a role renewed", err)
		case err != nil:
			pause = min(pause, retryPause)
			e.warn("%v; the export tries again in %v", err, pause.Round(time.Second))
		}
		leave := func() {}
		if route, err := e.client.Route(ctx, e.Topic); err == nil && pause > heartbeatPeriod { // the next pass reports an error
			leave = e.join(ctx, route)
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
		leave()
	}
}

// join sends the group's heartbeats until stop is called. Without a member, the group would raise the alarm no-consumer.
func (e *Exporter) join(ctx context.Context, route admin.Route) (stop func()) {
	host, _ := os.Hostname() // the process id alone will do
	id := fmt.Sprintf("%s@export-%d", host, os.Getpid())
	ctx, cancel := context.WithCancel(ctx)
	beat := func() {
		if err := e.client.Heartbeat(ctx, route, e.Group, id); err != nil && ctx.Err() == nil {
			e.warn("heartbeat of group %s: %v", e.Group, err)
		}
	}
	beat()
	var running sync.WaitGroup
	running.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(heartbeatPeriod):
				beat()
			}
		}
	})
	return func() { cancel(); running.Wait() }
}
