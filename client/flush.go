package client

import (
	"context"
	"errors"
	"fmt"
)

// Flush sends what lingers, and waits until the messages given to [Producer.SendAsync] before have their outcome and their callbacks have returned: so
// these must not call it. Brokers that are still connected have read the one-way messages then. Later sends are neither held up nor waited for.
//
// Errors: the context's, and the first failure of a message without a callback since the last Flush.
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
		if k := b.Conn(); k != nil && p.oneWay.Load() {
			errs = append(errs, p.c.links.Ping(ctx, k))
		}
	}
	if err := p.unheard.Swap(nil); err != nil {
		errs = append(errs, *err)
	}
	return errors.Join(errs...)
}
