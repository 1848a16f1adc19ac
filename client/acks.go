package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/metaqio/metaq/client/internal/backoff"
	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/client/internal/receipt"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// maxAcks is how many messages are acknowledged in one request.
const maxAcks = 1024

// hold keeps messages from being renewed until the function that it gives is called, and waits for renewals that are under way: a server
// may take the older of two receipts for nothing.
func (r *Receiver) hold(ctx context.Context, ds []*Delivery) (release func()) {
	r.mu.Lock()
	var renewals []chan struct{}
	for _, d := range ds {
		d.lease.held++
		if d.lease.renewal != nil {
			renewals = append(renewals, d.lease.renewal)
		}
	}
	r.mu.Unlock()
	for _, renewal := range renewals {
		select {
		case <-renewal:
		case <-ctx.Done(): // what comes next tells it
		}
	}
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		for _, d := range ds {
			d.lease.held--
		}
	}
}

// ack acknowledges messages of one broker.
func (r *Receiver) ack(ctx context.Context, ds []*Delivery) error {
	err := r.insist(ctx, ds[0].lease, func(ctx context.Context, k *cluster.Link) error { return r.ackOnce(ctx, k, ds) })
	_, refused := errors.AsType[*ServerError](err)
	switch {
	case err == nil:
		for _, d := range ds {
			r.over(d.lease, nil)
		}
		return nil
	case len(ds) == 1:
		if errors.Is(err, ErrExpired) {
			r.over(ds[0].lease, err)
		}
		return fmt.Errorf("acknowledge message %s: %w", ds[0].ID(), err)
	case !refused || cluster.Transient(err):
		return fmt.Errorf("acknowledge %d messages: %w", len(ds), err)
	}
	half := len(ds) / 2 // the server does not say which ones it refuses; it takes the others again
	return errors.Join(r.ack(ctx, ds[:half]), r.ack(ctx, ds[half:]))
}

func (r *Receiver) ackOnce(ctx context.Context, k *cluster.Link, ds []*Delivery) error {
	r.mu.Lock()
	code, h, body := int32(protocol.ReqAckMessage), cluster.Header(cluster.NoHeader{}), []byte(nil)
	if len(ds) == 1 {
		h = ds[0].lease.Ack()
	} else {
		receipts := make([]*receipt.Receipt, len(ds))
		for i, d := range ds {
			receipts[i] = &d.lease.Receipt
		}
		code, body = protocol.ReqBatchAckMessage, protocol.AppendStandardJSON(nil, receipt.AckAll(receipts))
	}
	r.mu.Unlock()
	_, err := r.m.c.links.Ask(ctx, k, code, h, body)
	return err
}

// insist asks a broker until it answers, as long as the message is ours.
func (r *Receiver) insist(ctx context.Context, l *lease, ask func(context.Context, *cluster.Link) error) error {
	for rest := backoff.First; ; rest = backoff.Next(rest) {
		err := func() error {
			ctx, cancel := context.WithTimeout(ctx, r.m.c.o.timeout)
			defer cancel()
			k, err := l.from.Greeted(ctx)
			if err != nil {
				return err
			}
			return ask(ctx, k)
		}()
		l.from.FailsOver(err)
		r.mu.Lock()
		until := l.until
		r.mu.Unlock()
		if err == nil || !cluster.Transient(err) || r.m.ctx.Err() != nil || time.Now().After(until) || !period.Sleep(ctx, rest) {
			return r.m.c.links.ClosedOr(err)
		}
	}
}

// hide has a message come again after another time.
func (r *Receiver) hide(ctx context.Context, l *lease, d time.Duration) error {
	err := r.insist(ctx, l, func(ctx context.Context, k *cluster.Link) error {
		answer, err := r.m.c.links.Ask(ctx, k, protocol.ReqChangeMessageInvisibletime, r.hideRequest(l, d), nil)
		if err != nil {
			return err
		}
		return r.hidden(l, answer, d)
	})
	if errors.Is(err, ErrExpired) {
		r.over(l, err)
	}
	return err
}

func (r *Receiver) hideRequest(l *lease, d time.Duration) *protocol.ChangeInvisibleTimeRequest {
	r.mu.Lock()
	defer r.mu.Unlock()
	return l.Hide(d)
}

