package client

import (
	"context"
	"errors"
	"fmt"
)

// Flush sends the messages that are waiting because of [Linger]. It then waits until all earlier [Producer.SendAsync] calls have completed
// and their callbacks have returned, so a callback must not call Flush. When Flush returns, brokers that are still connected have also read
// the messages of earlier [Producer.SendOneWay] calls. Later sends are neither blocked nor waited for.
//
// Flush returns the context's error if ctx ends. It also returns the first error, since the previous Flush, of a SendAsync call that had no
// callback.
func (p *Producer) Flush(ctx context.Context) error {
	cohorts := p.gate.Seal()
	if p.linger != nil {
		p.linger.Flush()
	}
	for _, c := range cohorts {
		select {
		case <-c.Done():
		case <-ctx.Done():
			return fmt.Errorf("flush: %w", ctx.Err())
		}
	}
	var errs []error
	for _, b := range p.c.routes.All() {
		if k := b.Conn(); k != nil && p.usedOneWay.Load() {
			errs = append(errs, p.c.links.Ping(ctx, k))
		}
	}
	if err := p.unreportedErr.Swap(nil); err != nil {
		errs = append(errs, *err)
	}
	return errors.Join(errs...)
}
