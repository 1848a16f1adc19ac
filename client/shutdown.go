package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/metaqio/metaq/client/internal/stacktag"
)

// Shutdown is [Client.Close] with a deadline. If ctx ends first, consumers and producers abort as in their own Shutdown methods, the
// connections are closed, and the context's error is returned within about 200 ms. Running handlers and callbacks are not waited for.
func (c *Client) Shutdown(ctx context.Context) error {
	return c.shutdownAsyncIfInHandler(ctx, c.allMembers(), c.Close, c.abort, c.routes.Close)
}

// Shutdown is [Producer.Close] with a deadline. If ctx ends first, its error is returned within about 100 ms, and no send is retried: sends
// that fail get [ErrClosed]. Call Close to wait for their callbacks.
func (p *Producer) Shutdown(ctx context.Context) error {
	return shutdown(ctx, func() error { p.Close(); return nil }, p.abort)
}

// Shutdown is [Consumer.Close] with a deadline. If ctx ends before the [Grace] period, the handlers' contexts are canceled, finished
// messages are committed, and the context's error is returned within about 100 ms. Call Close to wait for a commit that takes longer.
func (k *Consumer) Shutdown(ctx context.Context) error {
	return k.m.c.shutdownAsyncIfInHandler(ctx, []*groupMember{k.m}, k.Close, k.m.abort)
}

// Shutdown is [Puller.Close], but waits for the servers only until ctx ends.
func (p *Puller) Shutdown(ctx context.Context) error { return shutdown(ctx, p.Close, p.m.abort) }

// Shutdown is [Receiver.Close], but waits for the servers only until ctx ends.
func (r *Receiver) Shutdown(ctx context.Context) error { return shutdown(ctx, r.Close, r.m.abort) }

// closeAsyncIfInHandler reports whether the caller is a message handler of one of the members. If so, it stops the members from starting
// new handlers, and calls finish on a new goroutine, because finish waits for the calling handler to return.
func (c *Client) closeAsyncIfInHandler(finish func() error, members ...*groupMember) bool {
	tag := stacktag.Current()
	if !slices.ContainsFunc(members, func(m *groupMember) bool { return m.tag == tag }) {
		return false
	}
	for _, m := range members {
		m.stopped.Store(true)
	}
	go func() {
		if err := finish(); err != nil {
			c.o.log.Warn("closing from a handler has failed; uncommitted messages come again", "error", err)
		}
	}()
	return true
}

// shutdownAsyncIfInHandler is like shutdown, but is safe to call from a message handler of one of the members. In that case it returns nil
// at once, and shuts down in the background. The background work keeps the deadline of ctx but ignores its cancellation, because a handler
// often cancels ctx when it returns.
func (c *Client) shutdownAsyncIfInHandler(ctx context.Context, members []*groupMember, closeGracefully func() error, abortSteps ...func()) error {
	if c.closeAsyncIfInHandler(func() error {
		deadline, ok := ctx.Deadline()
		if !ok {
			return closeGracefully()
		}
		ctx, cancel := context.WithDeadline(context.WithoutCancel(ctx), deadline)
		defer cancel()
		return shutdown(ctx, closeGracefully, abortSteps...)
	}, members...) {
		return nil
	}
	return shutdown(ctx, closeGracefully, abortSteps...)
}

// waitAfterAbortStep is how long the function shutdown waits for closing to complete after each of its abortSteps. The wait lets final
// commits and callbacks finish, since the process may exit as soon as shutdown returns.
const waitAfterAbortStep = 100 * time.Millisecond

// shutdown calls closeGracefully and waits for it. If ctx ends first, shutdown calls abortSteps one by one, from the mildest to the most
// forceful, until closeGracefully returns.
func shutdown(ctx context.Context, closeGracefully func() error, abortSteps ...func()) error {
	done := make(chan error, 1)
	go func() { done <- closeGracefully() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
	}
	ctxErr := fmt.Errorf("shut down: %w", ctx.Err())
	for _, abortStep := range abortSteps {
		abortStep()
		select {
		case err := <-done:
			return errors.Join(ctxErr, err)
		case <-time.After(waitAfterAbortStep):
		}
	}
	return ctxErr
}