// hidden takes the new receipt.
func (r *Receiver) hidden(l *lease, answer *protocol.Command, d time.Duration) error {
	var h protocol.ChangeInvisibleTimeResponse
	if err := h.Decode(&answer.Ext); err != nil {
		return fmt.Errorf("read the new receipt: %w", err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	l.Hidden(&h)
	l.until = time.Now().Add(d)
	return nil
}

// giveBack has a message come again that the application does not get. Should that fail, it comes when its time is over.
func (r *Receiver) giveBack(k *cluster.Link, d *Delivery, after time.Duration) {
	if k != nil {
		_ = k.Oneway(r.m.c.links.Request(protocol.ReqChangeMessageInvisibletime, r.hideRequest(d.lease, after), nil))
	}
}

// keep renews what the application works on, notes when its time is over, and gives back what nobody takes, until the receiver is closed.
func (r *Receiver) keep() {
	look := time.NewTicker(min(max(r.m.o.invisible/8, time.Millisecond), time.Second))
	defer look.Stop()
	for {
		select {
		case <-r.m.ctx.Done():
			return
		case <-look.C:
		}
		now := time.Now()
		for b, due := range r.due(now) {
			r.m.running.Go(func() { r.renew(b, due) })
		}
		if known := r.sources.Load(); known != nil {
			for _, s := range *known {
				s.giveUp(now.Add(-r.m.o.invisible / 4))
			}
		}
	}
}

// due gives what has to be renewed now. What was not renewed in time is over.
func (r *Receiver) due(now time.Time) map[*cluster.Broker][]*lease {
	due := map[*cluster.Broker][]*lease{}
	var over []*lease
	r.mu.Lock()
	for l := range r.out {
		left := l.until.Sub(now)
		switch {
		case l.held > 0 || l.renewal != nil:
		case left <= 0:
			over = append(over, l)
		case left < r.m.o.invisible/2 && l.until.Before(l.got.Add(r.m.o.renew)):
			l.renewal = make(chan struct{})
			due[l.from.Broker] = append(due[l.from.Broker], l)
		}
	}
	r.mu.Unlock()
	for _, l := range over {
		r.over(l, ErrExpired)
	}
	return due
}

// renew has messages stay ours.
func (r *Receiver) renew(b *cluster.Broker, due []*lease) {
	ctx, cancel := context.WithTimeout(r.m.ctx, r.m.c.o.timeout)
	defer cancel()
	k, err := b.Greeted(ctx)
	for _, l := range due {
		if err != nil {
			r.renewed(l, nil, err, 0)
			continue
		}
		d := min(r.m.o.invisible, time.Until(l.got.Add(r.m.o.renew)))
		cmd := r.m.c.links.Request(protocol.ReqChangeMessageInvisibletime, r.hideRequest(l, max(d, 0)), nil)
		k.GoWithin(r.m.c.o.timeout, cmd, func(answer *protocol.Command, err error) { r.renewed(l, answer, err, d) })
	}
}

// renewed takes the answer to a renewal. If there was none, the next one is soon.
func (r *Receiver) renewed(l *lease, answer *protocol.Command, err error, d time.Duration) {
	if err == nil && answer.Code != protocol.RespSuccess {
		err = serverError(protocol.ReqChangeMessageInvisibletime, l.from.Address(), answer)
	}
	if err == nil {
		err = r.hidden(l, answer, d)
	}
	r.mu.Lock()
	close(l.renewal)
	l.renewal = nil
	r.mu.Unlock()
	switch {
	case errors.Is(err, ErrExpired):
		r.m.c.o.log.Warn("a message comes again, though somebody works on it", "topic", r.m.c.o.ns.Unwrap(l.from.sub.Topic), "queue", l.Queue, "offset", l.Offset, "error", err)
		r.over(l, err)
	case err != nil:
		l.from.FailsOver(err)
		r.m.c.o.log.Debug("the time for a message is not prolonged yet", "topic", r.m.c.o.ns.Unwrap(l.from.sub.Topic), "offset", l.Offset, "error", err)
	}
}
