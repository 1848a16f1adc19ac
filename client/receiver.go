package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/client/internal/backoff"
	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/client/internal/retry"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// Receiver is a member of a consumer group that asks for messages when it wants them, and has each of them for a while ([Invisible]): nobody else
// of the group gets it meanwhile. What is acknowledged in that time is done, everything else comes again, also after a crash. Nobody owns a queue,
// so there may be more receivers than queues, and a slow message holds up no other.
//
//	for {
//		ds, err := r.Receive(ctx, 10)
//		…
//		err = r.Ack(ctx, ds...)
//	}
//
// Servers call this popping: ours know it, and Apache RocketMQ's since version 5. A group should either receive or have a [Consumer] or [Puller], not
// both. All methods may be called by any goroutine.
type Receiver struct {
	m       *member
	sources atomic.Pointer[[]*source]
	turn    atomic.Uint32 // the source that is asked first

	mu   sync.Mutex
	out  map[*lease]struct{} // what the application has
	news chan struct{}       // closed and replaced when those who wait should look again
}

// Receiver joins a group. It needs [Subscribe] or [SubscribeSQL]. A group that has not received yet begins with the oldest message of a young
// topic, else with the newest, or where [FromFirst] says.
func (c *Client) Receiver(group string, opts ...ConsumerOption) (*Receiver, error) {
	m, err := c.newMember(group, protocol.ConsumePop, opts)
	if err != nil {
		return nil, err
	}
	r := &Receiver{m: m, out: map[*lease]struct{}{}, news: make(chan struct{})}
	m.owner, m.find = r, r.find
	if err := m.join(); err != nil {
		return nil, err
	}
	m.running.Go(r.keep)
	return r, nil
}

// Receive gives messages, at most n and at most 32, and waits for at least one. What goes wrong meanwhile is tried again until ctx ends; the error tells it then.
// What cannot go well, such as a condition that the server does not understand, ends it at once. It waits as well while the application has as
// many messages as [Buffer] allows, which are neither acknowledged nor put off.
func (r *Receiver) Receive(ctx context.Context, n int) ([]*Delivery, error) {
	if n <= 0 {
		return nil, invalid("Receive: %d messages are not more than 0", n)
	}
	if err := r.m.ready(ctx); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.m.ctx, cancel)()
	var problem error
	rest, idle := backoff.First, time.Duration(0)
	for ctx.Err() == nil {
		start := time.Now()
		room, err := r.room(ctx, n)
		if err != nil {
			problem = err
			break
		}
		got, err := r.round(ctx, min(room, maxPop))
		switch {
		case len(got) > 0:
			if got, err = r.open(ctx, got); len(got) > 0 || err != nil {
				return r.hand(ctx, got), err
			}
		case err == nil:
			problem, rest = nil, backoff.First
			if idle = min(2*idle+time.Millisecond, backoff.Idle); time.Since(start) > backoff.Idle {
				idle = 0
			}
			period.Sleep(ctx, idle) // the server does not wait: what there was is not for us, or somebody was faster
		case ctx.Err() != nil:
		case !cluster.Transient(err):
			return nil, fmt.Errorf("receive: %w", err)
		default:
			problem = err
			period.Sleep(ctx, rest) // the loop looks whether ctx has ended
			rest = backoff.Next(rest)
		}
	}
	switch {
	case r.m.ctx.Err() != nil:
		return nil, fmt.Errorf("receiver: %w", ErrClosed)
	case problem != nil:
		return nil, fmt.Errorf("receive: %w: %w", ctx.Err(), problem)
	}
	return nil, ctx.Err()
}

// maxPop is how many messages servers give at a time.
const maxPop = 32

// room waits until the application may have more messages, and tells how many of n.
func (r *Receiver) room(ctx context.Context, n int) (int, error) {
	for {
		r.mu.Lock()
		room, news := r.m.o.buffer-len(r.out), r.news
		r.mu.Unlock()
		if room > 0 {
			return min(room, n), nil
		}
		select {
		case <-news:
		case <-ctx.Done():
			return 0, fmt.Errorf("%w: %d are neither acknowledged nor put off (option Buffer)", ErrFull, r.m.o.buffer)
		}
	}
}

