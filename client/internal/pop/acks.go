package pop

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/client/internal/backoff"
	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/client/internal/receipt"
	"github.com/metaqio/metaq/internal/base/failure"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// maxAcks is how many messages are acknowledged in one request.
const maxAcks = 1024

// suspendRenewal suspends the renewal of leases until release, and waits for running renewals, because a server may ignore the older of
// two receipts.
func (r *Receiver) suspendRenewal(ctx context.Context, leases ...*Lease) {
	r.mu.Lock()
	var renewals []chan struct{}
	for _, l := range leases {
		l.suspensions++
		if l.renewal != nil {
			renewals = append(renewals, l.renewal)
		}
	}
	r.mu.Unlock()
	for _, renewal := range renewals {
		select {
		case <-renewal:
		case <-ctx.Done(): // what comes next tells it
		}
	}
}

func (r *Receiver) release(leases ...*Lease) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, l := range leases {
		l.suspensions--
	}
}

// Ack acknowledges messages, at all their brokers at once.
func (r *Receiver) Ack(ctx context.Context, leases []*Lease) error {
	r.suspendRenewal(ctx, leases...)
	defer r.release(leases...)
	byBroker := map[*cluster.Broker][]*Lease{}
	for _, l := range leases {
		byBroker[l.from.Broker] = append(byBroker[l.from.Broker], l)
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

// ack acknowledges messages of one broker.
func (r *Receiver) ack(ctx context.Context, leases []*Lease) error {
	err := r.insist(ctx, leases[0], func(ctx context.Context, k *cluster.Link) error { return r.ackOnce(ctx, k, leases) })
	switch {
	case err == nil:
		for _, l := range leases {
			r.End(l, nil)
		}
		return nil
	case len(leases) == 1:
		if errors.Is(err, r.o.ErrExpired) {
			r.End(leases[0], err)
		}
		return fmt.Errorf("acknowledge message %s: %w", leases[0].id(), err)
	case cluster.Transient(err):
		return fmt.Errorf("acknowledge %d messages: %w", len(leases), err)
	}
	half := len(leases) / 2 // the server does not say which ones it refuses; it takes the others again
	return errors.Join(r.ack(ctx, leases[:half]), r.ack(ctx, leases[half:]))
}

func (r *Receiver) ackOnce(ctx context.Context, k *cluster.Link, leases []*Lease) error {
	r.mu.Lock()
	code, h, body := int32(protocol.ReqAckMessage), cluster.Header(cluster.NoHeader{}), []byte(nil)
	if len(leases) == 1 {
		h = leases[0].receipt.Ack()
	} else {
		receipts := make([]*receipt.Receipt, len(leases))
		for i, l := range leases {
			receipts[i] = &l.receipt
		}
		code, body = protocol.ReqBatchAckMessage, protocol.AppendStandardJSON(nil, receipt.AckAll(receipts))
	}
	r.mu.Unlock()
	_, err := r.m.Links.Ask(ctx, k, code, h, body)
	return err
}

// insist retries a request until the broker responds or the message's lease ends.
func (r *Receiver) insist(ctx context.Context, l *Lease, ask func(context.Context, *cluster.Link) error) error {
	for rest := backoff.First; ; rest = backoff.Next(rest) {
		err := func() error {
			ctx, cancel := context.WithTimeout(ctx, r.m.Timeout)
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
		if err == nil || !cluster.Transient(err) || r.ctx.Err() != nil || time.Now().After(until) || !period.Sleep(ctx, rest) {
			return r.m.Links.ClosedOr(err)
		}
	}
}

// Hide changes a message's invisibility time, so that it is redelivered after d.
func (r *Receiver) Hide(ctx context.Context, l *Lease, d time.Duration, report failure.Report) error {
	r.suspendRenewal(ctx, l)
	defer r.release(l)
	err := r.insist(ctx, l, func(ctx context.Context, k *cluster.Link) error {
		answer, err := r.m.Links.Ask(ctx, k, protocol.ReqChangeMessageInvisibletime, protocol.Reported{Header: r.hideRequest(l, d), Report: protocol.Report(report)}, nil)
		if err != nil {
			return err
		}
		return r.hidden(l, answer, d)
	})
	if errors.Is(err, r.o.ErrExpired) {
		r.End(l, err)
	}
	return err
}

func (r *Receiver) hideRequest(l *Lease, d time.Duration) *protocol.ChangeInvisibleTimeRequest {
	r.mu.Lock()
	defer r.mu.Unlock()
	return l.receipt.Hide(d)
}

// hidden takes the new receipt.
func (r *Receiver) hidden(l *Lease, answer *protocol.Command, d time.Duration) error {
	var h protocol.ChangeInvisibleTimeResponse
	if err := h.Decode(&answer.Ext); err != nil {
		return fmt.Errorf("read the new receipt: %w", err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	l.receipt.Hidden(&h)
	l.until = time.Now().Add(d)
	return nil
}

// GiveBack requests redelivery of a message that the application did not get. If that fails, the message is redelivered when its lease
// expires.
func (r *Receiver) GiveBack(l *Lease, after time.Duration) {
	if k := l.from.Conn(); k != nil {
		_ = k.Oneway(r.m.Links.Request(protocol.ReqChangeMessageInvisibletime, r.hideRequest(l, after), nil))
	}
}

// Run renews leases, detects expired ones, and returns unclaimed messages to the server, until the receiver is closed.
func (r *Receiver) Run() {
	var renewing sync.WaitGroup
	defer renewing.Wait()
	look := time.NewTicker(min(max(r.o.Invisible/8, time.Millisecond), time.Second))
	defer look.Stop()
	for {
		select {
		case <-r.ctx.Done():
			return
		case <-look.C:
		}
		now := time.Now()
		for b, due := range r.due(now) {
			renewing.Go(func() { r.renew(b, due) })
		}
		if known := r.sources.Load(); known != nil {
			for _, s := range *known {
				s.giveUp(now.Add(-r.o.Invisible / 4))
			}
		}
	}
}

// due returns the leases that must be renewed now. Leases that were not renewed in time have expired.
func (r *Receiver) due(now time.Time) map[*cluster.Broker][]*Lease {
	due := map[*cluster.Broker][]*Lease{}
	var over []*Lease
	r.mu.Lock()
	for l := range r.out {
		left := l.until.Sub(now)
		switch {
		case l.suspensions > 0 || l.renewal != nil:
		case left <= 0:
			over = append(over, l)
		case left < r.o.Invisible/2 && l.until.Before(l.got.Add(r.o.Renew)):
			l.renewal = make(chan struct{})
			due[l.from.Broker] = append(due[l.from.Broker], l)
		}
	}
	r.mu.Unlock()
	for _, l := range over {
		r.End(l, r.o.ErrExpired)
	}
	return due
}

// renew extends leases.
func (r *Receiver) renew(b *cluster.Broker, due []*Lease) {
	ctx, cancel := context.WithTimeout(r.ctx, r.m.Timeout)
	defer cancel()
	k, err := b.Greeted(ctx)
	for _, l := range due {
		if err != nil {
			r.renewed(l, nil, err, 0)
			continue
		}
		d := min(r.o.Invisible, time.Until(l.got.Add(r.o.Renew)))
		cmd := r.m.Links.Request(protocol.ReqChangeMessageInvisibletime, r.hideRequest(l, max(d, 0)), nil)
		k.GoWithin(r.m.Timeout, cmd, func(answer *protocol.Command, err error) { r.renewed(l, answer, err, d) })
	}
}

// renewed takes the answer to a renewal. If there was none, the next one is soon.
func (r *Receiver) renewed(l *Lease, answer *protocol.Command, err error, d time.Duration) {
	if err == nil && answer.Code != protocol.RespSuccess {
		err = r.m.Links.Refusal(protocol.ReqChangeMessageInvisibletime, l.from.Address(), answer)
	}
	if err == nil {
		err = r.hidden(l, answer, d)
	}
	r.mu.Lock()
	close(l.renewal)
	l.renewal = nil
	r.mu.Unlock()
	switch {
	case errors.Is(err, r.o.ErrExpired):
		r.m.Log.Warn("a message comes again, though somebody works on it", "topic", r.m.Namespace.Unwrap(l.from.sub.Topic), "queue", l.receipt.Queue, "offset", l.receipt.Offset, "error", err)
		r.End(l, err)
	case err != nil:
		l.from.FailsOver(err)
		r.m.Log.Debug("the time for a message is not prolonged yet", "topic", r.m.Namespace.Unwrap(l.from.sub.Topic), "offset", l.receipt.Offset, "error", err)
	}
}