// open makes the bodies what the producers sent. A message whose body cannot be read now comes again later, as after the failure of a handler; the
// error tells it when there is no other. One whose body is lost comes again until the server gives it up.
func (r *Receiver) open(ctx context.Context, got []*Delivery) ([]*Delivery, error) {
	whole := make([]*Delivery, 0, len(got))
	var problem error
	for _, d := range got {
		err := d.open(ctx, r.m.c)
		switch {
		case err == nil:
			whole = append(whole, d)
		case errors.Is(err, ErrNoBody):
			r.m.stats.failed.Add(1)
			r.m.c.o.log.Error("a message is left out", "message", d.ID(), "queue", d.Queue, "offset", d.Offset, "error", err)
		default:
			problem = fmt.Errorf("message %s at %v, offset %d: %w", d.ID(), d.Queue, d.Offset, err)
			r.giveBack(d.lease.from.Conn(), d, retry.Levels[min(d.Attempt+1, len(retry.Levels)-1)])
		}
	}
	if len(whole) > 0 {
		return whole, nil
	}
	return nil, problem
}

// hand notes that the application has messages.
func (r *Receiver) hand(ctx context.Context, got []*Delivery) []*Delivery {
	r.m.stats.received.Add(int64(len(got)))
	for _, d := range got {
		_, d.lease.done = r.m.watched(ctx, d)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, d := range got {
		r.out[d.lease] = struct{}{}
	}
	return got
}

// over notes what became of a message, the first time that it is told.
func (r *Receiver) over(l *lease, err error) {
	r.mu.Lock()
	_, out := r.out[l]
	delete(r.out, l)
	if len(r.out) == r.m.o.buffer-1 {
		r.wake()
	}
	r.mu.Unlock()
	switch {
	case !out:
		return
	case err == nil:
		r.m.stats.consumed.Add(1)
	default:
		r.m.stats.failed.Add(1)
	}
	l.done(err)
}

// wake has those who wait look again. mu is held.
func (r *Receiver) wake() {
	close(r.news)
	r.news = make(chan struct{})
}

// Ack says that messages are done, and waits until the server has that: they do not come again. It may be repeated. Errors: [ErrExpired] for
// messages whose time was over before; the others count all the same.
func (r *Receiver) Ack(ctx context.Context, ds ...*Delivery) error {
	if err := r.check(ds); err != nil {
		return err
	}
	defer r.hold(ctx, ds)()
	byBroker := map[*cluster.Broker][]*Delivery{}
	for _, d := range ds {
		byBroker[d.lease.from.Broker] = append(byBroker[d.lease.from.Broker], d)
	}
	errs := make(chan error, len(byBroker))
	for _, theirs := range byBroker {
		go func() {
			var problems []error
			for some := range slices.Chunk(theirs, maxAcks) {
				problems = append(problems, r.ack(ctx, some))
			}
			errs <- errors.Join(problems...)
		}()
	}
	var problems []error
	for range byBroker {
		problems = append(problems, <-errs)
	}
	return errors.Join(problems...)
}

// Later puts a message off: it comes again after d, 0 is at once, as a further attempt. Until then it can still be acknowledged. Errors: [ErrExpired].
func (r *Receiver) Later(ctx context.Context, m *Delivery, d time.Duration) error {
	err := r.change(ctx, m, d)
	if err == nil {
		r.over(m.lease, Later(d))
	}
	return err
}

// Extend gives the application more time with a message: d from now on, in place of what is left. See [Renew] for having that done. Errors: [ErrExpired].
func (r *Receiver) Extend(ctx context.Context, m *Delivery, d time.Duration) error {
	return r.change(ctx, m, d)
}

func (r *Receiver) change(ctx context.Context, m *Delivery, d time.Duration) error {
	if d < 0 {
		return invalid("%v is less than 0", d)
	}
	if err := r.check([]*Delivery{m}); err != nil {
		return err
	}
	defer r.hold(ctx, []*Delivery{m})()
	if err := r.hide(ctx, m.lease, d); err != nil {
		return fmt.Errorf("change the time of message %s: %w", m.ID(), err)
	}
	return nil
}

// check makes sure that messages are ours.
func (r *Receiver) check(ds []*Delivery) error {
	if r.m.ctx.Err() != nil {
		return fmt.Errorf("receiver: %w", ErrClosed)
	}
	for i, d := range ds {
		if d == nil || d.lease == nil || d.lease.from.r != r {
			return invalid("message %d did not come from this Receiver", i)
		}
	}
	return nil
}

// Close leaves the group and ends calls of Receive. What is not acknowledged by then comes again when its time is over.
func (r *Receiver) Close() error {
	err := r.m.close()
	r.mu.Lock()
	left := r.out
	r.out = map[*lease]struct{}{}
	r.mu.Unlock()
	for l := range left {
		l.done(fmt.Errorf("receiver: %w", ErrClosed))
	}
	return err
}
